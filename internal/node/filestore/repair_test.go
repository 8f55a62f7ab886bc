package filestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/internal/testutil/wait"
)

const billed, flipped = `{"out":12000000}`, `{"out":92000000}`

// overwrite changes a file behind the store's back, and moves its time.
func overwrite(path, content string, later time.Duration) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, []byte(content), 0o600), os.Chtimes(path, time.Time{}, info.ModTime().Add(later)))
}

var damages = map[string]func(path string) error{
	"flipped":           func(path string) error { return overwrite(path, flipped, 0) },
	"flipped and newer": func(path string) error { return overwrite(path, flipped, time.Hour) },
	"truncated":         func(path string) error { return os.Truncate(path, 7) },
	"deleted":           os.Remove,
}

// fleetWithDay returns a fleet whose first node has written the file "day", which is replicated.
func fleetWithDay(t *testing.T, size int) (*fleet, *node) {
	t.Helper()
	f := newFleet(t, size)
	f.putDay(billed)
	f.rounds()
	return f, f.nodes[0]
}

func (f *fleet) putDay(content string) { f.must(f.dirOf(f.nodes[0], "n0").Put("day", []byte(content))) }

func (f *fleet) day(n *node) File {
	file, err := f.dirOf(n, "n0").entry("day")
	f.must(err)
	return file
}

func (f *fleet) dayPath(n *node) string { return f.dirOf(n, "n0").pathOf(f.day(n)) }

func (f *fleet) wantRead(n *node, want string) {
	f.t.Helper()
	if got, err := f.dirOf(n, "n0").Read("day"); string(got) != want || n.Damaged(time.Now()) != "" {
		f.t.Fatalf("%s reads %q, %v, with the problem %q; want %q", n.ID, got, err, n.Damaged(time.Now()), want)
	}
}

func (f *fleet) wantDamaged(n *node) {
	f.t.Helper()
	if got, err := f.dirOf(n, "n0").Read("day"); !errors.Is(err, ErrDamaged) || !strings.Contains(n.Damaged(time.Now()), "day") {
		f.t.Fatalf("%s reads %q, %v, with the problem %q", n.ID, got, err, n.Damaged(time.Now()))
	}
}

// backup returns an archive, which must say that it lacks something, or must be whole if missing is "".
func (f *fleet) backup(missing string) []byte {
	f.t.Helper()
	var archive bytes.Buffer
	f.must(f.nodes[0].Export(f.t.Context(), &archive))
	c, err := Inspect(bytes.NewReader(archive.Bytes()))
	f.must(err)
	if got := strings.Join(c.Missing, "\n"); !strings.Contains(got, missing) || missing == "" && got != "" {
		f.t.Fatalf("the backup lacks %q, want %q", got, missing)
	}
	return archive.Bytes()
}

func (f *fleet) restore(n *node, archive []byte) *node {
	f.must(Import(n.dataDir, bytes.NewReader(archive)))
	f.start(n)
	return n
}

func TestDamageIsRepairedBeforeUseAndNeverSpreads(t *testing.T) {
	for name, damage := range damages {
		for _, then := range []string{"read", "restart", "restart and replicate"} {
			t.Run(name+", "+then, func(t *testing.T) {
				f, _ := fleetWithDay(t, 3)
				for _, n := range f.nodes[:2] {
					f.must(damage(f.dayPath(n)))
					if then != "read" {
						f.start(n)
					}
				}
				if then == "restart and replicate" {
					f.rounds()
				}
				for _, n := range f.nodes {
					f.wantRead(n, billed)
				}
				f.backup("")
			})
		}
	}
}

func TestTheScrubRepairsFilesThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, n := fleetWithDay(t, 3)
		wait.Background(t, n.Run)
		for _, pause := range []time.Duration{2 * firstScrubAfter, scrubEvery} {
			f.must(overwrite(f.dayPath(n), flipped, 0))
			time.Sleep(pause)
			if got, err := os.ReadFile(f.dayPath(n)); string(got) != billed {
				t.Fatalf("after %v the disk has %q, %v", pause, got, err)
			}
		}
	})
}

func TestDamageWithoutAReplicaIsReportedUntilARestore(t *testing.T) {
	for name, damage := range damages {
		for into := range 2 {
			t.Run(fmt.Sprint(name, ", restored on n", into), func(t *testing.T) {
				f, origin := fleetWithDay(t, 2)
				whole := f.backup("")
				for _, n := range f.nodes {
					f.must(damage(f.dayPath(n)))
					f.start(n)
				}
				other := &fleet{t: t}
				other.wantDamaged(other.restore(other.join("n0"), f.backup("day is damaged")))
				f.wantDamaged(origin)
				joined := f.join("n2")
				f.rounds()
				f.wantDamaged(joined)
				f.restore(f.nodes[into], whole)
				f.rounds()
				f.want("after the restore", "n0", "day", billed)
				f.wantRead(origin, billed)
			})
		}
	}
}

func TestAnAdminCanGiveUpADamagedFile(t *testing.T) {
	f, origin := fleetWithDay(t, 3)
	for _, n := range f.nodes {
		f.must(os.Truncate(f.dayPath(n), 0))
	}
	f.wantDamaged(origin)
	f.must(os.WriteFile(fmt.Sprintf("%s@%d.deleted", f.dayPath(origin), time.Now().UnixNano()), nil, 0o600))
	f.start(origin)
	f.rounds()
	for _, n := range f.nodes {
		f.wantRead(n, "")
	}
	f.backup("")
}

func TestARepairFromAnOlderReplicaIsMarked(t *testing.T) {
	f, origin := fleetWithDay(t, 3)
	const newer = `{"out":13000000}`
	f.putDay(newer)
	whole, lost := f.backup(""), f.day(origin).Version
	f.must(os.Truncate(f.dayPath(origin), 0))
	f.backup("the last changes of day")
	f.wantRead(origin, billed)
	f.rounds()
	for _, n := range f.nodes {
		f.start(n)
		if got := f.day(n); got.Lost != lost {
			t.Errorf("%s has %+v, want the lost version %d", n.ID, got, lost)
		}
	}
	restored := (&fleet{t: t}).join("n0")
	if got := f.day(f.restore(restored, f.backup("the last changes of day"))); got.Lost != lost {
		t.Errorf("a restored node has %+v, want the lost version %d", got, lost)
	}
	f.restore(origin, whole)
	f.rounds()
	f.want("with the lost version back", "n0", "day", newer)
	f.backup("")
}

func TestFileTimesDoNotDecide(t *testing.T) {
	f, origin := fleetWithDay(t, 3)
	f.putDay("2")
	f.must(overwrite(f.dayPath(origin), "2", -time.Hour))
	f.start(origin)
	f.rounds()
	f.want("with an old file time", "n0", "day", "2")
}

func TestACrashInAWriteIsNotDamage(t *testing.T) {
	for _, onDisk := range []string{billed, "2"} {
		f, n := fleetWithDay(t, 1)
		f.must(f.dirOf(n, "n0").addRecord(File{Name: "day", Version: f.day(n).Version + 1, Sum: checksum([]byte("2"))}))
		f.must(overwrite(f.dayPath(n), onDisk, time.Second))
		f.start(n)
		f.wantRead(n, onDisk)
		if records, _ := f.dirOf(n, "n0").readRecords(); len(records["day"]) != 1 {
			t.Errorf("the records are %v", records)
		}
	}
}

func TestAMajorityDecidesAboutDamageFromBeforeChecksums(t *testing.T) {
	for victim := range 2 {
		f, _ := fleetWithDay(t, 3)
		n := f.nodes[victim]
		f.must(errors.Join(overwrite(f.dayPath(n), flipped, 0), f.dirOf(n, "n0").removeRecord(f.day(n))))
		f.start(n)
		f.nodes[2].Alive = false
		n.scrub(t.Context())
		if problem := n.Damaged(time.Now()); !strings.Contains(problem, "differs") {
			t.Errorf("with one against one, the problem is %q", problem)
		}
		f.backup("the replicas of day differ")
		f.nodes[2].Alive = true
		if !bytes.Contains(f.backup(""), []byte(billed)) {
			t.Error("the backup has the content of the minority")
		}
		for _, n := range f.nodes {
			n.scrub(t.Context())
			f.wantRead(n, billed)
		}
	}
}

func TestAFailedSaveIsAProblem(t *testing.T) {
	f, n := fleetWithDay(t, 3)
	obstacle := filepath.Join(n.dataDir, "bills", "next")
	f.must(os.Mkdir(obstacle, 0o700))
	if f.dirOf(n, "n0").Put("next", []byte("1")) == nil {
		t.Fatal("the file was saved")
	}
	f.putDay(billed)
	if problem := n.Unsaved(time.Now()); !strings.Contains(problem, obstacle) || f.nodes[1].HandOver(t.Context(), "n0") == nil {
		t.Errorf("the node may be retired, or its problem is wrong: %q", problem)
	}
	f.backup("could not save")
	f.must(errors.Join(os.Remove(obstacle), f.dirOf(n, "n0").Put("next", []byte("1"))))
	f.backup("")
}

func TestAFailedSaveIsForgottenUnlessDataWaitsInMemory(t *testing.T) {
	for _, flush := range []func(context.Context){nil, func(context.Context) {}} {
		synctest.Test(t, func(t *testing.T) {
			f, n := fleetWithDay(t, 1)
			n.store.spec.Flush = flush
			f.must(os.Mkdir(filepath.Join(n.dataDir, "bills", "next"), 0o700))
			err := f.dirOf(n, "n0").Put("next", []byte("1"))
			time.Sleep(2 * unsavedFor)
			if problem := n.Unsaved(time.Now()); err == nil || (problem == "") != (flush == nil) {
				t.Errorf("long after %v, the problem is %q", err, problem)
			}
		})
	}
}

func TestABackupNamesWantedFilesThatNoNodeHas(t *testing.T) {
	f, n := fleetWithDay(t, 1)
	wanted := func() []string { return []string{"day"} }
	n.store.spec.Wanted = wanted
	f.backup("")
	f.must(os.RemoveAll(filepath.Join(n.dataDir, "bills")))
	f.start(n)
	n.store.spec.Wanted = wanted
	f.backup("bills/day: no node")
}

func TestADamagedOwnerFileGivesNothingAway(t *testing.T) {
	f, n := fleetWithDay(t, 3)
	f.must(overwrite(filepath.Join(n.dataDir, copiesDir, "bills", ownerFile), "n1", 0))
	f.start(n)
	f.rounds()
	f.want("after the damage", "n1", "day", "")
	f.want("after the damage", "n0", "day", billed)
}

func TestADamagedBlobIsFetchedAgain(t *testing.T) {
	f := newFleet(t, 2)
	n := f.nodes[0]
	f.addBlobs(n)
	put := func(n *node, content string) {
		f.must(NewDir(filepath.Join(n.dataDir, "images"), Limits{}).Put(usedBlob, []byte(content)))
	}
	put(n, "imagE")
	f.backup(usedBlob)
	n.forgetReplacedBlobs(n.blobs["images"])
	if problem := n.Damaged(time.Now()); !strings.Contains(problem, usedBlob) {
		t.Errorf("without a replica, the problem is %q", problem)
	}
	_, err := os.Stat(filepath.Join(n.dataDir, "images", usedBlob))
	f.must(err) // the only replica stays
	put(f.nodes[1], "image")
	n.scrub(t.Context())
	if got, err := os.ReadFile(filepath.Join(n.dataDir, "images", usedBlob)); string(got) != "image" || n.Damaged(time.Now()) != "" {
		t.Errorf("after a scrub the disk has %q, %v, and the problem is %q", got, err, n.Damaged(time.Now()))
	}
}
