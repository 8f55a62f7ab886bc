package usage

import (
	"time"

	"github.com/palisade/palisade/fsm"
)

// Row is the public traffic that one node has counted for a VM and its owner, from a time until the next day or period of a quota began.
type Row struct {
	VM      string
	Owner   string
	From    time.Time
	In, Out uint64 // bytes so far
}

// AskLedger asks a node for the rows of its own ledger that begin at a time or later. No two have the same VM, owner and time.
const AskLedger fsm.Question[time.Time, []Row] = "ledger_rows"

// Quarter is the step of AskQuarters. Midnight is the beginning of one in every time zone.
const Quarter = 15 * time.Minute

// Bytes is traffic to and from VMs.
type Bytes struct{ In, Out uint64 }

// AskQuarters asks a node for the public traffic of all its VMs in each quarter of an hour from a time until now, the oldest first.
const AskQuarters fsm.Question[time.Time, []Bytes] = "ledger_quarters"
