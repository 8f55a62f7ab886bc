package sandbox

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

var testJob = Job[string, string]{Name: "sandbox-test", MemoryBytes: 128 << 20, ResultBytes: 1 << 20, Timeout: wait.Patience, Do: act}

func init() { testJob.ServeIfChild() } //nolint:gochecknoinits // see ServeIfChild

var allocated []byte

func act(action string, input io.Reader) (string, error) {
	data, err := io.ReadAll(input)
	switch action {
	case "read":
		data, err = os.ReadFile(string(data))
	case "socket":
		_, err = unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	case "getenv":
		return os.Getenv(string(data)), nil
	case "allocate":
		allocated = make([]byte, 1<<30)
		data = allocated[:1]
	case "flood":
		data = make([]byte, 2<<20)
	case "panic":
		panic("a bug")
	case "terminate":
		err = unix.Kill(os.Getpid(), unix.SIGTERM)
		time.Sleep(time.Hour)
	case "hang":
		time.Sleep(time.Hour)
	}
	return string(data), err
}

func TestAChildThatExceedsALimitIsAborted(t *testing.T) {
	for action, want := range map[string]string{"allocate": "more than 128 MiB", "flood": "larger than 1 MiB", "panic": "a bug"} {
		if action == "allocate" && raceFactor > 1 {
			want = "" // with the race detector, the runtime has another message
		}
		if _, err := testJob.Run(t.Context(), action, nil); !errors.Is(err, ErrAborted) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", action, err, want)
		}
	}
	job, err := testJob, ErrUnavailable
	// On a busy machine, the time may be over before the child is ready.
	for job.Timeout = 100 * time.Millisecond; errors.Is(err, ErrUnavailable) && job.Timeout < wait.Patience; job.Timeout *= 2 {
		_, err = job.Run(t.Context(), "hang", nil)
	}
	if !errors.Is(err, ErrAborted) || !strings.Contains(err.Error(), "took longer") {
		t.Errorf("a child that hangs: %v", err)
	}
}

func TestAStopIsNotBlamedOnTheInput(t *testing.T) {
	if _, err := testJob.Run(t.Context(), "terminate", nil); !errors.Is(err, ErrUnavailable) {
		t.Error(err)
	}
}

func TestAChildHasNoPrivileges(t *testing.T) {
	t.Setenv("SECRET", "password")
	if got, err := testJob.Run(t.Context(), "getenv", []byte("SECRET")); got != "" || err != nil {
		t.Errorf("the child's environment has %q: %v", got, err)
	}
	for _, action := range []string{"read", "socket"} {
		if _, err := testJob.Run(t.Context(), action, []byte(os.DevNull)); err == nil || !strings.Contains(err.Error(), unix.EMFILE.Error()) {
			t.Errorf("%s: %v", action, err)
		}
	}
	job := testJob
	job.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(job.Dir, "file"), []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"file": "^content$", "/proc/self/oom_score_adj": "^1000\n", "/proc/self/status": `(?s)CapPrm:\t0+\nCapEff:\t0+\n.*NoNewPrivs:\t1`,
	} {
		if got, err := job.Run(t.Context(), "read", []byte(file)); err != nil || !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s has %q, want %q: %v", file, got, want, err)
		}
	}
}

func TestTheParentKeepsItsPrivileges(t *testing.T) {
	privileges := func(of string) string {
		status, err := os.ReadFile("/proc/" + of + "/status")
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(regexp.MustCompile(`(?m)^(Cap|NoNewPrivs).*`).FindAllString(string(status), -1), ", ")
	}
	before := privileges("self")
	for range 10 {
		if got, err := testJob.Run(t.Context(), "echo", []byte("text")); got != "text" || err != nil {
			t.Fatal(got, err)
		}
		if process, thread := privileges("self"), privileges("thread-self"); process != before || thread != before {
			t.Fatalf("the process has %s, and this thread %s; want %s", process, thread, before)
		}
	}
}
