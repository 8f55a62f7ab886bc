package machine

import (
	"strings"
	"testing"
)

func TestSetupIsOKOnlyIfTheFleetHasAllVMsOfTheAgent(t *testing.T) {
	for _, c := range []struct {
		seen  agentInventory
		want  string
		final bool
	}{
		{agentInventory{}, "warning the agent has no complete list", false},
		{agentInventory{problem: "permission denied"}, "warning the agent says: permission denied", true},
		{agentInventory{readable: true}, "warning the agent reads the hypervisor, which lists no running VM", true},
		{agentInventory{readable: true, running: 2, registered: []string{"a"}}, "warning the agent sees 2 running VMs, but", false},
		{agentInventory{readable: true, running: 2, registered: []string{"a", "b"}}, "ok the agent sees 2 running VMs: a, b", true},
	} {
		if f, final := c.seen.finding(); !strings.HasPrefix(string(f.Result)+" "+f.Text, c.want) || final != c.final {
			t.Errorf("%+v: %v, final: %v; want %q, %v", c.seen, f, final, c.want, c.final)
		}
	}
}
