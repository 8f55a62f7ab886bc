package record

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestSlowASoldVMIsBilledToWhoeverHadIt upgrades a database of the first version, sells a VM, and gives its id to another VM.
func TestSlowASoldVMIsBilledToWhoeverHadIt(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	first, err := schema.ReadFile("schema/1.sql")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range append(strings.Split(strings.TrimSuffix(strings.TrimSpace(string(first)), ";"), ";\n"),
		"CREATE TABLE schema_version (version INT NOT NULL PRIMARY KEY, applied_at DATETIME NOT NULL)",
		"INSERT INTO schema_version VALUES (1, UTC_TIMESTAMP())") {
		if _, err := s.root.ExecContext(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	f := apitest.New(t)
	f.Form()
	f.RunVM("vm1", "web", "n1", "192.0.2.1")
	f.Apply(fsm.DeclareVM{ID: "vm1", Owner: "third"})
	block := f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Reason: "abuse"}).Block
	at := func(minutes, seconds int) time.Time {
		return minute.Add(time.Duration(minutes)*time.Minute + time.Duration(seconds)*time.Second)
	}
	change := func(index uint64, at time.Time, owner string) tenancy.Change {
		return tenancy.Change{VM: "vm1", Index: index, At: at, Name: "web", Owner: owner, Gone: owner == ""}
	}
	f.Apply(fsmtest.PutObject(tenancy.Object, "1", []tenancy.Change{change(1, at(0, 30), "seller")}, 0))
	a := run(t, f, s.config(), "n1", t.TempDir(), true)
	s.has("seller|NULL", "SELECT owner, ended FROM owners")
	f.Apply(fsmtest.PutObject(tenancy.Object, "2", []tenancy.Change{
		change(2, at(2, 30), "buyer"), change(3, at(4, 10), ""), change(4, at(5, 20), "third"),
	}, 0))
	for i := range 7 {
		a.Samples(&feature.Samples{
			Kind: "traffic", Begin: at(i, 0), Length: time.Minute, Figures: figures("traffic")[:4],
			Rows: []feature.Sample{{ID: "vm1", Values: []float64{0, 1, 0, 0}}},
		})
	}
	// A minute of traffic counts for the owner at its beginning. The first minute began before anybody is known to have owned the VM, and
	// counts for the first owner.
	s.has("buyer|2\nseller|3\nthird|2", "SELECT owner, SUM(bytes_out) FROM owner_traffic GROUP BY owner ORDER BY owner")

	mail := incident.Incident{VM: "vm1", Node: "n1", Kind: "mail", Began: at(1, 0)} // older builds write incidents without a name and an owner
	f.Apply(fsmtest.PutObject(incident.Object, "i1", mail, 0))
	mail.Name, mail.Owner, mail.Began = "web", "buyer", at(3, 0)
	f.Apply(fsmtest.PutObject(incident.Object, "i2", mail, 0))
	s.has("i1|seller\ni2|buyer", "SELECT id, owner FROM incidents ORDER BY id")
	s.has(block.ID+"|third", "SELECT block, owner FROM owner_blocks")

	docs, err := os.ReadFile("../../docs/guides/database.md")
	if err != nil {
		t.Fatal(err)
	}
	_, bill, _ := strings.Cut(string(docs), "Traffic of each customer in a month")
	_, bill, _ = strings.Cut(bill, "```sql\n")
	bill, _, _ = strings.Cut(bill, "```")
	if got := s.query(bill); strings.Count(got, "\n") != 2 || !strings.Contains(got, "buyer|") {
		t.Errorf("the query of the docs bills\n%s", got)
	}
}
