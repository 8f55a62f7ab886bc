package main

import (
	"os"
	"os/exec"
	"testing"
)

// TestUninstall runs real agents, in namespaces whose /etc, /var/lib and /run are not those of the machine.
func TestUninstall(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
		"bash", "testdata/uninstall.sh", t.TempDir())
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
