package test

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// stepJournal has a line of JSON for each step of all runs of the soak.
type stepJournal struct {
	file *os.File
	seed uint64
	next int // the step with which this run begins
}

type journalEntry struct {
	At      time.Time `json:"at"`
	Seed    uint64    `json:"seed"`
	Step    int       `json:"step"`
	Name    string    `json:"name"`
	Passed  bool      `json:"passed"`
	Seconds int       `json:"seconds"`
}

// openJournal resumes after the last step, or with it if it has failed. A seed other than 0 starts anew, and so does an empty path.
func openJournal(t *testing.T, path string, seed uint64) *stepJournal {
	t.Helper()
	file, err := os.OpenFile(cmp.Or(path, filepath.Join(t.TempDir(), "journal")), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	last := journalEntry{Seed: 1 + rand.Uint64N(1_000_000)}
	for lines := json.NewDecoder(file); err == nil; {
		err = lines.Decode(&last)
	}
	if !errors.Is(err, io.EOF) {
		t.Fatalf("%s is damaged; remove it to start anew: %v", path, err)
	}
	j := &stepJournal{file: file, seed: last.Seed, next: last.Step}
	switch {
	case seed != 0:
		j.seed, j.next = seed, 0
	case last.Passed:
		j.next++
	}
	t.Logf("seed %d, from step %d", j.seed, j.next)
	return j
}

func (j *stepJournal) add(t *testing.T, step int, name string, passed bool, took time.Duration) {
	t.Helper()
	entry := journalEntry{At: time.Now(), Seed: j.seed, Step: step, Name: name, Passed: passed, Seconds: int(took.Seconds())}
	if err := json.NewEncoder(j.file).Encode(entry); err != nil {
		t.Fatal(err)
	}
}

//test:smoke it needs no fleet
func TestTheSoakResumes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal")
	opens := func(given, wantSeed uint64, wantStep int) *stepJournal {
		t.Helper()
		j := openJournal(t, path, given)
		if j.seed != wantSeed || j.next != wantStep {
			t.Fatalf("seed %d and step %d, want %d and %d", j.seed, j.next, wantSeed, wantStep)
		}
		return j
	}
	opens(7, 7, 0).add(t, 0, "passes", true, time.Second)
	opens(0, 7, 1).add(t, 1, "fails", false, time.Second)
	opens(0, 7, 1)
	opens(8, 8, 0)
}
