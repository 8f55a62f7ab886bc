package cluster

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/palisade/palisade/internal/wait"
)

// fleetsAtOnce is how many tests with a fleet on real disks run at the same time. They mostly wait for elections and gossip.
const fleetsAtOnce = "14"

// TestMain fails if goroutines are left at the end. It waits for them, because a probe of memberlist may outlive its shutdown.
func TestMain(m *testing.M) {
	flag.Parse()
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
