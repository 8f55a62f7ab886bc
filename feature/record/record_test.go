//test:race several writers share a database
//test:race-slow the slow tests are about that, too

package record

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// agent runs the feature as the agent of a node does.
type agent struct {
	feature.Parts
	t    testing.TB
	id   string
	stop func()
}

// run starts the feature on a node of a fleet. lead says that the node leads.
func run(t testing.TB, f *apitest.Fleet, cfg *Config, id, dir string, lead bool) *agent {
	t.Helper()
	of := New()
	*of.Config.(*Config) = *cfg
	a := &agent{t: t, id: id, Parts: of.New(feature.Node{
		ID: id, DataDir: dir, Log: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry(), View: f.View, Watch: f.Watch, Ask: f.Ask,
	})}
	ctx, cancel := context.WithCancel(context.Background())
	var loops sync.WaitGroup
	start := func(all []feature.Loop) {
		for _, l := range all {
			loops.Go(func() {
				if err := l.Run(ctx); err != nil {
					t.Errorf("loop %s: %v", l.Name, err)
				}
			})
		}
	}
	start(a.Loops)
	if lead {
		start(a.Leading)
	}
	a.stop = sync.OnceFunc(func() { cancel(); loops.Wait() })
	t.Cleanup(a.stop)
	return a
}

// traffic publishes a minute of traffic of a number of VMs.
func (a *agent) traffic(begin time.Time, vms int) { a.Samples(traffic(begin, vms)) }

func traffic(begin time.Time, vms int) *feature.Samples {
	s := &feature.Samples{Kind: "traffic", Begin: begin, Length: time.Minute, Figures: figures("traffic")}
	for i := range vms {
		s.Rows = append(s.Rows, feature.Sample{ID: fmt.Sprintf("vm%d", i), Values: []float64{1 << 40, 2, 3, 4, 5, 6, 7}})
	}
	return s
}

func (a *agent) state() State {
	a.t.Helper()
	body, err := a.Answers[string(askState)](a.t.Context(), []byte("{}"))
	if err != nil {
		a.t.Fatal(err)
	}
	var out State
	if err := json.Unmarshal(body, &out); err != nil {
		a.t.Fatal(err)
	}
	return out
}

func (a *agent) problem(code string) string {
	for _, p := range a.Problems {
		if p.Code == code {
			return p.Look(time.Now())
		}
	}
	a.t.Errorf("there is no problem %s", code)
	return ""
}

var minute = time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)

// nasty has quotes, SQL and HTML, which must be recorded as they are.
const nasty = `Bob's "café" 🦀\'; DROP TABLE vms; -- <b>&amp;`

func TestSlowBlocksAndIncidentsAreRecorded(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	f := apitest.New(t)
	f.Form()
	f.RunVM("vm1", nasty, "n1", "192.0.2.1")
	f.Apply(fsm.DeclareVM{ID: "vm1", Name: nasty, Owner: "acct-1"})
	leader := run(t, f, s.config(), "n1", t.TempDir(), true)
	block := f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Reason: "abuse", Note: nasty}).Block
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-1"}, Reason: "unpaid"})
	s.has(nasty+"|acct-1|abuse|"+nasty+"|active|NULL\n"+nasty+"|acct-1|unpaid|NULL|active|NULL",
		"SELECT name, owner, reason, note, state, ended FROM vm_blocks ORDER BY reason")

	put := func(kind string, ceiling float64, ended *time.Time) {
		data, err := json.Marshal(incident.Incident{VM: "vm1", Node: "n1", Kind: kind, Began: minute, Ended: ended, Peak: 250, Ceiling: ceiling})
		if err != nil {
			t.Fatal(err)
		}
		f.Apply(fsm.PutObject{Kind: incident.Object, ID: "i1", Data: string(data)})
	}
	put("scan", 200, nil)
	s.has("vm1|acct-1|scan|2026-12-21 12:00:00|NULL|250", "SELECT vm, owner, kind, CAST(began AS CHAR(19)), ended, peak FROM incidents")

	// Another node leads now, and a write of the old leader comes late.
	late := new(finder).since(f.View(), 0)
	leader.stop()
	f.Apply(fsm.LiftBlock{ID: block.ID})
	put("syn_flood_out", 2000, new(minute.Add(time.Hour))) // the scan was the beginning of a flood, for which the ceiling is higher
	run(t, f, s.config(), "n2", t.TempDir(), true)
	const now = "SELECT (SELECT state FROM blocks WHERE id = ?), (SELECT COUNT(ended) FROM incidents), (SELECT COUNT(*) FROM blocks), (SELECT COUNT(*) FROM vms)"
	s.has("lifted|1|2|1", now, block.ID)
	if err := write(t.Context(), s.root, &late, 0, 1); err != nil {
		t.Fatal(err)
	}
	s.has("lifted|1|2|1", now, block.ID)
	s.has("syn_flood_out|2000", "SELECT kind, ceiling FROM incidents")

	// The database is restored from an old dump while the agents run.
	for _, set := range []string{"DELETE FROM blocks", "DELETE FROM vms", "UPDATE fleet SET version = 0"} {
		if _, err := s.root.ExecContext(t.Context(), set); err != nil {
			t.Fatal(err)
		}
	}
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Reason: "abuse"})
	s.has("lifted|1|3|1", now, block.ID)
}

func TestSlowNothingIsLostOrDoubledWhileTheDatabaseIsAway(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	f := apitest.New(t, "n2")
	f.Form()
	dir := t.TempDir()
	a := run(t, f, s.config(), "n1", dir, true)
	other := run(t, f, s.config(), "n2", t.TempDir(), false)
	const vms = batchRows + 10
	const sum = "SELECT COUNT(*), COUNT(DISTINCT vm), COUNT(DISTINCT began), SUM(bytes_in) DIV (1 << 40) FROM traffic WHERE node = ?"
	const sums = "SELECT vm, node, SUM(bytes_in), SUM(mail_out) FROM traffic GROUP BY vm, node ORDER BY vm, node"
	a.traffic(minute, vms)
	s.has(fmt.Sprintf("%d|%[1]d|1|%[1]d", vms), sum, "n1")
	wait.Succeeds(t, "the agent knows that all is written", func() error {
		if got := a.state(); got.Waiting != 0 {
			return fmt.Errorf("%+v", got)
		}
		return nil
	})

	s.stop()
	for i := range 5 {
		a.traffic(minute.Add(time.Duration(i)*time.Minute), vms) // the first minute is in the database already
	}
	other.traffic(minute, 1)
	wait.Succeeds(t, "the samples are on the disk", func() error {
		if got := a.state(); got.Waiting != 5*vms || got.Error == "" || got.Lag <= 0 || a.problem("record_held") == "" {
			return fmt.Errorf("%+v, problem %q", got, a.problem("record_held"))
		}
		return nil
	})
	a.stop()
	a = run(t, f, s.config(), "n1", dir, true) // the agent restarts meanwhile
	f.RunVM("vm1", "web", "n1", "192.0.2.1")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
	s.start()
	s.has(fmt.Sprintf("%d|%d|5|%[1]d", 5*vms, vms), sum, "n1")
	s.has("1|1|1|1", sum, "n2")
	s.has(s.query(sums), strings.ReplaceAll(sums, "traffic", "traffic_hours"))
	s.has("active", "SELECT state FROM blocks")
	wait.Succeeds(t, "nothing waits", func() error {
		if got := a.state(); got.Waiting != 0 || got.Error != "" || got.Lost != 0 || got.Written != 5*vms || a.problem("record_held")+
			a.problem("record_lost") != "" {
			return fmt.Errorf("%+v", got)
		}
		return nil
	})
}

// TestSlowLongNotesAreRecorded records more text than the server takes in one statement. JSON may write each of its characters with six
// bytes.
func TestSlowLongNotesAreRecorded(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir(), "--max-allowed-packet=4M")
	f := apitest.New(t)
	f.Form()
	var all []fsm.Op
	for i := range 1200 {
		target := fsm.Target{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{192, 0, 2 + byte(i>>8), byte(i)}), 32)}
		all = append(all, fsm.AddBlock{Target: target, Note: strings.Repeat("<", fsm.MaxNoteBytes)})
	}
	for some := range slices.Chunk(all, 600) { // a command has up to 4 MiB
		f.Apply(fsm.Batch{Ops: some})
	}
	run(t, f, s.config(), "n1", t.TempDir(), true)
	s.has(fmt.Sprintf("%d|%d", len(all), fsm.MaxNoteBytes), "SELECT COUNT(*), MIN(LENGTH(note)) FROM blocks")
}

func TestSamplesBeyondTheSpoolAreCounted(t *testing.T) {
	f := apitest.New(t)
	f.Form()
	cfg := defaults()
	cfg.Address, cfg.SpoolMaxBytes = filepath.Join(t.TempDir(), "nobody.sock"), 1000
	a := run(t, f, cfg, "n1", t.TempDir(), false)
	for i := range 4 {
		a.traffic(minute.Add(time.Duration(i)*time.Minute), 10) // 400 bytes
	}
	wait.Succeeds(t, "two minutes are kept", func() error {
		if got := a.state(); got.Waiting != 20 || got.Lost != 20 || !strings.Contains(a.problem("record_lost"), "20 rows of samples were lost") {
			return fmt.Errorf("%+v, problem %q", got, a.problem("record_lost"))
		}
		return nil
	})
}

func TestSlowNodesThatStartTogetherMakeOneSchema(t *testing.T) {
	t.Parallel()
	queries := filepath.Join(t.TempDir(), "queries")
	s := newServer(t, t.TempDir(), "--general-log", "--general-log-file="+queries)
	cfg := s.config()
	var nodes sync.WaitGroup
	for range 8 {
		nodes.Go(func() {
			db, err := open(cfg)
			if err == nil {
				err = errors.Join(migrate(t.Context(), db), claim(t.Context(), db, "f1"), db.Close())
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	nodes.Wait()
	if got := s.query("SELECT (SELECT GROUP_CONCAT(version) FROM schema_version), (SELECT GROUP_CONCAT(id) FROM fleet)"); got != "1,2,3,4|f1" {
		t.Errorf("versions and fleets: %s", got)
	}
	if log, err := os.ReadFile(queries); err != nil || !strings.Contains(string(log), "schema_version") ||
		strings.Contains(string(log), "GET_LOCK") {
		t.Errorf("nodes use GET_LOCK, which Percona's cluster refuses, or the log of queries is missing: %v", err)
	}
	db, err := open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if err := claim(t.Context(), db, "f2"); err == nil || !strings.Contains(err.Error(), "the fleet f1") {
		t.Errorf("another fleet got the database: %v", err)
	}
	// The rights to change the schema are not needed any more.
	s.query("REVOKE CREATE, CREATE VIEW ON palisade.* FROM palisade@'%'")
	if err := migrate(t.Context(), db); err != nil {
		t.Error(err)
	}
}

func TestSlowTheExamplesOfTheDocsRun(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	f := apitest.New(t)
	f.Form()
	f.RunVM("vm101", "web", "n1", "192.0.2.1")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm101"}})
	a := run(t, f, s.config(), "n1", t.TempDir(), true)
	for i := range 100 { // five-minute averages of 1 to 20 Mbit/s
		a.Samples(&feature.Samples{
			Kind: "traffic", Begin: minute.Add(time.Duration(i) * time.Minute), Length: time.Minute, Figures: figures("traffic")[:4],
			Rows: []feature.Sample{{ID: "vm101", Values: []float64{float64(i/5+1) * 1e6 / 8 * 60, 0, 0, 0}}},
		})
	}
	s.has("vm101|100", "SELECT vm, COUNT(*) FROM traffic GROUP BY vm")
	docs, err := os.ReadFile("../../docs/guides/database.md")
	if err != nil {
		t.Fatal(err)
	}
	_, examples, _ := strings.Cut(string(docs), "\n## Examples\n")
	parts := strings.Split(examples, "```")
	if len(parts) < 9 {
		t.Fatalf("the docs have %d examples", len(parts)/2)
	}
	s.root.SetMaxOpenConns(1)                              // so that all queries are in the session with this mode
	s.query("SET SESSION sql_mode = 'ONLY_FULL_GROUP_BY'") // as MySQL has it by default
	for i := 1; i < len(parts); i += 2 {
		got := s.query(strings.TrimPrefix(parts[i], "sql\n"))
		if strings.Contains(parts[i], "PERCENT_RANK") && got != "19" {
			t.Errorf("the 95th percentile of 1 to 20 is %s", got)
		}
	}
}

// TestSlowTheUserForReportsReadsNoNotes creates the user for reports as docs/guides/database.md says, and reads every table that this
// user may read.
func TestSlowTheUserForReportsReadsNoNotes(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	f := apitest.New(t)
	f.Form()
	f.RunVM("vm101", "web", "n1", "192.0.2.1")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm101"}, Reason: "abuse", Note: "canary"})
	run(t, f, s.config(), "n1", t.TempDir(), true)
	s.has("canary", "SELECT note FROM blocks")
	s.query("REPLACE INTO owners VALUES ('vm101', '2026-01-01', NULL, 'web', NULL, '', '1000-01-01', 1)") // as feature/owners would
	script := example(t, "For reports, make a user")
	for statement := range strings.SplitSeq(strings.ReplaceAll(script, "'another long password'", "''"), ";\n") {
		if strings.TrimSpace(statement) != "" {
			s.query(statement)
		}
	}
	tables := strings.Split(s.query("SELECT table_name FROM information_schema.tables WHERE table_schema = 'palisade'"), "\n")
	cfg := s.config()
	cfg.User, cfg.PasswordFile = "report", ""
	reader, err := open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reader.Close() }()
	admin := s.root
	s.root = reader
	defer func() { s.root = admin }()
	if got := s.query("SELECT vm, reason FROM report_blocks"); got != "vm101|abuse" {
		t.Errorf("the blocks are %q", got)
	}
	readable := 0
	for _, table := range tables {
		text, err := s.try("SELECT * FROM " + table)
		if err == nil {
			readable++
		}
		if strings.Contains(text, "canary") {
			t.Errorf("%s has the note: %s", table, text)
		}
	}
	if readable < 8 {
		t.Errorf("of %q, only %d can be read", tables, readable)
	}
}
