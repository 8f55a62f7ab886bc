package metering

import (
	"slices"

	"github.com/palisade/palisade/feature/quota/internal/ledger"
)

// complete reports whether the kernel has all counters of a NIC. The counter of unrequested packets may be missing: a node that has
// skipped releases can still have tables without it in its kernel.
func complete(counters map[ledger.Class]uint64) bool {
	return !slices.ContainsFunc(ledger.Classes(), func(c ledger.Class) bool {
		_, found := counters[c]
		return !found && c != ledger.Unrequested
	})
}
