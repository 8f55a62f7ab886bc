package container_test

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestSlowDebiansKernel runs tests of containers as on an ordinary machine with Debian 12: with cgroup version 2, and with crun or runc.
//
//test:long it boots a kernel under emulation
//test:norace it runs under emulation
func TestSlowDebiansKernel(t *testing.T) {
	for runtime, tests := range map[string]string{
		"crun": "^(TestAnAppRunsWithoutRightsOverItsHost|TestLimitsHold|TestAnAppHasTheDefaultsOfDocker|" +
			"TestAnAppThatDoesNotStartSaysWhy|TestAnAppIsAskedToEnd|" +
			"TestACommandRunsInALiveContainer|TestFilesAreReadOnlyAndLeaveNoTrace)$",
		"runc": "^TestAnAppRunsWithoutRightsOverItsHost$",
	} {
		t.Run(runtime, func(t *testing.T) {
			nstest.Debian{Programs: []string{runtime, "mkfs.ext4"}}.Run(t, tests)
		})
	}
}
