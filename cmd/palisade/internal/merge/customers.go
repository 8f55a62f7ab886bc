package merge

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
)

func (m *merger) addLists(ctx context.Context) error {
	for i := range m.Lists {
		l := &m.Lists[i]
		if known, err := m.api.List(ctx, l.Name); err == nil && known.Hash == l.Hash {
			continue
		}
		entries := strings.NewReader(strings.Join(l.Entries, "\n"))
		_, err := m.api.PutList(ctx, l.Name, entries, client.ListPut{Origin: l.Origin, Force: m.force})
		if err == nil && l.Owner+l.Note != "" {
			_, err = m.api.PatchList(ctx, l.Name, client.ListPatchRequest{Owner: &l.Owner, Note: &l.Note}, client.ListPatch{}, client.Write{})
		}
		if err := m.count("list", l.Name, err); err != nil {
			return err
		}
	}
	return nil
}

// importedAddresses returns the addresses that an import declares for a VM.
func importedAddresses(vm *client.VM) []string {
	if vm.State == "gone" { // another VM may have its addresses by now
		return nil
	}
	return vm.Declared
}

func (m *merger) addVMs(ctx context.Context) error {
	for i := range m.VMs {
		vm := &m.VMs[i]
		if _, known := m.known[vm.ID]; known {
			continue
		}
		request := client.VMRequest{Name: vm.Name, Owner: vm.Owner, SourceGuard: vm.SourceGuard, Addresses: importedAddresses(vm)}
		_, err := m.api.PutVM(ctx, vm.ID, request, client.Write{})
		if err := m.count("VM", vm.ID, err); err != nil {
			return err
		}
	}
	for _, g := range m.Protected {
		_, err := m.api.AddGuard(ctx, client.GuardRequest{VM: g.VM, Note: g.Note}, client.Write{})
		if err := m.count("protection", g.VM, err); err != nil {
			return err
		}
	}
	return nil
}

// changeAccount edits an account, which need not exist.
func (m *merger) changeAccount(ctx context.Context, id string, edit func(*client.AccountRequest)) error {
	return apicmd.RetryOnConflict(client.Write{}, func(client.Write) error {
		a, err := m.api.Account(ctx, id)
		if err != nil && !cli.IsNotFound(err) {
			return err
		}
		request := client.AccountRequest{DoNotBlockUntil: a.DoNotBlockUntil, Note: a.Note}
		edit(&request)
		_, err = m.api.PutAccount(ctx, id, request, client.Write{IfMatch: a.Revision})
		return err
	})
}

func (m *merger) addAccounts(ctx context.Context) error {
	for i := range m.Accounts {
		a := &m.Accounts[i]
		changed, err := m.addContact(ctx, a)
		if known, _ := m.api.Account(ctx, a.ID); err == nil && a.Note != "" && known.Note == "" { // changeAccount reports an error
			changed, err = true, m.changeAccount(ctx, a.ID, func(r *client.AccountRequest) { r.Note = a.Note })
		}
		if !changed && err == nil {
			continue
		}
		if err := m.count("account", a.ID, err); err != nil {
			return err
		}
	}
	return nil
}

// addContact fills the empty fields of an account. Billing may overwrite them, unless staff had set them.
func (m *merger) addContact(ctx context.Context, a *mergedAccount) (changed bool, err error) {
	var known mergedContact
	if err := m.api.Get(ctx, apicmd.ProfilePath(a.ID), nil, &known); err != nil {
		return false, err
	}
	for _, imported := range []bool{true, false} {
		item := map[string]string{}
		add := func(field, value, present string) {
			if value != "" && present == "" && slices.Contains(a.Contact.SetByStaff, field) != imported {
				item["account"], item[field] = a.ID, value
			}
		}
		add("name", a.Contact.Name, known.Name)
		add("email", a.Contact.Email, known.Email)
		add("language", a.Contact.Language, known.Language)
		if len(item) > 0 {
			changed = true
			body := map[string]any{"items": []any{item}, "import": imported}
			err = errors.Join(err, m.api.Send(ctx, http.MethodPost, "/v1/account-profiles", body, client.Write{}, new(json.RawMessage)))
		}
	}
	return changed, err
}

func (m *merger) addQuotas(ctx context.Context) error {
	for _, q := range m.Quotas {
		id := "vm:" + q.VM
		if q.VM == "" {
			id = "account:" + q.Account
		}
		var made mergedQuota
		path := "/v1/quotas/" + url.PathEscape(id)
		err := m.api.Get(ctx, path, nil, &made)
		if err == nil {
			continue
		}
		if cli.IsNotFound(err) {
			err = m.api.Put(ctx, path, q.Terms, client.Write{}, &made)
		}
		if err == nil && q.Period.Allowed > made.Period.Allowed { // the customer has bought more
			bought := map[string]any{"bytes": q.Period.Allowed - made.Period.Allowed, "reference": "fleet " + m.Fleet}
			err = m.api.Send(ctx, http.MethodPost, path+"/additions", bought, client.Write{}, &made)
		}
		if err := m.count("quota", id, err); err != nil {
			return err
		}
	}
	return nil
}
