package successor

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/retention"
)

// A new VM can also have the id of the old one. The state machine then compares the owners (fsm.Reuse), because a block must neither open
// nor hit the next customer while the leader thinks. Only the undecided cases are left for this file.

// questioned iterates over the existing VMs that have the id of an earlier one, and may belong to another customer.
func (b *belongings) questioned() iter.Seq[*fsm.VM] {
	return func(yield func(*fsm.VM) bool) {
		for vm := range b.notable() {
			if vm.Predecessor != nil && isThere(vm) && !yield(vm) {
				return
			}
		}
	}
}

// reusedIDs returns the questions about reused ids that people have to answer.
func reusedIDs(of *belongings, now time.Time) (out []Successor) {
	view := of.view
	for vm := range of.questioned() {
		p := vm.Predecessor
		if now.Sub(p.Since) < answerTime && len(blocksAtStake(view, vm)) == 0 {
			continue
		}
		s := Successor{
			VM: vm.ID, Name: vm.Name, Gone: vm.ID, Same: []string{}, Since: p.Since, State: stateAsked, Owner: p.Owner, Blocks: []string{},
		}
		for _, b := range inheritedBlocks(view, vm) {
			s.Blocks = append(s.Blocks, b.ID)
		}
		if len(p.Declared) > 0 {
			s.Settings = append(s.Settings, "declared addresses")
		}
		isEarlier := func(b *fsm.Block) bool { return isUpTo(b, p.LastBlock) }
		if slices.ContainsFunc(view.MovableFilters(vm.ID), isEarlier) || slices.ContainsFunc(view.KeptBlocks(vm), (*fsm.Block).IsFilter) {
			s.Settings = append(s.Settings, "filters")
		}
		for _, ref := range p.Settings {
			if isSetting(ref.Kind) && !slices.Contains(s.Settings, ref.Kind) {
				s.Settings = append(s.Settings, ref.Kind)
			}
		}
		out = append(out, s)
	}
	return out
}

func isSetting(kind string) bool {
	k, declared := objects.Lookup(kind)
	return declared && k.Lifecycle.FollowsReinstall
}

// blocksUpTo returns the open blocks on a VM whose number is at most last.
func blocksUpTo(view *fsm.View, vm *fsm.VM, last uint64) []*fsm.Block {
	return slices.DeleteFunc(slices.Collect(view.OpenOn(fsm.Target{VM: vm.ID})), func(b *fsm.Block) bool { return !isUpTo(b, last) })
}

func isUpTo(b *fsm.Block, last uint64) bool {
	number, _ := fsm.ParseBlockID(b.ID)
	return number <= last
}

func (s *Successor) reusesID() bool { return s.VM == s.Gone }

func (s *Successor) reuseText(name string) string {
	earlier := "an earlier VM"
	if s.Owner != "" {
		earlier += " of " + s.Owner
	}
	message := fmt.Sprintf("VM %s has the id of %s, and may belong to another customer", name, earlier)
	if len(s.Blocks) > 0 {
		message += " (still blocked by " + strings.Join(s.Blocks, ", ") + ")"
	}
	return message
}

// decideReuse returns the op that answers the question about a reused id.
func decideReuse(vm *fsm.VM, state string) fsm.Op {
	if state == stateDeclined {
		return fsm.ReplaceVM{ID: vm.ID, IfRevision: vm.Revision}
	}
	return fsm.ConfirmVM{ID: vm.ID, IfRevision: vm.Revision}
}

// followEarlierLife returns the op that moves the record of a gone VM to its id in the archive, if another customer has got the old id.
func (p *planner) followEarlierLife(id string, f former) []fsm.Op {
	for earlier := range retention.EarlierLives(p.view, id) {
		if earlier.GoneAt.Equal(f.Gone) {
			if f.State == stateFollowed {
				f.close()
			}
			p.known[earlier.ID] = f
			return []fsm.Op{kindFormer.Put(earlier.ID, f, nil)}
		}
	}
	return nil
}

// close detaches a gone VM from its successor. It gets no other one, so blocks that were lifted there stay lifted.
func (f *former) close() { f.State, f.VM, f.By = stateDeclined, "", "" }
