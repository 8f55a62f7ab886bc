package filters

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// peerBlocks says which senders are kept away from one VM. Its name and that of peerBlock are those of their OpenAPI schemas.
type peerBlocks struct {
	Blocks []peerBlock `json:"blocks" nullable:"false"`
}

type peerBlock struct {
	Block       string      `json:"block"`
	Target      wire.Target `json:"target" doc:"to_vm, to_account or all_vms"`
	Reason      string      `json:"reason"`
	What        string      `json:"what" example:"no packets from 203.0.113.7"`
	Effect      wire.Effect `json:"effect"`
	StartsAt    time.Time   `json:"starts_at,omitzero" doc:"When it starts or returns; absent if it is active"`
	EndsAt      time.Time   `json:"ends_at,omitzero"`
	FormerOwner string      `json:"former_owner,omitempty" doc:"The account for which it was made, if the VM has left that without a person's confirmation"`
	Applies     bool        `json:"applies" doc:"False if the block is on all VMs, and the VM is exempt or protected"`
	BySupport   bool        `json:"by_support,omitempty" doc:"The role support has made it, and so may change and lift it"`
	NotInForce  string      `json:"not_in_force,omitempty" hide:"quotes" doc:"Why the packets pass although the block applies"`

	ReplacedOn []wire.Port `json:"replaced_on,omitempty" nullable:"false" doc:"Of an account's filter: the ports for which the VM's own filters say who is allowed"`
	AddsUpWith []string    `json:"adds_up_with,omitempty" nullable:"false" doc:"Ids of the other filters whose senders are allowed on some of its ports too"`
}

// detail returns nil if no open filter is on the VM, on its account or on all VMs.
func detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *peerBlocks {
	view := f.View()
	blocks := view.FiltersOf(vm)
	if len(blocks) == 0 || f.Needs(ctx, fsm.ScopeViewer, "") != nil { // billing reads only its own blocks
		return nil
	}
	out := &peerBlocks{}
	for _, b := range blocks {
		one := peerBlock{Block: b.ID, Target: api.WireTarget(b.Target), Reason: b.Reason, EndsAt: b.EndsAt, Applies: !view.SparedFrom(b, vm)}
		one.Effect, one.What = api.EffectOf(b)
		one.FormerOwner, one.BySupport = vm.FormerOwnerOf(b), b.BySupport
		one.ReplacedOn, one.AddsUpWith = api.WirePorts(api.ReplacedPorts(view, b, vm)), addsUpWith(view, b)
		switch p, passive := view.Passive(vm.Node); {
		case b.State == fsm.BlockPending:
			one.StartsAt = b.StartsAt
		case !one.Applies:
		case passive:
			one.NotInForce = p.Why()
		default:
			one.NotInForce = cmp.Or(restrict.Unseen(vm.NICs...), vmdevice.Bypass(vm.Devices, b))
		}
		out.Blocks = append(out.Blocks, one)
	}
	return out
}

func addsUpWith(view *fsm.View, b *fsm.Block) (ids []string) {
	if b.KeepsOutSenders() || !view.AllowedSendersAddUp() {
		return nil
	}
	for other := range view.ActiveOn(b.Target) {
		if other.ID != b.ID && !other.KeepsOutSenders() && len(other.SharedPorts(&b.Terms)) > 0 {
			ids = append(ids, other.ID)
		}
	}
	return ids
}

// remarks returns what a filter's line needs besides its effect and its times.
func (b *peerBlock) remarks() (text string) {
	if len(b.AddsUpWith) > 0 {
		text += "; the senders of " + strings.Join(b.AddsUpWith, ", ") + " get in too"
	}
	if len(b.ReplacedOn) > 0 {
		text += "; the VM's own filters replace it for " + strings.Join(api.Each(b.ReplacedOn, wire.Port.String), ", ")
	}
	if b.NotInForce != "" {
		text += "; NOT in force: " + b.NotInForce
	}
	if strings.HasSuffix(b.What, " more") {
		text += "; all of it: palisade block show " + b.Block
	}
	return text
}

func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var all peerBlocks
	_ = json.Unmarshal(document, &all) // a document from another version only gives fewer facts
	for _, b := range all.Blocks {
		text := fmt.Sprintf("%s (%s)", b.What, b.Block)
		switch {
		case !b.Applies:
			text = fmt.Sprintf("exempt from %s (%s)", b.Block, b.What)
		case b.FormerOwner != "":
			text = fmt.Sprintf("%s, kept from its former owner %s (%s)", b.What, b.FormerOwner, b.Block)
		case b.Target.AllVMs:
			text = fmt.Sprintf("%s, as for all VMs (%s)", b.What, b.Block)
		case b.Target.ToAccount != "":
			text = fmt.Sprintf("%s, as for its whole account (%s)", b.What, b.Block)
		}
		if b.Applies && !b.StartsAt.IsZero() {
			text += ", from " + date(b.StartsAt)
		}
		if b.Applies && !b.EndsAt.IsZero() {
			text += ", until " + date(b.EndsAt)
		}
		facts = append(facts, feature.Fact{Name: "incoming", Text: text + b.remarks()})
	}
	return facts
}
