package state

import (
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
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
