//test:race raft, gossip and calls run at the same time
//test:race-slow the slow tests are about that, too

package cluster

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// fleetsAtOnce is how many tests with a fleet on real disks run at the same time. They mostly wait for elections and gossip.
const fleetsAtOnce = "6"

// takeLargerShare gives this program three times the CPU share of one agent, if it has its own session (see testenv/isolate.sh).
// All its nodes run on that share, and beside other fleets they would miss their heartbeats.
func takeLargerShare() {
	if session, _ := unix.Getsid(0); session == os.Getpid() {
		_ = os.WriteFile("/proc/self/autogroup", []byte("-5"), 0o600) // other kernels divide the CPU by threads
	}
}

// TestMain fails if goroutines are left at the end. It waits for them, because a probe of memberlist may outlive its shutdown.
func TestMain(m *testing.M) {
	flag.Parse()
	takeLargerShare()
	chosen := false
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "test.parallel" })
	if !chosen {
		if err := flag.Set("test.parallel", fleetsAtOnce); err != nil {
			panic(err)
		}
	}
	code := m.Run()
	var leak error
	if code == 0 && !wait.Reached(func() bool { leak = goleak.Find(); return leak == nil }) {
		fmt.Fprintln(os.Stderr, leak)
		code = 1
	}
	os.Exit(code)
}
