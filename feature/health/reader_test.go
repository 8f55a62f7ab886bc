package health

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"
	"golang.org/x/sys/unix"
)

// unpack writes the files of an archive in testdata below dir, and returns a reader that finds them there.
func unpack(t testing.TB, dir, archive string) *reader {
	t.Helper()
	a, err := txtar.ParseFile("testdata/" + archive)
	if err != nil {
		t.Fatal(err)
	}
	if err := txtar.Write(a, dir); err != nil {
		t.Fatal(err)
	}
	return &reader{proc: dir + "/proc", sys: dir + "/sys"}
}

// TestAMinuteOfARealMachine compares the figures with those that were computed by hand from the files.
func TestAMinuteOfARealMachine(t *testing.T) {
	var readings []*reading
	for _, archive := range []string{"before.txtar", "after.txtar"} {
		dir := t.TempDir()
		r := unpack(t, dir, archive)
		copyFile(t, dir+"/sys/dev/block/254:0/stat", diskBelow(t, dir))
		r.disks = []*fileSystem{{path: dir}}
		readings = append(readings, r.Read())
	}
	readings[1].disks[0].path = readings[0].disks[0].path
	readings[1].at = readings[0].at.Add(time.Minute)
	f := between(readings[0], readings[1])
	if len(f.Disks) != 1 || f.Disks[0].Space == nil || f.Disks[0].Space.Total == 0 {
		t.Fatalf("disks: %+v", f.Disks)
	}
	f.Disks[0].Path, f.Disks[0].Space, f.Until = "", nil, time.Time{}
	got, _ := json.MarshalIndent(f, "", "  ")
	want, err := os.ReadFile("testdata/minute.json")
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != strings.TrimSpace(string(want)) {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

// diskBelow returns the path at which a reader looks for the counters of the disk that holds dir, if sysfs is dir/sys.
func diskBelow(t testing.TB, dir string) string {
	t.Helper()
	var s unix.Stat_t
	if err := unix.Stat(dir, &s); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "sys/dev/block", fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)), "stat")
}

func copyFile(t testing.TB, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, b, 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestWhatIsMissingIsUnknown reads a machine without any of the kernel's files. In containers and with old kernels, some of them are
// missing.
func TestWhatIsMissingIsUnknown(t *testing.T) {
	dir := t.TempDir()
	r := &reader{proc: dir, sys: dir, disks: []*fileSystem{{path: dir + "/none"}, {path: dir + "/none", usual: true}}}
	f := between(r.Read(), r.Read())
	if f.CPU != nil || f.Memory != nil || f.Pressure != (Pressure{}) || f.Backlog != nil || f.Conntrack != nil ||
		len(f.Disks)+len(f.NICs) > 0 {
		t.Errorf("%+v", f)
	}
	if len(f.Unknown) != 8 || f.Unknown[0] != (Unknown{"cpu", "there is no " + dir + "/stat"}) {
		t.Errorf("%d unknown: %+v", len(f.Unknown), f.Unknown)
	}
	for _, r := range rules(&defaults().Thresholds) {
		if v, text := r.worst(f); text != "" && v > 0 {
			t.Errorf("%s judges what is unknown: %g, %s", r.code, v, text)
		}
	}
}

// TestAFileServerThatIsGone checks that a reading does not wait for a file server that does not answer, and has the space that the server
// reported last.
func TestAFileServerThatIsGone(t *testing.T) {
	f := &fileSystem{path: "/data", asked: time.Now().Add(-time.Minute), answer: make(chan answer), last: answer{space: &Space{Left: 40}}}
	d, err := f.Look("/sys")
	if err != nil || d.silent < time.Minute || d.space.Left != 40 {
		t.Fatalf("%+v, %v", d, err)
	}
	if ms := latency(nil, &d); ms == nil || *ms < 60_000 {
		t.Errorf("its latency is %v", ms)
	}
}

// BenchmarkReading measures the CPU time of a reading, which every node takes once in each step.
func BenchmarkReading(b *testing.B) {
	r := newReader(b.TempDir(), nil)
	s := newSampler()
	began := cpuTime(b)
	for b.Loop() {
		s.add(r.Read())
	}
	b.ReportMetric(float64((cpuTime(b)-began).Nanoseconds())/float64(b.N), "cpu-ns/op") // the elapsed time can be mostly waiting
}

func cpuTime(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func TestSpaceIsCountedInFragments(t *testing.T) {
	s := spaceOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4 << 10, Blocks: 100, Bfree: 50, Bavail: 50})
	if s.Total != 400<<10 || s.Free != 200<<10 {
		t.Errorf("the space is %+v", s)
	}
}
