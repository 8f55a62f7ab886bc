package record

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestSlowBlocksThatTheStateHasForgottenAreCounted lets more blocks end than the state keeps while the database is away.
func TestSlowBlocksThatTheStateHasForgottenAreCounted(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	if err := errors.Join(migrate(t.Context(), s.root), claim(t.Context(), s.root, "fleet")); err != nil {
		t.Fatal(err)
	}
	f := apitest.New(t)
	add := fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.1/32")}}
	f.Apply(add)
	rows := new(finder).since(f.View(), 0)
	if err := write(t.Context(), s.root, &rows, 0, f.View().Index()); err != nil {
		t.Fatal(err)
	}
	f.Apply(fsm.LiftBlock{ID: "b1"})
	const more = fsm.RetainedLifted + 3
	for first := uint64(2); first < 2+more; {
		var batch fsm.Batch
		for n := first; n < 2+more && len(batch.Ops) < fsm.MaxBatchOps; n++ {
			batch.Ops = append(batch.Ops, add, fsm.LiftBlock{ID: fsm.FormatBlockID(n)})
			first = n + 1
		}
		f.Apply(batch)
	}
	if lost, err := closeForgotten(t.Context(), s.root, f.View()); lost != 4 || err != nil { // b1 and the next three
		t.Errorf("%d blocks were lost, want 4: %v", lost, err)
	}
	if got := s.query("SELECT id, state FROM blocks"); got != "b1|unknown" {
		t.Errorf("the database has %s", got)
	}
}
