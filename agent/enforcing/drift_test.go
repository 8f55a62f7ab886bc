//test:race one loop follows the state while others wait for receipts

package enforcing

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
)

// TestDriftIsUndone: the enforcer undoes changes by other programs. If that fails, it tries again, and reports meanwhile that the kernel
// differs from the state.
func TestDriftIsUndone(t *testing.T) {
	b := newBench(t, 0)
	b.enforcer.interval = 5 * time.Millisecond
	close(b.caughtUp)
	b.run()
	d := b.enforcer.drift
	set := func(drift nft.Difference, healing error) {
		b.kernel.Mu.Lock()
		defer b.kernel.Mu.Unlock()
		b.kernel.Drift, b.kernel.Healing = drift, healing
	}
	set(nft.Difference{Problems: []string{"table inet is missing", "b", "c", "d"}, Missing: make([]enforce.Element, 3)},
		errors.New("no memory"))
	b.eventually("it is told that healing fails", func() bool { return strings.Contains(d.Pending(), "no memory") })
	if s := d.Pending(); !strings.Contains(s, "table inet is missing, b, c, and 1 more, 3 elements missing") {
		t.Errorf("it says %q", s)
	}
	set(nft.Difference{Missing: make([]enforce.Element, 3)}, nil)
	b.eventually("it is undone", func() bool { return d.Pending() == "" })
	if s := d.Recent(); !strings.Contains(s, "once") || !strings.Contains(s, "it was undone") {
		t.Errorf("it says %q", s)
	}
	set(nft.Difference{Missing: make([]enforce.Element, 1)}, nil)
	b.eventually("it is found again", func() bool { return strings.Contains(d.Recent(), "2 times") && d.Pending() == "" })
}

func TestOnlyEmptyTablesAreCheckedLessOften(t *testing.T) {
	b := newBench(t, 0)
	b.apply(fsm.DeclareVM{ID: "web"})
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if !b.enforcer.empty.Load() {
		t.Error("tables without a block do not count as empty")
	}
	b.block("198.51.100.1/32")
	b.waitEnforced(b.index)
	if pause := b.enforcer.untilLook(); b.enforcer.empty.Load() || pause > lookInterval {
		t.Errorf("tables with a block count as empty; the next check is in %v", pause)
	}
}
