package allvms

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// blocksOnAll says what the blocks on all VMs mean for one VM.
type blocksOnAll struct {
	Blocks []blockOnAll `json:"blocks" nullable:"false"`
}

type blockOnAll struct {
	Block      string          `json:"block"`
	What       string          `json:"what" example:"mail out closed"`
	Effect     wire.Effect     `json:"effect"`
	Applies    bool            `json:"applies" doc:"The VM has no exception, and is not protected"`
	NotInForce string          `json:"not_in_force,omitempty" hide:"quotes" doc:"Why its packets pass although the block applies"`
	Exceptions []fsm.Exception `json:"exceptions" nullable:"false" doc:"Those of the VM and its account"`
}

// detail returns nil if no block on all VMs is active.
func detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *blocksOnAll {
	view := f.View()
	blocks := slices.DeleteFunc(slices.Collect(view.ActiveOn(fsm.Target{AllVMs: true})), (*fsm.Block).IsFilter)
	if len(blocks) == 0 || isBilling(ctx, f) {
		return nil
	}
	own := view.ExemptionsOf(vm)
	_, protected := view.ProtectedVMs()[vm.ID]
	out := &blocksOnAll{}
	for _, b := range blocks {
		one := blockOnAll{Block: b.ID, Exceptions: []fsm.Exception{}}
		one.Effect, one.What = api.EffectOf(b)
		for _, e := range own {
			if e.OpensAllOf(b) {
				one.Exceptions = append(one.Exceptions, view.AsException(e, b.ID))
			}
		}
		if one.Applies = !protected && len(one.Exceptions) == 0; one.Applies {
			one.NotInForce = cmp.Or(restrict.Unseen(vm.NICs...), vmdevice.Bypass(vm.Devices, b))
			if p, passive := view.Passive(vm.Node); passive {
				one.NotInForce = p.Why()
			}
		}
		out.Blocks = append(out.Blocks, one)
	}
	return out
}

func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var all blocksOnAll
	_ = json.Unmarshal(document, &all) // a document from another version only gives fewer facts
	for _, b := range all.Blocks {
		text := fmt.Sprintf("%s, as for all VMs (%s)", b.What, b.Block)
		switch {
		case len(b.Exceptions) > 0:
			e := b.Exceptions[0]
			text = fmt.Sprintf("exempt from %s (%s), by %s", b.Block, b.What, e.Actor)
			if !e.EndsAt.IsZero() {
				text += " until " + date(e.EndsAt)
			}
		case !b.Applies:
			text = fmt.Sprintf("exempt from %s (%s), because it is protected", b.Block, b.What)
		case b.NotInForce != "":
			text += "; NOT in force: " + b.NotInForce
		}
		facts = append(facts, feature.Fact{Name: "all VMs", Text: text})
	}
	return facts
}
