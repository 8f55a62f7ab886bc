package namespace

import (
	"os"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// TestTheProcessStaysInItsNamespace tries many times, because the scheduler decides whether a goroutine gets the main thread.
func TestTheProcessStaysInItsNamespace(t *testing.T) {
	testenv.NeedRoot(t)
	const ofProcess, ofThread = "/proc/self/ns/net", "/proc/thread-self/ns/net"
	before := target(t, ofProcess)
	for range 50 {
		ns, err := New()
		if err != nil {
			t.Fatal(err)
		}
		err = Do(int(ns.Fd()), func() error {
			if target(t, ofThread) == before {
				t.Error("the function runs in the namespace of the process")
			}
			return ns.Close()
		})
		if after := target(t, ofProcess); err != nil || after != before {
			t.Fatalf("the process was in %s, and is in %s; error: %v", before, after, err)
		}
	}
}

func target(t *testing.T, link string) string {
	t.Helper()
	name, err := os.Readlink(link)
	if err != nil {
		t.Error(err)
	}
	return name
}
