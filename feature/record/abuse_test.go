package record

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
)

// example returns the SQL query that comes after the given sentence in docs/guides/database.md.
func example(t testing.TB, sentence string) string {
	t.Helper()
	docs, err := os.ReadFile("../../docs/guides/database.md")
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(docs), "\n"+sentence)
	_, after, _ = strings.Cut(after, "```sql\n")
	query, _, ended := strings.Cut(after, "```")
	if !found || !ended {
		t.Fatalf("docs/guides/database.md has no query after %q", sentence)
	}
	return query
}

// TestSlowTheRecordSaysWhereAttacksCameFrom asks about a VM that was attacked twice, and attacked others once. The first attack was
// recorded by an older build.
func TestSlowTheRecordSaysWhereAttacksCameFrom(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	f := apitest.New(t)
	f.Form()
	f.RunVM("vm101", "web", "n1", "192.0.2.1")
	put := func(id, kind string, began time.Time, seen *incident.Summary) {
		t.Helper()
		data, err := json.Marshal(struct {
			incident.Incident
			Seen *incident.Summary `json:"seen,omitempty"`
		}{incident.Incident{VM: "vm101", Node: "n1", Kind: kind, Began: began, Ended: new(began.Add(time.Minute))}, seen})
		if err != nil {
			t.Fatal(err)
		}
		f.Apply(fsm.PutObject{Kind: incident.Object, ID: id, Data: string(data)})
	}
	seen := &incident.Summary{
		Sources:      []incident.Share{{Of: "203.0.113.9", Percent: 40, Proven: true}, {Of: "2001:db8::1", Percent: 4}},
		Destinations: []incident.Share{{Of: "192.0.2.1", Percent: 100}},
		FromPorts:    []incident.Share{{Of: "UDP 53", Percent: 97}},
		ToPorts:      []incident.Share{{Of: "UDP 80", Percent: 60}, {Of: "UDP 443", Percent: 39}},
	}
	put("i1", "reflection", minute, seen)
	a := run(t, f, s.config(), "n1", t.TempDir(), true)
	s.has("i1", "SELECT incident FROM evidence")
	a.stop()
	s.query("DELETE FROM evidence")
	run(t, f, s.config(), "n1", t.TempDir(), true)
	put("i2", "udp_flood", minute.Add(time.Hour), nil)
	put("i3", "scan", minute.Add(time.Hour), seen)
	put("i4", "udp_flood", minute.Add(-100*day), seen)
	s.has("4", "SELECT COUNT(*) FROM evidence")
	const want = "2026-12-21T12:00:00Z|2026-12-21T12:01:00Z|reflection|" +
		"203.0.113.9 40 %, 2001:db8::1 4 %|UDP 53 97 %|UDP 80 60 %, UDP 443 39 %\n" +
		"2026-12-21T13:00:00Z|2026-12-21T13:01:00Z|udp_flood|NULL|NULL|NULL"
	if got := s.query(example(t, "From where a VM was attacked")); got != want {
		t.Errorf("the database tells\n%s\nwant\n%s", got, want)
	}
	const proven = "SELECT incident, source FROM attack_shares WHERE proven = 'true' AND direction = 'in' ORDER BY incident"
	if got := s.query(proven); got != "i1|203.0.113.9\ni4|203.0.113.9" {
		t.Errorf("proven are\n%s", got)
	}
}

// TestSlowTopSendersAreReadFromSums: the query for the top senders must read the sums by hour, and not the many rows by minute. The test
// counts the rows that the server reads.
func TestSlowTopSendersAreReadFromSums(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	if err := errors.Join(migrate(t.Context(), s.root), claim(t.Context(), s.root, "fleet")); err != nil {
		t.Fatal(err)
	}
	const vms, hours = 10, 50
	fillHours(t, s, vms, hours)
	s.root.SetMaxOpenConns(1) // the server counts by connection
	s.query("FLUSH STATUS")
	got := strings.Split(s.query(example(t, "Who sent the most")), "\n")
	if len(got) != vms || !strings.HasPrefix(got[0], "vm10|web10|acct10|") {
		t.Errorf("the top senders are\n%s", strings.Join(got, "\n"))
	}
	const reads = "SELECT CAST(SUM(VARIABLE_VALUE) AS INT) FROM information_schema.SESSION_STATUS WHERE VARIABLE_NAME LIKE 'Handler_read%'"
	var read int
	if _, err := fmt.Sscan(s.query(reads), &read); err != nil {
		t.Fatal(err)
	}
	if limit := 6 * vms * hours; read > limit { // each sum, and who owned the VM then
		t.Errorf("the server reads %d rows, want at most %d", read, limit)
	}
}

// fillHours writes traffic of the last hours by minute into the database, as nodes of an older build do, and computes the sums by hour as
// the leader does.
func fillHours(t testing.TB, s *server, vms, hours int) {
	t.Helper()
	const owners = "INSERT INTO owners SELECT CONCAT('vm', seq), '2026-01-01', NULL, CONCAT('web', seq), CONCAT('acct', seq), '', " +
		"'1000-01-01', 1 FROM seq_1_to_1000 WHERE seq <= ?"
	const traffic = "INSERT INTO traffic SELECT CONCAT('vm', v.seq), 60, " +
		"DATE_FORMAT(UTC_TIMESTAMP(), '%Y-%m-%d %H:00:00') - INTERVAL m.seq MINUTE, 'n1', " +
		"1, 1000000 * v.seq, 1, 1, 1, 1, 1 FROM seq_1_to_1000 v, seq_1_to_20000 m WHERE v.seq <= ? AND m.seq <= ?"
	s.query("INSERT INTO vms (id, name, state, version) SELECT CONCAT('vm', seq), '', 'running', 1 FROM seq_1_to_1000 WHERE seq <= ?", vms)
	s.query(owners, vms)
	s.query(traffic, vms, 60*hours)
	if err := thinAll(t.Context(), s.root, defaults().Keep, time.Now()); err != nil {
		t.Fatal(err)
	}
}
