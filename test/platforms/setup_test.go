package platforms

import (
	"strings"
	"testing"
)

// TestSlowInitAndJoinSayWhatTheAgentSees forms a fleet without any step by hand, and then hides the VMs from the agent but not from root.
func TestSlowInitAndJoinSayWhatTheAgentSees(t *testing.T) {
	s, cluster := newSite(t), newProxmox(t)
	pve, vz := cluster.addNode(t, s), openVZ.addNode(t, s)
	web := s.newVM(t, &imitatedVM{number: 100, name: "web", host: 21, node: pve})
	cluster.define(t, web)
	cluster.start(t, web)
	openVZ.start(t, s.newVM(t, &imitatedVM{number: 101, name: "mail", host: 22, node: vz}))

	says(t, pve.Must(t, "palisade", "check", "--address", pve.address()), "warning hypervisor proxmox lists VMs, but the agent can't")
	says(t, pve.enroll(t), "ok VMs the agent sees 1 running VM: web")
	says(t, vz.enroll(t), "ok VMs the agent sees 1 running VM: mail")

	agentPID := func() string { return pve.sh(t, "systemctl show -P MainPID palisade") }
	before := agentPID()
	if pve.enroll(t); agentPID() != before {
		t.Error("a repeated init has restarted the agent")
	}

	pve.sh(t, "gpasswd -d palisade www-data; systemctl restart palisade")
	says(t, pve.enroll(t), "ok VMs the agent sees 1 running VM: web")

	pve.sh(t, "chmod 600 /etc/pve/local/qemu-server/100.conf; systemctl restart palisade")
	out := pve.enroll(t)
	says(t, out, "warning VMs the agent says: this node can't read which VMs it runs")
	says(t, out, "100.conf: permission denied")
}

// says checks that the output of a command contains a text, with any spaces between its words.
func says(t *testing.T, out, want string) {
	t.Helper()
	if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		t.Errorf("want %q in:\n%s", want, out)
	}
}
