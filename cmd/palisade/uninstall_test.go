package main

import (
	"os/exec"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// TestSlowUninstall runs real agents, in namespaces whose /etc, /var and /run are not those of the machine.
func TestSlowUninstall(t *testing.T) {
	testenv.NeedRoot(t)
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		"bash", "testdata/uninstall.sh", t.TempDir())
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
