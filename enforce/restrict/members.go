package restrict

import (
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
)

// Member is a VM that a measure names, by its id or by an account. It may be on any node, or gone. It does not change once it is in a plan.
type Member struct {
	VM string `json:"vm"`
	// Accounts are those of fsm.FilterTargets that have measures, in that order.
	Accounts []string `json:"accounts,omitempty"`
	// Ahead is how this node would recognize the VM's NICs before the hypervisor has reported them.
	Ahead []NICMatch `json:"ahead,omitempty"`
	Index uint64     `json:"index"` // a log index at which the state gave it these accounts

	text []byte // its JSON; only the rounds use it
}

func findMember(members []*Member, vm string) (int, bool) {
	return slices.BinarySearchFunc(members, vm, func(m *Member, vm string) int { return strings.Compare(m.VM, vm) })
}

// AccountsOf returns the Accounts of a member, and none for another VM.
func (p *Plan[T]) AccountsOf(vm string) []string {
	if i, found := findMember(p.Members, vm); found {
		return p.Members[i].Accounts
	}
	return nil
}

// memberTracker lets a round read only those members from the state that may have changed.
type memberTracker struct {
	touched       follow.Touched
	vms, accounts map[string]bool // that the measures of the last round name; nil before the first
	kept          []string        // the members that keep an account although the state lacks that
}

// noteMembers must be called with every change, before that replaces r.last. It reports whether the members may have changed.
func (r *Enforcer[T]) noteMembers(c *Change) bool {
	t := &r.members
	if len(t.vms) == 0 && len(t.accounts) == 0 { // the first measure has all its VMs read
		return false
	}
	var now follow.Touched
	now.All = c.Reset
	events := slices.DeleteFunc(slices.Clone(c.Events), func(e *fsm.Event) bool { return e.Block != nil || e.Exemption != nil })
	now.Note(r.last.View, c.View, events)
	concerned := slices.DeleteFunc(now.IDs(), func(id string) bool {
		_, isMember := findMember(r.record.Members, id)
		return !isMember && !t.vms[id] && len(t.accountsOf(c.View, id)) == 0
	})
	t.touched.All = t.touched.All || now.All
	t.touched.Add(concerned...)
	return now.All || len(concerned) > 0
}

// accountsOf returns the accounts whose measures the state applies to a VM.
func (t *memberTracker) accountsOf(view *fsm.View, id string) (accounts []string) {
	if vm, known := view.VM(id); known {
		for _, target := range fsm.FilterTargets(vm) {
			if t.accounts[target.ToAccount] {
				accounts = append(accounts, target.ToAccount)
			}
		}
	}
	return accounts
}

// updateMembers gives a record the members of its measures. For Status.Kept, it returns a measure for each that keeps an account.
func (r *Enforcer[T]) updateMembers(next *record[T], c *Change) (kept []Measure[T]) {
	t, changes, mayBeLost := &r.members, map[string]*Member{}, lossTest(c.View)
	h := &host{State: &State{View: c.View, ofAnyVM: true}}
	for _, id := range t.toRead(c.View, namedBy(next.Measures), next.Members) {
		old := &Member{}
		if i, found := findMember(next.Members, id); found {
			old = next.Members[i]
		}
		m := &Member{VM: id, Accounts: t.accountsOf(c.View, id), Ahead: old.Ahead, Index: c.View.Index()}
		if vm, known := c.View.VM(id); known {
			m.Ahead = h.matchesAhead(vm)
		}
		left := slices.DeleteFunc(slices.Clone(old.Accounts), func(a string) bool { return !t.accounts[a] || slices.Contains(m.Accounts, a) })
		switch lost := mayBeLost(old.Index); {
		case len(left) > 0 && (lost || !c.CaughtUp && r.origin != foreign): // as in mustStay
			m.Accounts, m.Index, t.kept = append(left, m.Accounts...), old.Index, append(t.kept, id)
			kept = append(kept, Measure[T]{VM: id, What: r.def.Title + " of account " + left[0], Index: old.Index})
		case !lost && slices.Equal(m.Accounts, old.Accounts) && old.VM != "":
			m.Index = old.Index
		}
		switch {
		case !t.vms[id] && len(m.Accounts) == 0:
			changes[id] = nil
		case m.Index != old.Index || old.VM == "" || !slices.Equal(m.Accounts, old.Accounts) || !slices.Equal(m.Ahead, old.Ahead):
			changes[id] = m
		}
	}
	next.Members = withChanges(next.Members, changes)
	return kept
}

// names are the VMs and the accounts that some measures name.
type names struct{ vms, accounts map[string]bool }

func namedBy[T any](measures []Measure[T]) names {
	n := names{make(map[string]bool, len(measures)), map[string]bool{}}
	for i := range measures {
		if m := &measures[i]; m.VM != "" {
			n.vms[m.VM] = true
		} else if m.Account != "" {
			n.accounts[m.Account] = true
		}
	}
	return n
}

// toRead returns the sorted ids of the VMs that may have begun or ceased to be members, or have changed, and starts the next round.
func (t *memberTracker) toRead(view *fsm.View, now names, members []*Member) []string {
	all := t.touched.All || t.vms == nil
	ids := append(t.touched.IDs(), t.kept...)
	for _, m := range members {
		if all || t.vms[m.VM] && !now.vms[m.VM] || slices.ContainsFunc(m.Accounts, func(a string) bool { return !now.accounts[a] }) {
			ids = append(ids, m.VM)
		}
	}
	for id := range now.vms {
		if all || !t.vms[id] {
			ids = append(ids, id)
		}
	}
	for account := range now.accounts {
		if all || !t.accounts[account] {
			for _, vm := range slices.AppendSeq(slices.Collect(view.Receivers(fsm.Target{ToAccount: account})), view.VMsOf(account)) {
				ids = append(ids, vm.ID) // Receivers lacks those that are gone
			}
		}
	}
	*t = memberTracker{vms: now.vms, accounts: now.accounts}
	return sortedOnce(ids)
}

// withChanges returns sorted members in which some are added or replaced, or removed if their change is nil.
func withChanges(members []*Member, changes map[string]*Member) []*Member {
	if len(changes) == 0 {
		return members
	}
	next := make([]*Member, 0, len(members)+len(changes))
	for _, id := range slices.Sorted(maps.Keys(changes)) {
		i, found := findMember(members, id)
		if next, members = append(next, members[:i]...), members[i:]; found {
			members = members[1:]
		}
		if changes[id] != nil {
			next = append(next, changes[id])
		}
	}
	return append(next, members...)
}
