package lookup

import (
	"context"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// accountNames caches the names of one version of the profiles, so that a search need not decode each.
type accountNames struct {
	version *fsm.ObjectChange
	names   map[string]string
}

// AccountNames returns, for each account with a profile, its name in lower case. The map must not be changed.
func (x *Index) AccountNames(v *fsm.View) map[string]string {
	version := v.LastObjectChange(fsm.ObjectProfile)
	if cached := x.accounts.Load(); cached != nil && cached.version == version {
		return cached.names
	}
	names := make(map[string]string, version.Count())
	for _, p := range shared.Profiles.All(v) {
		names[p.Account] = strings.ToLower(p.Name)
	}
	x.accounts.Store(&accountNames{version, names})
	return names
}

// AccountsByName returns the accounts whose names contain each word of a typed text. A name can't pose as an address.
func (x *Index) AccountsByName(v *fsm.View, typed string) map[string]bool {
	found := map[string]bool{}
	words := strings.Fields(Text(typed))
	if len(words) == 0 || slices.ContainsFunc(words, func(w string) bool { return Prefix(w).IsValid() }) {
		return found
	}
	for account, name := range x.AccountNames(v) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(name, w) }) {
			found[account] = true
		}
	}
	return found
}

// accountsForList is AccountsByName for people on the web page. A script may block or unblock whatever its search finds, so it gets none.
func (x *Index) accountsForList(ctx context.Context, v *fsm.View, typed string) map[string]bool {
	if api.CallerOf(ctx).Session == nil {
		return map[string]bool{}
	}
	return x.AccountsByName(v, typed)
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
