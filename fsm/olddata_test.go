package fsm

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// oldLog is a log from testdata/oldlogs.txt, which explains the fields.
type oldLog struct {
	objects, retained int
	filters, bytes    int
	entries           []Entry
	results           []string
	hash              string
}

// readOldLogs returns the logs by their name and format, such as "noLife 11".
func readOldLogs(t *testing.T) map[string]*oldLog {
	t.Helper()
	text, err := os.ReadFile("testdata/oldlogs.txt")
	if err != nil {
		t.Fatal(err)
	}
	logs := map[string]*oldLog{}
	var l *oldLog
	for line := range strings.Lines(string(text)) {
		word, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch word {
		case "", "#":
		case "log":
			l = &oldLog{retained: RetainedLifted}
			logs[value] = l
		case "objects":
			l.objects, err = strconv.Atoi(value)
		case "filters":
			l.filters, err = strconv.Atoi(value)
		case "retained":
			l.retained, err = strconv.Atoi(value)
		case "bytes":
			l.bytes, err = strconv.Atoi(value)
		case "entry":
			e := Entry{Index: uint64(len(l.entries) + 1)}
			e.Data, err = hex.DecodeString(value)
			l.entries = append(l.entries, e)
		case "result":
			l.results = append(l.results, value)
		case "hash":
			l.hash = value
		default:
			t.Fatalf("unknown line %q", line)
		}
		if err != nil {
			t.Fatalf("line %q: %v", line, err)
		}
	}
	return logs
}

// start returns the frozen state on which the log begins.
func (l *oldLog) start() state {
	s, filler := newState(), &Object{Kind: "filler"}
	for i := range uint32(l.objects) {
		table.Put(&s.objects, binary.BigEndian.AppendUint32(groupKey(filler.Kind), i), filler)
	}
	filter := &Block{Target: Target{ToAccount: "filler"}, Terms: Terms{Kind: Drop, From: &Senders{}}}
	for i := range uint32(l.filters) {
		table.Put(&s.active, binary.BigEndian.AppendUint32(targetKey(filter.Target), i), filter)
	}
	s.freeze()
	return s
}

func (l *oldLog) replay(t *testing.T, start state) (results []string, hash string) {
	t.Helper()
	s := NewStore()
	s.limits.over, s.limits.bytes = l.retained, l.bytes
	s.publish(start, 0)
	applied, err := s.ApplyBatch(l.entries)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range applied {
		result := "ok"
		if r.Err != nil {
			result = fmt.Sprintf("%s %s: %s", r.Err.Code, r.Err.Field, r.Err.Detail)
		}
		results = append(results, result)
	}
	return results, s.View().Hash()
}

func endOf(old oldBehaviour) uint32 { return uint32(oldBehaviourEnds()[old]) }

// sources returns the package's files without its tests, by name.
func sources(t *testing.T) map[string]string {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "_test.go") {
			files[name] = string(text)
		}
	}
	return files
}

// oldBehaviourNames returns the names of the constants in the order of their values.
func oldBehaviourNames(t *testing.T) []string {
	t.Helper()
	declaration := regexp.MustCompile(`(\w+) oldBehaviour = iota([\w\s]+)oldBehaviourCount`).FindStringSubmatch(sources(t)["olddata.go"])
	if declaration == nil {
		t.Fatal("olddata.go has no list of old behaviours")
	}
	return strings.Fields(declaration[1] + declaration[2])
}

// TestEachOldBehaviourHasLogsThatNeedIt replays a log in the last format with the behaviour, and one in the first format without it. Both
// must give what they gave when they were pinned, and something else if the behaviour ends one format earlier or later.
func TestEachOldBehaviourHasLogsThatNeedIt(t *testing.T) {
	logs, names := readOldLogs(t), oldBehaviourNames(t)
	if want := 2 * int(oldBehaviourCount); len(logs) != want {
		t.Errorf("there are %d logs, want %d", len(logs), want)
	}
	for old := range oldBehaviourCount {
		end := endOf(old)
		for format, wrongEnd := range map[uint32]uint32{end - 1: end - 1, end: end + 1} {
			name := fmt.Sprint(names[old], " ", format)
			t.Run(name, func(t *testing.T) {
				l := logs[name]
				if l == nil {
					t.Fatal("testdata/oldlogs.txt has no such log")
				}
				start := l.start()
				if results, hash := l.replay(t, start); hash != l.hash || !slices.Equal(results, l.results) {
					t.Fatalf("the hash is %s and the results are %q, want %s and %q", hash, results, l.hash, l.results)
				}
				start.endOf[old] = uint8(wrongEnd)
				results, hash := l.replay(t, start)
				noticed := hash != l.hash
				if old == listRefusalHasOneReason { // the hash leaves out the wording of refusals
					noticed = !slices.Equal(results, l.results)
				}
				if !noticed {
					t.Errorf("the log has the same effect if format %d ends the behaviour", wrongEnd)
				}
			})
		}
	}
}

// If two places shared a name, the logs would not prove that each of them is needed.
func TestEachOldBehaviourIsAskedForInOnePlace(t *testing.T) {
	files := sources(t)
	for _, name := range oldBehaviourNames(t) {
		places := 0
		for _, text := range files {
			places += strings.Count(text, ".before("+name+")")
		}
		if places != 1 {
			t.Errorf("%s is asked for in %d places, want 1", name, places)
		}
	}
}

func TestOnlyOldDataComparesTheFormat(t *testing.T) {
	comparison := regexp.MustCompile(`(\.format|\.Format\(\)|\.Writes\(\)|cmd\.Version) (<|>|==|!=).*`)
	for name, text := range sources(t) {
		if name == "upgrade.go" || name == "floor.go" || strings.HasPrefix(name, "olddata") { // the first two decide what may be written
			continue
		}
		if found := comparison.FindString(text); found != "" {
			t.Errorf("%s has %q; add an oldBehaviour instead", name, found)
		}
	}
}

//test:norace it would take too long with the race detector
func TestAnUpgradeToExemptionsChangesNoBlock(t *testing.T) {
	migrated := 0
	for seed := range uint64(200) {
		d, r := newDesk(t, endOf(noExemptions)-1), rand.New(rand.NewPCG(seed, 1))
		for range 40 {
			d.step(r)
		}
		before := d.applied()
		d.format, d.now = Format, d.now.Add(-time.Second)
		d.must(DescribeList{Name: "feed"})
		a := &applier{state: d.View().state, writer: writer{limits: defaultLimits()}}
		a.updateBlocks(slices.Collect(a.openUnder(nil))) // as any later change may do
		a.freeze()
		d.publish(a.state, 0)
		if after := d.applied(); after != before {
			for e := range d.View().Exemptions() {
				t.Logf("%+v", e)
			}
			t.Fatalf("seed %d: blocked before the upgrade:\n%s\nafter it:\n%s", seed, before, after)
		}
		migrated += table.Len(&a.exemptions.byID)
	}
	if migrated < 100 {
		t.Errorf("only %d exemptions were migrated", migrated)
	}
}

func TestAnUpgradeLeavesAnUnreadableExceptionAlone(t *testing.T) {
	d := newDesk(t, endOf(noExemptions)-1)
	d.must(PutObject{Kind: ObjectException, ID: "broken", Data: `[]`})
	d.format = Format
	d.must(DescribeList{Name: "feed"})
	if !d.View().HasExemptions() {
		t.Fatal("the upgrade is not final")
	}
	if _, kept := d.View().Object(ObjectException, "broken"); !kept {
		t.Error("the upgrade has deleted the object")
	}
	for e := range d.View().Exemptions() {
		t.Errorf("the object has become the exemption %+v", e)
	}
}

func TestAnUpgradeDoesNotTakeAScheduledStartForAGracePeriod(t *testing.T) {
	web, ann := Target{VM: "web"}, Target{Account: "ann"}
	d := newDesk(t, endOf(noExemptions)-1)
	d.must(AddBlock{Target: ann, Reason: ReasonUnpaid, StartsAt: d.now.Add(time.Hour)}, Unblock{ID: "b1", Only: []Target{web}})
	d.format = Format
	d.must(DescribeList{Name: "feed"})
	var subjects []Target
	for e := range d.View().Exemptions() {
		subjects = append(subjects, e.Subject)
	}
	if !slices.Equal(subjects, []Target{web}) {
		t.Errorf("the upgrade exempts %v, want only the VM that staff have unblocked", subjects)
	}
}
