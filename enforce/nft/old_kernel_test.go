package nft

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestSlowDebiansKernel runs tests of this package with the kernel of Debian 12, in a virtual machine: one of each kind of block, with
// packets.
//
//test:long it boots a kernel under emulation
//test:norace it runs under emulation
func TestSlowDebiansKernel(t *testing.T) {
	const tests = "^(TestGolden|TestKindsGolden|TestKindsRestart|TestMissing|TestEveryPath|TestRejectBlocks|TestRedirectBlocks" +
		"|TestLimitCountsOnce" +
		"|TestMacvtap|TestDevicesPartial|TestTagged|TestLimitOnNIC|TestCopiedLaterIndex)$/^[^u]" // without the subtest "userspace switch"
	nstest.Debian{Modules: []string{"br_netfilter", "veth", "nf_tables", "macvtap"}, NICs: true}.Run(t, tests)
}
