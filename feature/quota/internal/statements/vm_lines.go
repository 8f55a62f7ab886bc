package statements

import (
	"iter"
	"maps"
	"slices"

	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// This file finds the lines of a few VMs without computing those of all others; see Selection.VMs.

// maxChosenVMs keeps the question to the nodes small if many customers have given their VMs the same name.
const maxChosenVMs = 200

// VMsCalled returns Selection.VMs for the lines that have a VM id or name. It may choose more lines than those. closed may be nil.
func VMsCalled(view *fsm.View, past *tenancy.Reader, closed *ClosedLines, name string) []string {
	vms := append(state.VMsRecordedAs(view, name), name)
	for vm := range view.VMsNamed(name) {
		vms = append(vms, vm.ID)
	}
	for vm, changes := range past.Read(view).All() {
		for i := range changes {
			if changes[i].Name == name {
				vms = append(vms, vm)
			}
		}
	}
	if closed != nil {
		for k, all := range closed.byLine {
			if all[0].Name == name {
				vms = append(vms, k.VM)
			}
		}
	}
	slices.Sort(vms)
	if vms = slices.Compact(vms); len(vms) > maxChosenVMs {
		return nil
	}
	return vms
}

// Keep drops the statements of the lines that are not chosen.
func (c *ClosedLines) Keep(chosen Selection) {
	maps.DeleteFunc(c.byLine, func(k LineKey, _ []storedStatement) bool { return !chosen.mayHave(k) })
}

// quotaIDs returns the ids of the quotas that can have chosen lines.
func (s *LineIndex) quotaIDs() (ids []string) {
	if s.VMs == nil {
		return s.IDs(s.Account)
	}
	for _, vm := range s.VMs {
		ids = append(ids, objects.OfVM+vm)
	}
	return ids
}

// sourceVMs returns, sorted, the VMs whose traffic can be on the lines of Selection.VMs: these, and the ones that they have replaced.
func (s *LineIndex) sourceVMs() []string {
	vms := slices.Clone(s.VMs)
	for _, vm := range s.VMs {
		for _, c := range s.UpToDate(objects.OfVM + vm).Contracts {
			for i := range c.Sources {
				vms = append(vms, c.Sources[i].VM)
			}
		}
	}
	slices.Sort(vms)
	return slices.Compact(vms)
}

// presentVMs iterates over the known VMs whose traffic can be on the chosen lines.
func (s *LineIndex) presentVMs() iter.Seq[*fsm.VM] {
	if s.VMs == nil {
		return s.View.VMs("")
	}
	var vms []*fsm.VM
	for _, id := range s.sourceVMs() {
		if vm, known := s.View.VM(id); known {
			vms = append(vms, vm)
		}
	}
	return slices.Values(vms)
}

// chosenRows returns the rows and gaps that can be on the chosen lines, or nil if the ledger can't be read, and the index for them.
func chosenRows(rd *ledger.Reader, dir *filestore.Dir, chosen Selection) (*ledger.RowsAnswer, *LineIndex) {
	if chosen.VMs != nil {
		s := NewLineIndex(rd.Node.View(), &rd.Past, chosen)
		return rd.RowsOfVMs(dir, chosen.since(), s.sourceVMs()), s
	}
	var all *ledger.RowsAnswer
	if chosen.Account == "" {
		all = rd.RowsSince(dir, chosen.since())
	} else {
		all = rd.RowsOfAccount(dir, chosen.since(), chosen.Account)
	}
	return all, NewLineIndex(rd.Node.View(), &rd.Past, chosen)
}
