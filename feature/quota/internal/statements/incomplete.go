package statements

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
)

// Losses says what is missing in the answers of the nodes, besides the gaps in rows.
type Losses struct {
	view    *fsm.View
	silent  map[string]bool
	ofAll   []loss
	damaged []bill.Period
}

// loss is a time in which traffic of any VM may be missing, because it is not known which VMs a node had.
type loss struct {
	from, until time.Time // until is zero if it goes on
	why         string
}

// LossesOf finds what the answers lack. damaged returns the days that an answer's node could not read.
func LossesOf[A any](view *fsm.View, answers *stored.Answers[A], damaged func(*A) []string) *Losses {
	l := &Losses{view: view, silent: map[string]bool{}}
	for _, s := range answers.Silent {
		l.silent[s.Node] = true
	}
	for _, s := range answers.Missing() {
		l.ofAll = append(l.ofAll, loss{why: s.Node + ": " + s.Why})
	}
	for node, a := range answers.Of {
		for _, day := range damaged(a) {
			from, _ := time.Parse(time.DateOnly, day) // it is the name of a page
			l.damaged = append(l.damaged, bill.Period{Start: from, End: from.AddDate(0, 0, 1)})
			l.ofAll = append(l.ofAll, loss{from, from.AddDate(0, 0, 1), fmt.Sprintf("%s: its file for %s is damaged", node, day)})
		}
	}
	p, _ := state.KindProgress.Get(view, state.ProgressID)
	for _, pause := range p.Pauses {
		l.ofAll = append(l.ofAll, loss{pause.Start, pause.End, "counting was switched off at " + pause.Start.Format(time.RFC3339)})
	}
	for n := range view.Nodes() {
		switch holder := answers.Holder[n.ID]; {
		case holder == "" && n.State == fsm.NodeRetired:
			l.ofAll = append(l.ofAll, loss{until: n.RetiredAt, why: n.ID + ": it was retired, and no node has a copy of its sums"})
		case holder != "" && holder != n.ID && lacksCopies(n):
			l.ofAll = append(l.ofAll, loss{until: n.RetiredAt, why: n.ID + ": its sums were not copied after it went back to an earlier version"})
		}
	}
	return l
}

// In says why traffic of any VM may be missing in a period.
func (l *Losses) In(p bill.Period) []string {
	reasons := []string{}
	for _, g := range l.gapsIn(p) {
		reasons = append(reasons, g.Why)
	}
	slices.Sort(reasons)
	return reasons
}

func (l *Losses) gapsIn(p bill.Period) (gaps []bill.TrafficGap) {
	for _, one := range l.ofAll {
		if part := p.Within(one.from, one.until); !part.Empty() {
			gaps = append(gaps, bill.TrafficGap{Start: part.Start.UTC(), End: part.End.UTC(), Why: one.why})
		}
	}
	return gaps
}

// mayHaveLost reports whether a page of the ledger that had traffic from a period is damaged.
func (l *Losses) mayHaveLost(p bill.Period) bool {
	return slices.ContainsFunc(l.damaged, func(day bill.Period) bool { return !p.Within(day.Start, day.End).Empty() })
}

// Uncounted says why the present traffic of a VM is missing, "" if it is not.
func (l *Losses) Uncounted(vm *fsm.VM) string {
	why := restrict.Unseen(vm.NICs...)
	if p, passive := l.view.Passive(vm.Node); passive {
		why = p.Why()
	}
	switch {
	case why != "":
		return fmt.Sprintf("VM %s is not counted: %s", vm.ID, why)
	case l.silent[vm.Node] && (vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating):
		return fmt.Sprintf("VM %s runs on %s, which does not answer", vm.ID, vm.Node)
	}
	return ""
}

// OfQuota says why present traffic of a quota's VMs is missing.
func (l *Losses) OfQuota(q *state.Quota) (reasons []string) {
	var vms []*fsm.VM
	if vm, known := l.view.VM(q.VM); known {
		vms = append(vms, vm)
	} else if q.Account != "" {
		vms = slices.Collect(l.view.VMsOf(q.Account))
	}
	for _, vm := range vms {
		if why := l.Uncounted(vm); why != "" {
			reasons = append(reasons, why)
		}
	}
	return reasons
}
