// Package state has what the replicated state knows about quotas: their terms, periods and journals.
package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// The values of QuotaTerms.Counts and QuotaTerms.Then.
const (
	CountOut    = "out"
	countIn     = "in"
	CountBoth   = "both"
	CountLarger = "larger"
	ThenBill    = "bill"
	ThenLimit   = "limit"
	ThenBlock   = "block"
)

const (
	// OfAccount precedes an account's name where it names a quota.
	OfAccount = "account:"
	// MaxAdditions and MaxResets keep a quota within the size of an object. Those of earlier periods are forgotten first.
	MaxAdditions = 60
	// MaxResets allows two resets in each period that can be read.
	MaxResets = 2 * KeptPeriods
)

// KeptPeriods is how many periods can be read, the present one included.
const KeptPeriods = 13

// LongestPeriod is an upper bound for the length of a period.
const LongestPeriod = 32 * 24 * time.Hour

// QuotaTerms are what the customer has bought.
type QuotaTerms shared.QuotaTerms

// Addition is traffic that was bought for one period.
type Addition shared.Addition

// pastTerms are the terms that applied before Until. Bytes is 0 for the periods before the quota was set.
type pastTerms struct {
	QuotaTerms
	Until time.Time `json:"until"`
}

// Quota is an object of the kind fsm.ObjectQuota. The id of a VM's quota is objects.OfVM and the VM's id, so a reinstalled VM gets a copy.
type Quota struct {
	QuotaTerms
	Account string `json:"account,omitempty"`
	// VMs are the VMs whose traffic counts for a VM's quota: the VM, and those that it has replaced.
	VMs       []string    `json:"vms,omitempty"`
	Resets    []time.Time `json:"resets,omitempty"` // each begins a period; the oldest first
	Additions []Addition  `json:"additions,omitempty"`
	Past      []pastTerms `json:"past,omitempty"` // the oldest first; the journal has all of them
	Reached   Reached     `json:"reached,omitzero"`
	Tag       CallerTag   `json:"tag,omitzero"`
	// Journaled is false in a quota that was set before format 10, whose past is known only from the fields above.
	Journaled bool `json:"journaled,omitempty"`

	ID        string      `json:"-"`
	Stored    *fsm.Object `json:"-"` // nil if the quota is not set yet
	VM        string      `json:"-"` // "" for an account
	Owner     string      `json:"-"` // whose traffic counts now
	Name      string      `json:"-"` // of the VM
	Inherited bool        `json:"-"` // the VM has just replaced another, and VMs is not stored yet
}

// Reached is what the leader has found and done in a period.
type Reached struct {
	Sum     SumKey `json:"sum"`
	Bytes   uint64 `json:"bytes"`              // the sum is at least this, also while nodes are silent
	Kind    string `json:"kind"`               // of the note
	Then    string `json:"then,omitempty"`     // what was done about it; see consequence in package quota
	Refused string `json:"refused,omitempty"`  // why that block could not be made
	NoteDue bool   `json:"note_due,omitempty"` // there was no room for the note
}

// SumKey is the period, owner and directions of a sum. With the same key, a sum only grows.
type SumKey struct {
	Start  int64  `json:"start"` // of the period, in Unix milliseconds
	Owner  string `json:"owner,omitempty"`
	Counts string `json:"counts"`
}

// AccountID returns the id of an account's quota. Names of accounts can have characters that ids can't.
func AccountID(account string) string {
	hash := sha256.Sum256([]byte(account))
	return OfAccount + hex.EncodeToString(hash[:12])
}

// Load returns the quota with an id.
func Load(view *fsm.View, id string) (*Quota, bool) {
	o, known := KindQuota.Object(view, id)
	if !known {
		return nil, false
	}
	q, ok := KindQuota.Decode(o)
	q.Identify(view, o.ID, o)
	return &q, ok
}

// Identify sets the fields that are not stored.
func (q *Quota) Identify(view *fsm.View, id string, stored *fsm.Object) {
	q.ID, q.Stored, q.Owner = id, stored, q.Account
	if vm, ofVM := strings.CutPrefix(id, objects.OfVM); ofVM {
		if q.VM = vm; !slices.Contains(q.VMs, vm) {
			q.VMs, q.Inherited = append(q.VMs, vm), true
		}
		if known, there := view.VM(vm); there {
			q.Owner, q.Name = known.Owner, known.Name
		}
	}
}

// LoadAll returns all quotas, by their ids.
func LoadAll(view *fsm.View) (all []*Quota) {
	for o, q := range KindQuota.All(view) {
		q.Identify(view, o.ID, o)
		all = append(all, &q)
	}
	return all
}

// QuotasOf returns the quotas that a VM's traffic counts for: its own, and that of its account.
func QuotasOf(view *fsm.View, vm, owner string) (all []*Quota) {
	for _, id := range []string{objects.OfVM + vm, AccountID(owner)} {
		if q, known := Load(view, id); known {
			all = append(all, q)
		}
	}
	return all
}

// Put returns the op that stores the quota, unless it has changed since it was read.
func (q *Quota) Put() fsm.PutObject { return KindQuota.Put(q.ID, *q, q.Stored) }

// Reset begins a new period at a time.
func (q *Quota) Reset(at time.Time) {
	q.Resets = append(slices.Clone(q.Resets), at)
	slices.SortFunc(q.Resets, time.Time.Compare) // the clocks of nodes differ
	q.Resets = Last(q.Resets, MaxResets)
}

// Revision returns the revision of the stored quota, or 0 if it is not set yet.
func (q *Quota) Revision() uint64 { return cmp.Or(q.Stored, &fsm.Object{}).Revision }

// Target returns the target of the quota's block.
func (q *Quota) Target() fsm.Target { return fsm.Target{VM: q.VM, Account: q.Account} }

// zones has the time zones that were read, by name.
var zones sync.Map //nolint:gochecknoglobals // reading a zone takes a file, and they never change

// Location returns the quota's zone. One that only a newer build knows is taken as UTC.
func (t *QuotaTerms) Location() *time.Location {
	if known, ok := zones.Load(t.Zone); ok {
		zone, _ := known.(*time.Location)
		return zone
	}
	zone, err := time.LoadLocation(t.Zone)
	if err != nil {
		zone = time.UTC
	}
	zones.Store(t.Zone, zone)
	return zone
}

// Midnight returns the beginning of a day. Where the clocks skip midnight, that is the first moment of the day.
func Midnight(year int, month time.Month, day int, zone *time.Location) time.Time {
	t := time.Date(year, month, day, 0, 0, 0, 0, zone)
	if t.Hour() > 12 { // the day before
		_, t = t.ZoneBounds()
	}
	return t
}

// KeyAt returns the key of the sum that counts at a time.
func (q *Quota) KeyAt(t time.Time) SumKey {
	return SumKey{q.PeriodAt(t).Start.UnixMilli(), q.Owner, q.Counts}
}

// Allowed returns how much the present owner may use in a period.
func (q *Quota) Allowed(p bill.Period) uint64 { return q.Bytes + q.added(p, q.Owner) }

// added returns how much was bought in a period, by an owner or while the VM had none.
func (q *Quota) added(p bill.Period, owner string) (sum uint64) {
	for _, a := range q.Additions {
		if p.Has(a.At) && (a.Owner == owner || a.Owner == "") {
			sum += a.Bytes
		}
	}
	return sum
}

// Counted returns how much of some traffic counts.
func (t *QuotaTerms) Counted(of bill.Traffic) uint64 {
	switch t.Counts {
	case CountOut:
		return of.Out
	case countIn:
		return of.In
	case CountLarger:
		return max(of.In, of.Out)
	}
	return of.In + of.Out
}

// AtLeast raises a sum to the value that the leader has recorded for it.
func (q *Quota) AtLeast(key SumKey, used uint64) uint64 {
	if q.Reached.Sum == key {
		return max(used, q.Reached.Bytes)
	}
	return used
}

// ThenText describes what happens when the quota is used up.
func (t *QuotaTerms) ThenText() string {
	if t.Then == ThenLimit {
		return "limit " + wire.Rate{BitsPerSecond: t.Rate}.String()
	}
	return t.Then
}

// AnyQuota reports whether the fleet has a quota.
func AnyQuota(view *fsm.View) bool { return reconcile.HasObjects(fsm.ObjectQuota)(view) }
