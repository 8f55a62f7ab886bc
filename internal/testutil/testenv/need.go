package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// Skip skips a test for which this machine lacks something, and says what. If PALISADE_TEST_STRICT is set, the test fails instead: make
// test has installed everything and runs as root, so a skip there would hide a gap in the suite.
func Skip(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if strict() {
		t.Fatalf("this test %s, and PALISADE_TEST_STRICT forbids skipping it", reason)
	}
	t.Skip(reason)
}

func strict() bool { return os.Getenv("PALISADE_TEST_STRICT") != "" }

// NeedDownloads skips a test that downloads and builds other programs, unless the suite runs it. A plain go test should work offline.
func NeedDownloads(t testing.TB) {
	t.Helper()
	if !strict() {
		t.Skip("downloads and builds other programs; set PALISADE_TEST_STRICT=1 to run it")
	}
}

// NeedRoot calls Skip unless the test runs as root. It also does so with -short, so that make check runs the same tests for everybody.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Skip(t, "needs root")
	}
	if testing.Short() {
		Skip(t, "needs root, which -short does not use")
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
