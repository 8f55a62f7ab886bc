package state

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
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

// LedgersOfApp iterates over the ledgers of a month that have an entry for an app.
func LedgersOfApp(v *fsm.View, month, app string) iter.Seq[*fsm.Object] {
	return ledgersByApp.Objects(v, month+"."+app)
}

// LedgersOfAccount iterates over the ledgers of a month that have an entry for an account.
func LedgersOfAccount(v *fsm.View, month, account string) iter.Seq[*fsm.Object] {
	return ledgersByAccount.Objects(v, month+"."+account)
}
