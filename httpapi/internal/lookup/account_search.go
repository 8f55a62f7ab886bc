package lookup

import (
	"context"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// contacts caches one version of the profiles in lower case, so that a search need not decode each.
type contacts struct {
	version       *fsm.ObjectChange
	names, emails map[string]string // by account
}

func (x *Index) contactsOf(v *fsm.View) *contacts {
	version := v.LastObjectChange(fsm.ObjectProfile)
	if cached := x.accounts.Load(); cached != nil && cached.version == version {
		return cached
	}
	c := &contacts{version: version, names: make(map[string]string, version.Count()), emails: make(map[string]string, version.Count())}
	for _, p := range shared.Profiles.All(v) {
		c.names[p.Account], c.emails[p.Account] = strings.ToLower(p.Name), strings.ToLower(p.Email)
	}
	x.accounts.Store(c)
	return c
}

// AccountNames returns, for each account with a profile, its name in lower case. The map must not be changed.
func (x *Index) AccountNames(v *fsm.View) map[string]string { return x.contactsOf(v).names }

// AccountsByName returns the accounts whose names contain each word of a typed text. With byEmail, a word may match the e-mail address
// instead. A name can't pose as an IP address.
func (x *Index) AccountsByName(v *fsm.View, typed string, byEmail bool) map[string]bool {
	found := map[string]bool{}
	words := strings.Fields(Text(typed))
	if len(words) == 0 || slices.ContainsFunc(words, func(w string) bool { return Prefix(w).IsValid() }) {
		return found
	}
	c := x.contactsOf(v)
	for account, name := range c.names {
		matches := func(w string) bool { return strings.Contains(name, w) || byEmail && matchesEmail(c.emails[account], w) }
		if !slices.ContainsFunc(words, func(w string) bool { return !matches(w) }) {
			found[account] = true
		}
	}
	return found
}

// matchesEmail reports whether a word with an @ is the beginning of an address, or of its domain. So "mail" does not find half of the
// customers, and ann@example.net does not find joann@example.net.
func matchesEmail(email, word string) bool {
	if strings.HasPrefix(word, "@") {
		return strings.Contains(email, word)
	}
	return strings.Contains(word, "@") && strings.HasPrefix(email, word)
}

// accountsForList is AccountsByName for people on the web page. A script may block or unblock whatever its search finds, so it gets none.
func (x *Index) accountsForList(ctx context.Context, v *fsm.View, typed string) map[string]bool {
	if api.CallerOf(ctx).Session == nil {
		return map[string]bool{}
	}
	return x.AccountsByName(v, typed, api.ReadsEmail(ctx))
}

// FindForList is Find, but also returns the VMs of accounts with a matching name. Customers choose these names, so the result must not
// select a target.
func (x *Index) FindForList(ctx context.Context, typed string) (*fsm.View, []*fsm.VM) {
	v, found := x.Find(ctx, NewVMSearch(typed, api.CallerOf(ctx).Scope))
	accounts := x.accountsForList(ctx, v, typed)
	found = slices.DeleteFunc(found, func(vm *fsm.VM) bool { return accounts[vm.Owner] })
	for account := range accounts {
		found = slices.AppendSeq(found, v.VMsOf(account))
	}
	return v, found
}
