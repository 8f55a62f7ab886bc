package state

import (
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// MaxLedgers is enough for 1,000 hosts in the months that are kept. If there are more ledgers, those of the oldest month are deleted
// earlier.
const MaxLedgers = 15_000

// Ledger has what apps have used on one host in one month. It stays when the apps or the host are removed. Its id is "2026-12.HOST.N": a
// host that has run more than maxEntries apps in a month has several.
type Ledger struct {
	Name    string    `json:"name,omitempty"` // of the host
	Owner   string    `json:"owner,omitempty"`
	Until   time.Time `json:"until,omitzero"` // usage before this time is counted; only in the first ledger of a host
	Entries []Entry   `json:"entries"`
}

// Entry is an app of an account on a host.
type Entry struct {
	App     string `json:"app"`
	Account string `json:"account,omitempty"`
	hostapi.Usage
}

// ledgerKeys returns the keys for an index of ledgers by their month and a field of their entries.
func ledgerKeys(field func(Entry) string) func(id string, l *Ledger) []string {
	return func(id string, l *Ledger) (keys []string) {
		month, _, _ := strings.Cut(id, ".")
		for _, e := range l.Entries {
			keys = append(keys, month+"."+field(e))
		}
		slices.Sort(keys)
		return slices.Compact(keys)
	}
}

// ledgerIndex indexes only the current month. The other twelve are seldom read, and would take most of the memory.
type ledgerIndex struct {
	all *objects.Index // never built; the index of each month is derived from it

	mu      sync.Mutex
	month   string
	current *objects.Index
}

func currentMonth(v *fsm.View) string { return v.Time().UTC().Format("2006-01") }

func (x *ledgerIndex) candidates(v *fsm.View, month, name string) iter.Seq[*fsm.Object] {
	if month != currentMonth(v) {
		return Ledgers.Objects(v)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.month != month {
		x.month, x.current = month, x.all.Within(month+".")
	}
	return x.current.Objects(v, month+"."+name)
}

// LedgersOfApp iterates over at least the ledgers of a month that have an entry for an app. The caller filters them.
func LedgersOfApp(v *fsm.View, month, app string) iter.Seq[*fsm.Object] {
	return ledgersByApp.candidates(v, month, app)
}

// LedgersOfAccount is LedgersOfApp for an account.
func LedgersOfAccount(v *fsm.View, month, account string) iter.Seq[*fsm.Object] {
	return ledgersByAccount.candidates(v, month, account)
}

// ReadLedger decodes a ledger, and caches it only if it is of the current month. An unreadable ledger is empty.
func ReadLedger(v *fsm.View, o *fsm.Object) (l Ledger) {
	if strings.HasPrefix(o.ID, currentMonth(v)) {
		l, _ = Ledgers.Decode(o)
	} else {
		l, _ = Ledgers.Parse(o.Data)
	}
	return l
}
