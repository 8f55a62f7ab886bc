package statements

import (
	"slices"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
)

// Breakdown asks nodes to split their shares of lines by time and by VM. They add up both from the same rows as the shares.
type Breakdown struct {
	// VMs, which is sorted, limits the parts to the traffic of these VMs, and to all traffic on their own lines; nil: no limit.
	VMs []string `json:"vms,omitempty"`
	// OnlyAccounts leaves out the lines of single VMs.
	OnlyAccounts bool `json:"only_accounts,omitempty"`
}

// lineParts splits one node's share of a line. It has two totals rather than each VM's days, so its size does not grow with their product.
type lineParts struct {
	ByStart map[int64]bill.Share  `json:"by_start"` // by RowKey.From
	ByVM    map[string]bill.Share `json:"by_vm"`
	Others  bill.Share            `json:"others,omitzero"` // the rows that Breakdown.VMs leaves out
}

// covers reports whether a line is broken down. A nil Breakdown covers none.
func (b *Breakdown) covers(k LineKey) bool {
	if b == nil {
		return false
	}
	return k.VM == "" || !b.OnlyAccounts
}

// includes reports whether the parts of a line have the traffic of a VM.
func (b *Breakdown) includes(k LineKey, vm string) bool {
	_, chosenVM := slices.BinarySearch(b.VMs, vm)
	_, chosenLine := slices.BinarySearch(b.VMs, k.VM)
	return b.VMs == nil || chosenVM || chosenLine
}

// add adds a row to the parts of a line, which are nil at first, and returns them.
func (b *Breakdown) add(parts *lineParts, k LineKey, r *ledger.Row) *lineParts {
	if !b.covers(k) {
		return nil
	}
	if parts == nil {
		parts = &lineParts{ByStart: map[int64]bill.Share{}, ByVM: map[string]bill.Share{}}
	}
	if !b.includes(k, r.VM) {
		parts.Others = parts.Others.Add(r.Share())
		return parts
	}
	parts.ByStart[r.From] = parts.ByStart[r.From].Add(r.Share())
	parts.ByVM[r.VM] = parts.ByVM[r.VM].Add(r.Share())
	return parts
}
