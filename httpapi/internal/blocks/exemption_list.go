package blocks

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// maxListedBlocks limits each list of blocks in the description of an exemption.
const maxListedBlocks = 100

type listExemptionsInput struct {
	api.ReadInput
	api.PageInput
	VM      string `query:"vm" maxLength:"255" doc:"Only those of this VM, its account and its addresses"`
	Account string `query:"account" maxLength:"255" doc:"Only those of this account, its VMs and their addresses"`
	Prefix  string `query:"prefix" maxLength:"64" doc:"Only those of overlapping prefixes, and of the VMs with such addresses"`
	Block   string `query:"block" maxLength:"64" doc:"Only those that apply to this block"`
	Search  string `query:"search" maxLength:"255" doc:"Only those whose subject this text finds, as it finds the target of a block"`
}

func (s *Resource) listExemptions(ctx context.Context, in *listExemptionsInput) (*api.StateOutput[wire.Page[wire.Exemption]], error) {
	after, err := api.DecodeCursor("exemption", in.Cursor)
	if err != nil {
		return nil, err
	}
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	rows, err := in.rows(api.CallerOf(ctx), v)
	if err != nil {
		return nil, err
	}
	search := s.index.ForBlocks(ctx, in.Search)
	rows = slices.DeleteFunc(rows, func(row exemptionRow) bool { return !search.Finds(v, &fsm.Block{Target: row.subject}) })
	slices.SortFunc(rows, func(a, b exemptionRow) int { return compareIDs(a.id, b.id) })
	p := api.Page[wire.Exemption]{Kind: "exemption", Limit: in.Limit}
	for _, row := range rows {
		if compareIDs(row.id, after) > 0 && !p.Add(row.id, row.describe) {
			break
		}
	}
	return &api.StateOutput[wire.Page[wire.Exemption]]{ReadHeaders: h, Body: p.Wire()}, nil
}

// compareIDs sorts e9 before e10.
func compareIDs(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }

// exemptionRow is described only if it is on the page that was asked for.
type exemptionRow struct {
	id       string
	subject  fsm.Target
	describe func() wire.Exemption
}

func (in *listExemptionsInput) rows(c *api.Caller, v *fsm.View) ([]exemptionRow, error) {
	related, err := in.related(v)
	if err != nil {
		return nil, err
	}
	var rows []exemptionRow
	var block *fsm.Block
	if in.Block != "" {
		if block, err = api.FindBlock(v, in.Block); err != nil {
			return nil, err
		}
	} else if api.ReadsAll(c.Scope) {
		rows = configuredExemptions(v)
	}
	for e := range v.Exemptions() {
		readable := api.ReadsAll(c.Scope) || e.Actor == c.Actor && e.From.On.AllVMs // billing reads what it has sold
		if readable && (block == nil || e.AppliesTo(block) && slices.Contains(v.BlocksReaching(e.Subject), block)) {
			rows = append(rows, exemptionRow{id: e.ID, subject: e.Subject, describe: func() wire.Exemption { return describeExemption(v, e) }})
		}
	}
	return slices.DeleteFunc(rows, func(row exemptionRow) bool { return !related(row.subject) }), nil
}

// related returns the test for the subjects that were asked for. Archived VMs are listed only by their id.
func (in *listExemptionsInput) related(v *fsm.View) (func(subject fsm.Target) bool, error) {
	asked := wire.Target{VM: in.VM, Account: in.Account, Prefix: in.Prefix}
	if asked == (wire.Target{}) {
		return func(subject fsm.Target) bool { return !v.IsArchived(subject.VM) }, nil
	}
	t, p := api.ParseTarget("query", asked)
	if p != nil {
		return nil, p
	}
	var vms []*fsm.VM
	switch {
	case t.VM != "":
		vm, refused := v.ResolveVM("target.vm", t.VM)
		if refused != nil {
			return nil, api.Refusal(refused, api.TargetFields("query", asked))
		}
		vms = append(vms, vm)
	case t.Account != "":
		vms = slices.DeleteFunc(slices.Collect(v.VMsOf(t.Account)), (*fsm.VM).Archived)
	default:
		vms = slices.DeleteFunc(slices.Collect(v.VMsWithin(t.Prefix)), (*fsm.VM).Archived)
	}
	subjects := map[fsm.Target]bool{t: true}
	for _, vm := range vms {
		subjects[fsm.Target{VM: vm.ID}], subjects[fsm.Target{Account: vm.Owner}] = true, true
		for _, address := range vm.HeldAddresses() {
			for _, e := range v.ExemptionsAt(address) {
				subjects[e.Subject] = true
			}
		}
	}
	return func(subject fsm.Target) bool { return subjects[subject] || subject.Prefix.Overlaps(t.Prefix) }, nil
}

// configuredExemptions returns the settings that work as exemptions: protected VMs, and customers' policies that only tell.
func configuredExemptions(v *fsm.View) (rows []exemptionRow) {
	add := func(subject fsm.Target, e wire.Exemption) {
		e.Subject = api.WireTarget(subject)
		if vm, known := v.VM(subject.VM); known {
			e.VMName = vm.Name
		}
		rows = append(rows, exemptionRow{id: cursorText(e.ID), subject: subject, describe: func() wire.Exemption { return e }})
	}
	for g := range v.Guards() {
		if g.VM != "" {
			add(fsm.Target{VM: g.VM},
				wire.Exemption{ID: "protected:" + g.VM, Source: "protection", What: "all blocks", Actor: g.Actor, Note: g.Note, Revision: g.Revision})
		}
	}
	for o, p := range shared.Policies.All(v) {
		if p.Mode == "tell" && p.VM+p.Account != "" {
			add(fsm.Target{VM: p.VM, Account: p.Account}, wire.Exemption{
				ID: "policy:" + o.ID, Source: "policy", Policy: o.ID, Kinds: p.On,
				What:  "responses to " + cmp.Or(strings.Join(p.On, ", "), "incidents"),
				Actor: o.Actor, CreatedAt: o.ChangedAt, Revision: o.Revision,
			})
		}
	}
	return rows
}

// isInvolved reports whether a block that reaches an exemption's subject restricts it. Blocks on lists reach every subject, in case a list
// gets its address later.
func isInvolved(v *fsm.View, e *fsm.Exemption, b *fsm.Block) bool {
	byAddress := b.Target.List != "" || b.FleetWideList() != "" && e.Subject.Prefix.IsValid()
	if !byAddress || e.Subject == b.Target {
		return true
	}
	return slices.ContainsFunc(addressesOf(v, e.Subject), func(p netip.Prefix) bool { return v.NamesAddress(b, p) })
}

// addressesOf returns a prefix, or the addresses of a VM or an account.
func addressesOf(v *fsm.View, subject fsm.Target) (all []netip.Prefix) {
	if subject.Prefix.IsValid() {
		return []netip.Prefix{subject.Prefix}
	}
	for vm := range v.Targeted(subject) {
		all = append(all, vm.AllAddresses()...)
	}
	return all
}

// describeExemption converts an exemption, and says which open blocks it affects.
func describeExemption(v *fsm.View, e *fsm.Exemption) wire.Exemption {
	out, unlimited := api.ExemptionOf(v, e), *e
	unlimited.Excluded, unlimited.NewBlocksOnly, unlimited.From.ExceptLegal = nil, false, false
	unlimited.PassesFilters = e.Subject.Prefix.IsValid() // so that an older exemption names the filters that it does not pass
	for _, b := range v.BlocksReaching(e.Subject) {
		if !unlimited.AppliesTo(b) || e.NewBlocksOnly && b.State != fsm.BlockActive {
			continue
		}
		whole, parts := v.ExemptPart(e, b)
		missing := slices.ContainsFunc(parts, func(t fsm.Target) bool { return !b.Excepts(t) })
		untouched := !whole && len(parts) == 0 && !b.Target.AllVMs
		switch {
		case !isInvolved(v, e, b):
		case !e.AppliesTo(b), missing, untouched:
			out.StillApplies = append(out.StillApplies, b.ID)
		default:
			out.Blocks = append(out.Blocks, b.ID)
		}
	}
	out.Blocks = out.Blocks[:min(len(out.Blocks), maxListedBlocks)]
	out.StillApplies = out.StillApplies[:min(len(out.StillApplies), maxListedBlocks)]
	return out
}
