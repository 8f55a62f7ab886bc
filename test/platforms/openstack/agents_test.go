package openstack

import (
	"os"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/platforms"
	"github.com/palisade/palisade/test/rig"
)

const guide platforms.Guide = "openstack.md"

// formFleet installs Palisade on the nodes, without inventory.platform.
func (c *cloud) formFleet(t *testing.T) {
	t.Helper()
	built, err := rig.Build(t.Context())
	defer func() { _ = os.RemoveAll(built.Dir) }()
	check(t, err)
	hook := built.Dir + "/hook"
	command.Must(t, testenv.Online("env", "CGO_ENABLED=0", "go", "build", "-o", hook, "github.com/palisade/palisade/cmd/libvirt-hook")...)
	// The rig's config has the address.
	scripts := platforms.InstallGuide.Scripts(t, platforms.FleetSection, " --address 10.0.0.1", "", "TOKEN", `"$0"`)
	create, invite, join := scripts[0], scripts[1], scripts[2]
	for i, n := range c.nodes {
		command.Must(t, "install", built.Palisade, n.path("/usr/bin/palisade"))
		command.Must(t, "install", hook, n.path("/usr/bin/palisade-libvirt-hook"))
		n.must(t, setUp, "configure_agent")
		n.must(t, setUp, "start_agent")
		await(t, "the agent listens", func() error { _, err := os.Stat(n.path(agentSocket)); return err })
		if i == 0 {
			n.must(t, "sh", "-ec", create)
		} else {
			n.must(t, "sh", "-ec", join, c.nodes[0].must(t, "sh", "-ec", invite))
		}
	}
}

// setPlatform restarts the agents with inventory.platform.
func (c *cloud) setPlatform(t *testing.T) {
	t.Helper()
	const restart = setUp + " stop_agent; " + setUp + " start_agent" // the nodes have no systemd
	script := guide.Scripts(t, platforms.OwnersSection, "systemctl restart palisade", restart)[0]
	for _, n := range c.nodes {
		n.must(t, "sh", "-ec", script)
		await(t, "the agent is ready", func() error { return n.api(t).Ready(t.Context()) })
	}
}

// withoutAgent stops the node's agent, calls do, and starts the agent again.
func (n *node) withoutAgent(t *testing.T, do func()) {
	t.Helper()
	n.must(t, setUp, "stop_agent")
	do()
	n.must(t, setUp, "start_agent")
	await(t, "the agent is ready", func() error { return n.api(t).Ready(t.Context()) })
}

const agentSocket = "/run/palisade/palisade.sock"

func (n *node) api(t *testing.T) *client.Client {
	t.Helper()
	api, err := client.New(client.Options{Socket: n.path(agentSocket), RetryFor: wait.Patience})
	check(t, err)
	return api
}

// palisade runs a command on node1.
func (c *cloud) palisade(t *testing.T, args ...string) string {
	t.Helper()
	return c.nodes[0].must(t, append([]string{"palisade"}, args...)...)
}
