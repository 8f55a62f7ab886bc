package crashes

import (
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func start(t *testing.T, dir string) *Recorder {
	t.Helper()
	r := Start(dir, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func TestOnlyRecentCrashesCount(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, crashFile)
	for i, minutesAgo := range []int{200, 100, 30, 20, 10} {
		if err := os.WriteFile(path, []byte("panic: bug\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Duration(minutesAgo)*time.Minute)); err != nil {
			t.Fatal(err)
		}
		for range 5 { // all runs but the first follow a SIGKILL
			if problem := start(t, dir).Problem().Look(time.Now()); (problem != "") != (i == 4) {
				t.Fatalf("after crash %d: %q", i+1, problem)
			}
		}
	}
}

func TestALargeAgentOffersItselfToTheOOMKiller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		scoreFile := filepath.Join(dir, "oom_score_adj")
		if err := os.WriteFile(scoreFile, []byte("-900"), 0o600); err != nil {
			t.Fatal(err)
		}
		var used atomic.Uint64
		go start(t, dir).watchMemory(t.Context(), scoreFile, used.Load)
		for _, step := range []struct {
			used  uint64
			score string
			crash bool
		}{{usedBytes(), "-900", false}, {2 << 30, "1000", true}, {3 << 30, "1000", true}, {300 << 20, "-900", false}} {
			used.Store(step.used)
			time.Sleep(time.Second)
			synctest.Wait()
			score, _ := os.ReadFile(scoreFile)
			if _, crash := readCrash(filepath.Join(dir, crashFile)); string(score) != step.score || crash != step.crash {
				t.Errorf("the score is %s, and a kill counts as a crash: %v; want %+v", score, crash, step)
			}
		}
	})
}
