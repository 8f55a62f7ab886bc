package nft

import (
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestNoBlockWaitsForAReading: blocks come and go while a check reads the tables, and the check does not take them for tampering.
func TestNoBlockWaitsForAReading(t *testing.T) {
	for name, rest := range map[string]time.Time{"with elements": {}, "rules only": time.Now().Add(time.Hour)} {
		t.Run(name, func(t *testing.T) {
			ns := newNetNS(t)
			k := adopted(t, ns)
			all := addresses(3)
			apply(t, k, 1, all[:2], nil)
			check(t, k, true)
			ns.Run("nft", "add table inet palisade { flags dormant; }")
			var changing sync.WaitGroup
			defer changing.Wait()
			done := make(chan error, 1)
			// A reading asks this when it meets a dormant table.
			k.checker.wire.Dormant = sync.OnceValue(func() bool {
				changing.Go(func() { done <- k.Apply(t.Context(), enforce.Delta{Index: 2, Add: all[2:], Remove: all[:1]}) })
				wait.Until(t, "the block is in force", func() bool { return len(done) > 0 })
				return true
			})
			k.rest = rest
			check(t, k, true) // a second reading, on the connection of changes, would find the table dormant
			wait.Until(t, "the check has read the table", func() bool { return len(done) > 0 })
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
}
