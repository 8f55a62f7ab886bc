package cli

import (
	"os/exec"
	"strings"
	"testing"
)

// TestTheAddressOfAnSSHSessionIsFound: also for a process whose environment lacks the address, such as one that sudo has started.
func TestTheAddressOfAnSSHSessionIsFound(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "env -i sleep 10 & echo $!; wait")
	cmd.Env = []string{"PATH=/usr/bin:/bin", "SSH_CONNECTION=198.51.100.7 40000 192.0.2.1 22"}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	child := make([]byte, 16)
	n, err := out.Read(child)
	if err != nil {
		t.Fatal(err)
	}
	var pid int
	for _, digit := range strings.TrimSpace(string(child[:n])) {
		pid = 10*pid + int(digit-'0')
	}
	if got := sshClientOf(pid); got != "198.51.100.7" {
		t.Errorf("the address is %q", got)
	}
}
