package statements

import (
	"slices"

	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/objects"
)

// This file finds the lines that have a VM's traffic, also those of accounts, and the nodes that can have a share of some lines.

// WithPredecessors returns, sorted, a VM and the ones that it has replaced. It leaves out an id that belongs to another VM by now.
func (s *LineIndex) WithPredecessors(vm string) []string {
	vms := slices.Concat(state.SuccessionsOf(s.View).Replaced[vm], s.UpToDate(objects.OfVM+vm).Inherited)
	vms = append(slices.DeleteFunc(vms, func(id string) bool { return !state.IsGone(s.View, id) }), vm)
	slices.Sort(vms)
	return slices.Compact(vms)
}

// RowsQuestion asks for the rows of some VMs that can be on the chosen lines.
func (s *Selection) RowsQuestion(vms []string) ledger.RowsQuestion {
	return ledger.RowsQuestion{VMs: vms, Since: s.since()}
}

// LinesWith returns the chosen lines that have traffic of some VMs, or would have it. rows are the answers to RowsQuestion. A line in the
// result need not be on the invoice.
func (s *LineIndex) LinesWith(vms []string, rows map[string]*ledger.RowsAnswer) map[LineKey]bool {
	keys := map[LineKey]bool{}
	for _, a := range rows {
		for i := range a.Rows {
			for _, k := range s.linesOf(&a.Rows[i]) {
				keys[k] = true
			}
		}
	}
	for _, vm := range vms { // a VM may have had no traffic, or its rows may be lost
		for _, p := range s.Tenancy.Read(s.View).Periods(vm) {
			for k := range s.linesDuring(vm, p.Owner, during(s.span, &p)) {
				keys[k] = true
			}
		}
	}
	own := *s
	own.VMs = vms
	for k := range own.contractLines {
		keys[k] = true
	}
	return keys
}

// VMsWithQuotas returns the VMs that have or had a quota, and can have chosen lines.
func (s *LineIndex) VMsWithQuotas() (vms []string) {
	for _, id := range s.quotaIDs() {
		if vm := state.VMOf(id); vm != "" && len(s.UpToDate(id).Entries) > 0 {
			vms = append(vms, vm)
		}
	}
	return vms
}

// Subject returns the VMs and the account whose rows can be on the chosen lines. ok is false if all nodes are to be asked.
func (s *LineIndex) Subject() (about nodereport.Subject, ok bool) {
	if s.VMs != nil {
		return nodereport.Subject{VMs: s.sourceVMs()}, true
	}
	if s.Account == "" {
		return about, false
	}
	withQuotas := *s
	withQuotas.VMs = s.VMsWithQuotas() // their lines can have rows without an owner
	about = nodereport.Subject{VMs: withQuotas.sourceVMs(), Accounts: []string{s.Account}}
	return about, len(about.VMs) <= maxChosenVMs
}
