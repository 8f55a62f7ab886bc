package record

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
)

// TestSlowOldTrafficIsJoined writes two days of traffic of two nodes, and lets time pass. No byte may get lost or be counted twice.
func TestSlowOldTrafficIsJoined(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	if err := migrate(t.Context(), s.root); err != nil {
		t.Fatal(err)
	}
	s.query("INSERT INTO vms (id, name, state, version) VALUES ('vm1', '', 'running', 1)")
	text, err := statement("traffic")
	if err != nil {
		t.Fatal(err)
	}
	add := func(node string, from, minutes int) {
		t.Helper()
		for i := range minutes {
			begin := minute.Add(time.Duration(from+i) * time.Minute)
			m := &feature.Samples{Kind: "traffic", Begin: begin, Length: time.Minute, Figures: figures("traffic")[:4],
				Rows: []feature.Sample{{ID: "vm1", Values: []float64{1, 10, 0, 0}}}}
			if _, err := s.root.ExecContext(t.Context(), text, string(encode(node, m, m.Rows))); err != nil {
				t.Fatal(err)
			}
		}
	}
	const days = 2
	add("n1", 0, days*24*60)
	add("n2", 2, 1)
	keep := Keep{Minutes: 1, FiveMinutes: 2, Hours: 3}
	expect := func(after int, want string) {
		t.Helper()
		for range 2 { // a second look finds nothing to do
			if err := thinAll(t.Context(), s.root, keep, minute.Add(time.Duration(after)*day)); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.query("SELECT seconds, node, COUNT(*), SUM(bytes_in), SUM(bytes_out) FROM traffic GROUP BY seconds, node ORDER BY seconds, node"); got != want {
			t.Errorf("after %d days:\n%s\nwant\n%s", after, got, want)
		}
		const sums = "SELECT node, SUM(bytes_in), SUM(bytes_out) FROM %s GROUP BY node ORDER BY node"
		if got, want := s.query(fmt.Sprintf(sums, "traffic_hours")), s.query(fmt.Sprintf(sums, "traffic")); got != want {
			t.Errorf("after %d days, the sums by hour are\n%s\nwant\n%s", after, got, want)
		}
	}
	const minutes = 24 * 60
	expect(2, fmt.Sprintf("60|n1|%d|%[1]d|%d\n300|n1|%d|%[1]d|%[2]d\n300|n2|1|1|10", minutes, 10*minutes, minutes/5))
	add("n2", 3, 1) // a late sample of a node that was away
	expect(3, fmt.Sprintf("300|n1|%d|%d|%d\n3600|n1|24|%[2]d|%[3]d\n3600|n2|1|2|20", minutes/5, minutes, 10*minutes))
	expect(4, fmt.Sprintf("3600|n1|24|%d|%d", minutes, 10*minutes))
	expect(9, "")
}
