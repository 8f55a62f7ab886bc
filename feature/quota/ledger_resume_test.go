package quota

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
)

// The counters were reset on the day of the damaged page, so they can't replace it.
func TestADamagedNewestPageCountsOnceItIsRepaired(t *testing.T) {
	for _, repairAfter := range []time.Duration{ledger.ReplicaWait / 2, 2 * ledger.ReplicaWait} {
		b := newBed(t)
		b.Blocked.Echoes(t, 80)
		b.change("vm:web", func(q *state.Quota) {
			q.QuotaTerms = state.QuotaTerms{Bytes: 1e12, Counts: state.CountBoth, Then: state.ThenBill}
		})
		b.run("web", "n1", "ann", bridged())
		b.pass(day)
		var own bill.Traffic
		visit := func() {
			own = own.Plus(b.during(b.Blocked, func() { b.visit(b.Outside, b.Blocked.V4) }))
			b.pass(time.Minute)
		}
		visit()
		b.Host.NS.Run("nft", "flush", "ruleset")
		b.start("n1")
		visit()
		pages, _ := filepath.Glob(filepath.Join(b.nodes["n1"].dir, "public-traffic", "*.json"))
		newest := pages[len(pages)-1]
		intact, err := os.ReadFile(newest)
		if err = errors.Join(err, os.Truncate(newest, 100)); err != nil {
			t.Fatal(err)
		}
		b.start("n1")
		b.pass(repairAfter)
		if err := os.WriteFile(newest, intact, 0o600); err != nil {
			t.Fatal(err)
		}
		b.pass(time.Minute)
		visit()
		got := b.periods("vm:web")[0]
		agrees(t, "with a repair after "+repairAfter.String(), got, own)
		if marked := strings.Contains(strings.Join(got.Incomplete, " "), "damaged"); marked != (repairAfter > ledger.ReplicaWait) {
			t.Errorf("with a repair after %v, it is incomplete because %q", repairAfter, got.Incomplete)
		}
	}
}
