package vms

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// SearchInput is the request of GET /v1/search.
type SearchInput struct {
	api.ReadInput
	Query string `query:"q" required:"true" minLength:"1" maxLength:"255" doc:"Any part of a name, an id or an address" example:"192.0.2.7"`
	Limit int    `query:"limit" minimum:"1" maximum:"50" default:"10" doc:"Most results of each sort"`
	Zone  string `query:"zone" maxLength:"64" example:"Europe/Berlin" doc:"Zone of a time in the query that names none; UTC by default"`
}

// Search returns the VMs, accounts, addresses and other objects that a text may refer to, for the search box of the UI and for the target
// of a block.
func (s *Resource) Search(ctx context.Context, in *SearchInput) (*api.StateOutput[wire.Found], error) {
	_, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	v, vms := s.index.Find(ctx, lookup.NewVMSearch(in.Query, api.CallerOf(ctx).Scope))
	h.Index = v.Index()
	text := lookup.Text(in.Query)
	services := s.findServices(text)
	out := &api.StateOutput[wire.Found]{ReadHeaders: h, Body: wire.Found{
		VMs: s.bestVMs(ctx, v, vms, text, in.Limit), Accounts: s.findAccounts(ctx, v, ownersOf(vms, services), text, in.Limit),
		Addresses: []wire.FoundAddress{}, Nodes: []wire.FoundNode{}, Lists: []wire.FoundList{}, Blocks: []wire.Block{},
	}}
	out.Body.AddressAt = s.addressAt(in.Query, in.Zone)
	out.Body.Blocks = s.findBlocks(ctx, v, text, in.Limit)
	if !api.ReadsAll(api.CallerOf(ctx).Scope) {
		return out, nil // the scope billing may not read the rest
	}
	out.Body.Services = services[:min(len(services), in.Limit)]
	out.Body.Addresses = findAddresses(v, text, in.Limit)
	if prefix := lookup.Prefix(text); prefix.IsValid() {
		out.Body.Addresses[0].Had = s.Opts.Past.Had(v, prefix)
	}
	for n := range v.Nodes() {
		if len(out.Body.Nodes) < in.Limit && n.Member() && (api.ContainsFold(n.ID, text) || api.ContainsFold(n.Name, text)) {
			out.Body.Nodes = append(out.Body.Nodes, wire.FoundNode{ID: n.ID, Name: n.Name})
		}
	}
	for l := range v.Lists("") {
		if len(out.Body.Lists) < in.Limit && (api.ContainsFold(l.Name, text) || !api.Restricted(api.CallerOf(ctx).Scope) &&
			api.ContainsFold(l.Note, text)) {
			out.Body.Lists = append(out.Body.Lists, wire.FoundList{Name: l.Name, Size: l.Size, Note: l.Note})
		}
	}
	return out, nil
}

// findBlocks returns the block with this id, or else the open blocks that match the text, newest first.
func (s *Resource) findBlocks(ctx context.Context, v *fsm.View, text string, limit int) []wire.Block {
	if b, ok := v.Block(text); ok {
		if !api.CallerMayRead(ctx, b) {
			return []wire.Block{}
		}
		return []wire.Block{api.WireBlock(v, b)}
	}
	search := s.index.ForBlocks(ctx, text)
	var found []*fsm.Block
	for b := range v.Blocks("") {
		if !b.State.Over() && api.CallerMayRead(ctx, b) && search.Finds(v, b) {
			found = append(found, b)
		}
	}
	slices.Reverse(found)
	return api.Each(found[:min(len(found), limit)], func(b *fsm.Block) wire.Block { return api.WireBlock(v, b) })
}

// bestVMs sorts exact matches first, then VMs whose name, id or label begins with the text. VMs that are gone come last, because another
// one may have the name now.
func (s *Resource) bestVMs(ctx context.Context, v *fsm.View, found []*fsm.VM, text string, limit int) []wire.VM {
	prefix := lookup.Prefix(text)
	rank := func(vm *fsm.VM) int {
		id, name := strings.ToLower(vm.ID), strings.ToLower(vm.Name)
		switch {
		case vm.State == fsm.VMGone && id != text:
			return 4
		case id == text, name == text, prefix.IsValid() && slices.Contains(vm.AllAddresses(), prefix):
			return 0
		case strings.HasPrefix(name, text), strings.HasPrefix(id, text):
			return 1
		case strings.HasPrefix(strings.ToLower(vm.Label), text):
			return 2
		}
		return 3
	}
	p := vmPage{order: &vmOrder{by: "name", rank: rank}, limit: limit}
	for _, vm := range found {
		p.add(vm)
	}
	p.cut()
	members := s.Tracker.Unasked()
	s.Tracker.Refresh(v, api.Each(p.items, func(at placed) *fsm.VM { return at.vm }), members)
	return api.Each(p.items, func(at placed) wire.VM { return s.WireVM(v, at.vm, api.CallerOf(ctx).Scope, members) })
}

func ownersOf(vms []*fsm.VM, services []wire.AccountService) []string {
	owners := api.Each(vms, func(vm *fsm.VM) string { return vm.Owner })
	return append(owners, api.Each(services, func(s wire.AccountService) string { return s.Account })...)
}

// findAccounts searches the owners of what was found, the accounts for which something is set, and all names.
func (s *Resource) findAccounts(ctx context.Context, v *fsm.View, owners []string, text string, limit int) []wire.FoundAccount {
	ids := map[string]bool{}
	take := func(id string) {
		if _, seen := ids[id]; !seen {
			ids[id] = id != "" && accountMatches(v, id, text)
		}
	}
	for _, owner := range owners {
		take(owner)
	}
	for a := range v.Accounts("") {
		take(a.ID)
	}
	maps.DeleteFunc(ids, func(_ string, matches bool) bool { return !matches })
	sorted := slices.SortedFunc(maps.Keys(ids), func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	named := s.index.AccountsByName(v, text, api.ReadsEmail(ctx))
	for _, id := range slices.Sorted(maps.Keys(named)) { // last, so that a name never displaces an id
		if !ids[id] {
			sorted = append(sorted, id)
		}
	}
	out := []wire.FoundAccount{}
	for _, id := range sorted[:min(len(sorted), limit)] {
		a := api.WireAccount(v, &fsm.Account{ID: id}, api.CallerOf(ctx).Scope)
		out = append(out, wire.FoundAccount{ID: id, Label: cmp.Or(shared.ProfileOf(v, id).Name, a.Label), VMs: a.VMs, Blocks: a.Blocks})
	}
	return out
}

// findAddresses returns the address or prefix in the text, and blocked ones that begin with the text.
func findAddresses(v *fsm.View, text string, limit int) []wire.FoundAddress {
	out := []wire.FoundAddress{}
	prefix := lookup.Prefix(text)
	if prefix.IsValid() {
		out = append(out, foundAddress(v, prefix))
	}
	if strings.Trim(text, "0123456789abcdef.:/") != "" {
		return out
	}
	seen := map[netip.Prefix]bool{prefix: true}
	for b := range v.Blocks("") {
		p := b.Target.Prefix
		if len(out) >= limit {
			break
		}
		if p.IsValid() && !b.State.Over() && !seen[p] && strings.HasPrefix(p.String(), text) {
			seen[p] = true
			out = append(out, foundAddress(v, p))
		}
	}
	return out
}

func foundAddress(v *fsm.View, p netip.Prefix) wire.FoundAddress {
	const limit = 10
	out := wire.FoundAddress{Prefix: api.PrefixText(p), VMs: []string{}, Blocks: []string{}}
	for vm := range v.VMsWithin(p) {
		out.VMs = append(out.VMs, vm.ID)
		if len(out.VMs) == limit {
			break
		}
	}
	for b := range v.OpenOn(fsm.Target{Prefix: p}) {
		out.Blocks = append(out.Blocks, b.ID)
	}
	for bits := p.Bits() - 1; bits > 0; bits-- {
		for b := range v.ActiveOn(fsm.Target{Prefix: netip.PrefixFrom(p.Addr(), bits).Masked()}) {
			if !b.Excepts(fsm.Target{Prefix: p}) {
				out.Blocks = append(out.Blocks, b.ID)
			}
		}
	}
	return out
}

// findServices returns the services that have a text in their name, account or host names.
func (s *Resource) findServices(text string) []wire.AccountService {
	return slices.DeleteFunc(s.AllServices(), func(found wire.AccountService) bool {
		return !slices.ContainsFunc(append([]string{found.Name, found.Account}, found.Hosts...),
			func(name string) bool { return api.ContainsFold(name, text) })
	})
}
