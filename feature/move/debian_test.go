package move

import (
	"testing"

	"github.com/palisade/palisade/internal/nstest"
)

// TestSlowDebiansKernel runs the tests that need a kernel with that of Debian 12, in a virtual machine.
func TestSlowDebiansKernel(t *testing.T) {
	const tests = "^(TestKernel|TestFramesReachTheSegment|TestALinkCarriesItsSegmentAndNothingElse|TestPacketsOfLinksDoNotEnterALink" +
		"|TestARoutedVMKeepsItsGateway|TestASecondAddressLeadsToTheVM)$"
	nstest.Debian{Modules: []string{"veth", "nf_tables"}, Programs: []string{"ping", "nstat"}}.Run(t, tests)
}
