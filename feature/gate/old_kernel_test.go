package gate

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestReleaseDebiansKernel runs the tests of sets that rules fill and empty with Debian's kernel, in a virtual machine.
//
//test:norace it runs under emulation
func TestReleaseDebiansKernel(t *testing.T) {
	const tests = "^Test(AReturningClientNeedsNoRetry|TheFirstSourceOfAFloodIsForgotten|AGateLearnsTunnels|AllowedSourcesPassAGate)$"
	nstest.Debian{Modules: []string{"br_netfilter", "veth", "nf_tables"}}.Run(t, tests)
}
