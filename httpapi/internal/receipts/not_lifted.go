package receipts

import (
	"cmp"
	"slices"
	"sync"

	"github.com/palisade/palisade/fsm"
)

// lateLifts has the VMs whose nodes may still enforce a block that is over: the reverse of NotInForce. The state has no index of such
// blocks by VM. So as long as a member is not alive, they are searched for once in each new state. It is safe for concurrent use.
type lateLifts struct {
	mu    sync.Mutex
	index uint64   // of the state that was searched for such blocks
	away  []string // members that were not alive then
	vms   map[string]string
}

// NotLifted returns why the node of a running VM may still enforce blocks on it that are over, "" if there is no sign of that. It only uses
// what this node knows already.
func (t *Tracker) NotLifted(v *fsm.View, vm *fsm.VM, members []*Reply) string {
	if vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating {
		return ""
	}
	if m := ReplyOf(members, vm.Node); m == nil || m.Live() {
		return ""
	}
	var away []string
	for _, m := range members {
		if !m.Live() {
			away = append(away, m.Member.ID)
		}
	}
	l := &t.lifts
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.vms == nil || l.index != v.Index() || !slices.Equal(l.away, away) {
		l.index, l.away, l.vms = v.Index(), away, t.stoppedByLifted(v, away, members)
	}
	return cmp.Or(l.vms[vm.ID], t.changedAway(vm, members))
}

// stoppedByLifted returns the VMs for which a node may still enforce a block that is over, each with the reason. It looks only at the nodes
// in away, which are not alive.
func (t *Tracker) stoppedByLifted(v *fsm.View, away []string, replies []*Reply) map[string]string {
	vms := map[string]string{}
	for b := range v.Blocks("") {
		whole := b.State.Over() || b.Paused()
		if !whole && len(b.Exceptions()) == 0 || !Begun(b) {
			continue
		}
		why := map[string]string{}
		for _, node := range away {
			if reason := t.WithoutReceipt(node, b, replies); reason != "" {
				why[node] = reason
			}
		}
		if len(why) == 0 {
			continue
		}
		for vm := range v.Targeted(b.Target) {
			if reason := why[vm.Node]; reason != "" && (whole || !slices.Contains(v.ApplyingTo(vm), b)) {
				vms[vm.ID] = reason
			}
		}
	}
	return vms
}
