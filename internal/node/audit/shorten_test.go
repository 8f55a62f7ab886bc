package audit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// flood returns the lines of an attack: a node and a customer write many long records, and sometimes a member of staff changes something.
func flood(tb testing.TB, n int) [][]byte {
	tb.Helper()
	s := fsm.NewStore()
	for i := range n {
		c := fsm.Command{
			Actor: "node:n1", Time: day(i / 50),
			Op: fsm.PutObject{Kind: "incident", ID: "i1", Data: fmt.Sprint(i, strings.Repeat("evidence ", 200))},
		}
		if i%2 == 1 {
			c.Actor = "customer:acct"
		}
		if i%50 == 0 {
			c.Actor, c.Op = "user:ann", fsm.PutAccount{ID: "acct", Note: fmt.Sprint("note ", i)}
		}
		data, err := fsmtest.Marshal(c)
		if err != nil {
			tb.Fatal(err)
		}
		if _, err := s.ApplyBatch([]fsm.Entry{{Index: uint64(i + 1), Data: data}}); err != nil {
			tb.Fatal(err)
		}
	}
	all, complete := s.View().AuditSince(0)
	if !complete {
		tb.Fatal("the state has forgotten some of the lines")
	}
	return slices.Collect(all)
}

// TestNodesDoNotPushOutWhatPeopleDid writes far more than fits, nearly all of it in records of a node.
func TestNodesDoNotPushOutWhatPeopleDid(t *testing.T) {
	const n = 500
	lines, dir := flood(t, n), t.TempDir()
	o := Options{Dir: dir, FileBytes: 25 << 10, MaxBytes: 150 << 10}
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	var briefs int
	for part := range slices.Chunk(lines, 50) {
		if err := l.Append(part); err != nil {
			t.Fatal(err)
		}
		if removed, err := l.Expire(day(20)); err != nil || removed > 0 {
			t.Fatalf("%d files were removed: %v", removed, err)
		}
		var size int64
		files, _ := l.snapshot()
		for _, f := range files {
			size += f.size
		}
		if size > o.MaxBytes {
			t.Errorf("there are %d bytes, at most %d are allowed", size, o.MaxBytes)
		}
		if names, _ := filepath.Glob(filepath.Join(dir, "*"+briefSuffix)); len(names) > 0 {
			briefs++
		}
	}
	if briefs == 0 {
		t.Error("in no file were long records of nodes replaced by their size and hash")
	}
	reopened, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reopened.Close() }()
	for _, l := range []*Log{l, reopened} {
		sum, err := l.Verify(t.Context())
		if err != nil || sum.Records != n || sum.LeftOut == 0 || sum.Chain != l.Head() {
			t.Fatalf("verify: %+v, %v", sum, err)
		}
		export := read(t, l, 0)
		for i := 0; i < n; i += 50 {
			if !slices.ContainsFunc(export, func(line []byte) bool { return bytes.Equal(line, lines[i]) }) {
				t.Errorf("record %d, of a person, is gone", i+1)
			}
		}
		if sum, err := Check(bytes.NewReader(bytes.Join(export, []byte("\n")))); err != nil || sum.Records != n {
			t.Errorf("check of an export: %+v, %v", sum, err)
		}
		if got := read(t, l, n-1); len(got) != 1 || !bytes.Equal(got[0], lines[n-1]) {
			t.Errorf("reading from the newest record on gives %d lines, want that record alone", len(got))
		}
	}
}

// TestShortenedFilesGoWhenTheyAreOld removes files by age, and by size if people have written too much.
func TestShortenedFilesGoWhenTheyAreOld(t *testing.T) {
	l, err := Open(Options{Dir: t.TempDir(), FileBytes: 12 << 10, MaxBytes: 25 << 10, Keep: 10 * 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if err := l.Append(flood(t, 200)); err != nil {
		t.Fatal(err)
	}
	if removed, err := l.Expire(day(5)); err != nil || removed > 0 || l.First() != 1 {
		t.Errorf("%d files were removed, the first record is %d: %v", removed, l.First(), err)
	}
	if removed, err := l.Expire(day(100)); err != nil || removed == 0 || l.First() == 1 {
		t.Errorf("%d files were removed, the first record is %d: %v", removed, l.First(), err)
	}
}

// TestWhatWasReplacedIsNotThereTwice stops an agent after it has shortened a file, and before it has deleted the original.
func TestWhatWasReplacedIsNotThereTwice(t *testing.T) {
	dir := t.TempDir()
	o := Options{Dir: dir, FileBytes: 12 << 10, MaxBytes: 1 << 30}
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Append(flood(t, 100)); err != nil {
		t.Fatal(err)
	}
	first := segments(t, dir)[0]
	original, err := os.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range []level{brief, people} {
		if err := l.shorten(0, to); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(first, original, 0o600); err != nil {
			t.Fatal(err)
		}
		if l, err = Open(o); err != nil {
			t.Fatal(err)
		}
		if sum, err := l.Verify(t.Context()); err != nil || sum.Records != 100 || sum.LeftOut == 0 {
			t.Errorf("%+v, %v", sum, err)
		}
	}
}

// TestADamagedFileDoesNotKeepTheNextOne: a shortened file was changed later, so the next file can't be joined to it, but can still be
// shortened alone.
func TestADamagedFileDoesNotKeepTheNextOne(t *testing.T) {
	l, err := Open(Options{Dir: t.TempDir(), FileBytes: 25 << 10, MaxBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if err := l.Append(flood(t, 100)); err != nil {
		t.Fatal(err)
	}
	if err := l.shorten(0, people); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(l.files[0].path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(l.files[0].path, bytes.Replace(text, []byte("note 0"), []byte("note 9"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := l.shorten(1, people); err != nil {
			t.Fatal(err)
		}
	}
	if !l.files[0].damaged || l.files[1].damaged || l.files[1].level != people {
		t.Errorf("the files are %+v", l.files[:2])
	}
}

// TestTamperingIsFoundInShortenedFiles changes the record of a person between shortened ones, and the summary in a shortened line.
func TestTamperingIsFoundInShortenedFiles(t *testing.T) {
	for name, change := range map[string][2]string{
		"of a person": {"note 50", "note 51"}, "size": {`"records":49`, `"records":48`}, "hash": {`"sha256":"`, `"sha256":"00`},
		"none": {`"left_out":{`, `"left_out":{},"left_out":null,"x":{`},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			l, err := Open(Options{Dir: dir, FileBytes: 25 << 10, MaxBytes: 1 << 20})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = l.Close() }()
			if err := l.Append(flood(t, 200)); err != nil {
				t.Fatal(err)
			}
			for range 10 {
				if err := l.shorten(0, people); err != nil {
					t.Fatal(err)
				}
				if i, _ := nextToShorten(l.files); i > 0 {
					if err := l.shorten(i, people); err != nil {
						t.Fatal(err)
					}
				}
			}
			path := l.files[0].path
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			forged := bytes.Replace(text, []byte(change[0]), []byte(change[1]), 1)
			if bytes.Equal(text, forged) {
				t.Fatalf("%s has no %s", path, change[0])
			}
			if err := os.WriteFile(path, forged, 0o600); err != nil {
				t.Fatal(err)
			}
			if sum, err := l.Verify(t.Context()); err == nil && len(sum.Gaps) == 0 {
				t.Errorf("Verify did not find the change: %+v", sum)
			}
		})
	}
}
