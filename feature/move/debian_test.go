package move

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestReleaseDebiansKernel runs the tests that need a kernel with that of Debian 12, in a virtual machine.
//
//test:norace it runs under emulation
func TestReleaseDebiansKernel(t *testing.T) {
	const tests = "^(TestKernel|TestFramesReachTheSegment|TestALinkCarriesItsSegmentAndNothingElse|TestPacketsOfLinksDoNotEnterALink" +
		"|TestLargeSegmentsPassInFragments|TestARoutedVMKeepsItsGateway|TestASecondAddressLeadsToTheVM)$"
	nstest.Debian{Modules: []string{"veth", "nf_tables"}, Programs: []string{"ping", "nstat", "tc"}}.Run(t, tests)
}
