package state

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// KeptTime is how long the ledger keeps rows. It covers KeptPeriods.
const KeptTime = (KeptPeriods + 1) * 31 * 24 * time.Hour

// RowKey says whose traffic a row has. A new row begins at each time where a day or a period begins for the VM.
type RowKey struct {
	VM    string `json:"vm"`
	Owner string `json:"owner,omitempty"`
	From  int64  `json:"from"` // Unix milliseconds
}

// Start returns when the row begins.
func (k RowKey) Start() time.Time { return time.UnixMilli(k.From) }

// RowOf returns the key of the ledger row in which a VM's current traffic is recorded.
func RowOf(view *fsm.View, id string, now time.Time) RowKey {
	return new(RowFinder).RowOf(view, id, now)
}

// RowFinder is for a caller that needs the rows of the same VMs again and again. It decodes their quotas and journals only after one of
// these has changed. The zero value is ready to use. It is not safe for concurrent use.
type RowFinder struct {
	changes [2]*fsm.ObjectChange // of quotas and journals
	of      map[string]rowTerms  // by the id of the quota
}

// rowTerms say when a quota begins new rows.
type rowTerms struct {
	quota   *Quota // nil if it is not set
	journal *Journal
}

// maxRowTerms makes a RowFinder forget the VMs that have left, even if no quota ever changes.
const maxRowTerms = 40_000

func (f *RowFinder) terms(view *fsm.View, id string) rowTerms {
	changes := [2]*fsm.ObjectChange{view.LastObjectChange(KindQuota.Name()), view.LastObjectChange(KindJournal.Name())}
	if f.of == nil || changes != f.changes || len(f.of) > maxRowTerms {
		f.changes, f.of = changes, map[string]rowTerms{}
	}
	t, known := f.of[id]
	if !known {
		if q, isSet := Load(view, id); isSet {
			t.quota = q
		}
		t.journal = ReadJournal(view, id)
		f.of[id] = t
	}
	return t
}

// RowOf is like the function of that name.
func (f *RowFinder) RowOf(view *fsm.View, id string, now time.Time) RowKey {
	key, from := RowKey{VM: id}, now.UTC().Truncate(24*time.Hour)
	if vm, known := view.VM(id); known {
		key.Owner = vm.ConfirmedOwner() // nobody pays for a VM that may be another customer's
		if p := vm.Predecessor; p != nil && p.Since.Before(now) {
			from = bill.Later(from, p.Since.Add(time.Millisecond))
		}
		// The leader dates a new order's period back to this time, also in a quota that is set later. A row can't be split then.
		for _, s := range syncstate.BoundTo(view, vm) {
			if !s.QuotaFrom.After(now) {
				from = bill.Later(from, s.QuotaFrom)
			}
		}
	}
	for _, quotaID := range []string{objects.OfVM + id, AccountID(key.Owner)} {
		t := f.terms(view, quotaID)
		if q := t.quota; q != nil {
			year, month, day := now.In(q.Location()).Date()
			from = bill.Later(from, bill.Later(Midnight(year, month, day, q.Location()), q.PeriodAt(now).Start))
		}
		from = bill.Later(from, t.journal.lastEnd(now))
	}
	key.From = from.UnixMilli()
	return key
}

// FirstOwner returns the account that has got the VM of a row later, "" if the VM had an owner before the row began.
func FirstOwner(view *fsm.View, periods []tenancy.Period, key RowKey) string {
	owned := false
	for i, p := range periods {
		if p.Unconfirmed && p.Includes(key.Start()) {
			return p.Owner
		}
		if i > 0 && (!periods[i-1].Until.Equal(p.At) || periods[i-1].Life != p.Life) { // the VM was deleted, and its id is used again
			if periods[i-1].Until.After(key.Start()) {
				return ""
			}
			owned = false
		}
		if p.Owner != "" && !owned && !p.At.Add(time.Hour).Before(key.Start()) { // the history dates a first owner back by up to an hour
			return p.Owner
		}
		owned = owned || p.Owner != ""
	}
	if vm, known := view.VM(key.VM); known && !owned { // the history follows a moment later
		return vm.Owner
	}
	return ""
}

// Has reports whether the traffic of a VM with an owner belongs to the history of the quota.
func (q *Quota) Has(vm, owner string) bool {
	return slices.Contains(q.VMs, vm) || q.Account != "" && q.Account == owner
}

// OwnerOf returns for whom a row of the quota counts. What a VM has used without an owner counts for its first one.
func (q *Quota) OwnerOf(r RowKey, first string) string {
	if r.Owner != "" || q.Owner == "" {
		return r.Owner
	}
	if first == "" && slices.Index(q.VMs, r.VM) > 0 { // a reinstalled VM whose first owner is not known
		return q.Owner
	}
	return first
}

// Subject returns the VMs or the account whose traffic counts for the quota.
func (q *Quota) Subject() nodereport.Subject {
	if q.Account != "" {
		return nodereport.Subject{Accounts: []string{q.Account}}
	}
	return nodereport.Subject{VMs: q.VMs}
}
