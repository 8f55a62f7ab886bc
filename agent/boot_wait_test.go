package agent

import "testing"

func TestNodeWithoutFleetDoesNotDelayVMs(t *testing.T) {
	for _, dir := range []string{t.TempDir(), t.TempDir() + "/missing"} {
		if Enforces(Config{DataDir: dir}) {
			t.Errorf("VMs would wait for the agent of %s", dir)
		}
	}
}
