package record

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// setLedger sets the rows with which a node answers usage.AskLedger.
func setLedger(f *apitest.Fleet, node string, rows ...usage.Row) {
	topic, answer := usage.AskLedger.By(func(_ context.Context, since time.Time) *[]usage.Row {
		var out []usage.Row
		for _, row := range rows {
			if !row.From.Before(since) {
				out = append(out, row)
			}
		}
		return &out
	})
	f.Set(func() { f.Peers[node].Answers = map[string]fsm.Answerer{topic: answer} })
}

func TestSlowBillsCountEachLedgerOnce(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	for n := range 3 { // the schema before the table was added
		if err := apply(t.Context(), s.root, n+1); err != nil {
			t.Fatal(err)
		}
	}
	f := apitest.New(t, "n2")
	f.Form()
	f.Apply(fsm.PutObject{Kind: shared.ThresholdSets.Name(), ID: "fleet", Data: `{"traffic_day":1}`})
	a := run(t, f, s.config(), "n1", t.TempDir(), false)
	wait.Until(t, "the unreadable ledger is a problem", func() bool { return strings.Contains(a.problem("record_held"), "public-traffic") })

	seller := usage.Row{VM: "vm1", Owner: "seller", From: minute, In: 1e9, Out: 5e9}
	buyer := usage.Row{VM: "vm1", Owner: nasty, From: minute, Out: 2e9}
	setLedger(f, "n1", seller, buyer)
	setLedger(f, "n2", buyer)
	run(t, f, s.config(), "n2", t.TempDir(), false)
	bill := example(t, "Public traffic of each customer")
	s.has("seller|1|5\n"+nasty+"|0|4", bill)
	wait.Until(t, "the problem is over", func() bool { return a.problem("record_held") == "" })

	a.stop()
	s.stop()
	seller.Out += 1e9
	setLedger(f, "n1", seller, buyer)
	run(t, f, s.config(), "n1", t.TempDir(), false)
	s.start()
	s.has("seller|1|6\n"+nasty+"|0|4", bill)
}

func TestSlowOnlyChangedSumsAreWritten(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	if err := migrate(t.Context(), s.root); err != nil {
		t.Fatal(err)
	}
	f := apitest.New(t)
	r := newRecorder(s.config(), feature.Node{ID: "n1", DataDir: t.TempDir(), Ask: f.Ask})
	var written rowSet
	check := func(want string, ledger ...usage.Row) {
		t.Helper()
		setLedger(f, "n1", ledger...)
		rows, err := r.readLedger(t.Context())
		if err == nil {
			written, err = r.writeChanged(t.Context(), s.root, rows, written)
		}
		if got := s.query("SELECT TIME(began), bytes_in, bytes_out FROM public_traffic ORDER BY began"); err != nil || got != want {
			t.Fatalf("got %q, %v, want %q", got, err, want)
		}
	}
	first := usage.Row{VM: "vm1", From: minute.AddDate(-1, 0, 0).In(time.FixedZone("IST", 19800)), In: 1, Out: 2}
	second := usage.Row{VM: "vm1", From: first.From.Add(time.Millisecond), In: 3, Out: 4}
	check("12:00:00.000|1|2\n12:00:00.001|3|4", first, second)
	s.query("DELETE FROM public_traffic") // to see which rows are written next
	first.In = 10
	check("12:00:00.000|10|2", first, second)
	first.In, first.Out = 5, 1 // a file of the ledger was lost
	check("12:00:00.000|10|2", first, second)
}

// After a downgrade, an agent finds a migration that it does not know.
func TestSlowANewerSchemaIsAccepted(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	if err := migrate(t.Context(), s.root); err != nil {
		t.Fatal(err)
	}
	s.query("INSERT INTO schema_version VALUES (?, UTC_TIMESTAMP())", newest+1)
	f := apitest.New(t)
	f.Form()
	run(t, f, s.config(), "n1", t.TempDir(), false).traffic(minute, 1)
	s.has("1", "SELECT COUNT(*) FROM traffic")
}
