package testenv

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/palisade/palisade/internal/testutil/tier"
)

// Skip skips a test for which this machine lacks something, and says what. If PALISADE_TEST_STRICT is set, the test fails instead: the
// suite has then installed everything and runs as root, so a skip there would hide a gap in the suite.
func Skip(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if tier.Strict() {
		t.Fatalf("this test %s, and PALISADE_TEST_STRICT forbids skipping it", reason)
	}
	t.Skip(reason)
}

// NeedDownloads skips a test that downloads and builds other programs, unless the suite runs it. A plain go test should work offline.
func NeedDownloads(t testing.TB) {
	t.Helper()
	if !tier.Strict() {
		t.Skip("needs to download and build other programs; set PALISADE_TEST_STRICT=1 to run it")
	}
}

//go:embed namespaces.sh
var namespacesScript string

// rootPrograms are the programs that a test may use after NeedRoot, without naming them.
const rootPrograms = "ip nft ping sysctl conntrack iptables nc curl jq busybox runc crun mkfs.ext4 ovs-vsctl bird"

// lackForRoot returns what this process lacks for tests with namespaces, or "".
var lackForRoot = sync.OnceValue(func() string { //nolint:gochecknoglobals // one for the process
	switch {
	case os.Geteuid() != 0:
		return "root"
	case tier.Strict() || machineNetwork() != "" || os.Getenv("PALISADE_IN_DEBIAN") != "": // whoever started this program has checked
		return ""
	case exec.CommandContext(context.Background(), "sh", "-c", namespacesScript, "sh", "--real-root").Run() != nil:
		return "network namespaces, which root may not set up here, as in a container without SYS_ADMIN and NET_ADMIN"
	}
	for program := range strings.FieldsSeq(rootPrograms) {
		if _, err := exec.LookPath(program); err != nil {
			return "the program " + program + " (make test installs it)"
		}
	}
	return ""
})

// NeedRoot calls Skip unless the test runs as root, can set up network namespaces, and has rootPrograms. It also does so with -short, so
// that make check runs the same tests for everybody.
func NeedRoot(t testing.TB) {
	t.Helper()
	if lack := lackForRoot(); lack != "" {
		Skip(t, "needs %s", lack)
	}
	if testing.Short() {
		Skip(t, "needs root, which -short does not use")
	}
	if machineNetwork() != "" { // the programs that call Isolate build agents and start fleets
		needRequest(t)
	}
}

// needRequest skips a test in a plain go test. Together, the tests with fleets take longer than its ten minutes.
func needRequest(t testing.TB) {
	t.Helper()
	if !tier.Asked() {
		t.Skip("needs a fleet or a network of its own: choose it with -run, or run make test-all")
	}
}

// NeedPrograms calls Skip unless all these programs are in PATH.
func NeedPrograms(t testing.TB, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			Skip(t, "needs the program %s (make deps installs it)", program)
		}
	}
}
