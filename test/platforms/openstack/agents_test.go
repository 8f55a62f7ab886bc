package openstack

import (
	"os"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/rig"
)

// formFleet installs Palisade on the nodes, without inventory.platform.
func (c *cloud) formFleet(t *testing.T) {
	t.Helper()
	built, err := rig.Build(t.Context())
	defer func() { _ = os.RemoveAll(built.Dir) }()
	check(t, err)
	hook := built.Dir + "/hook"
	command.Must(t, testenv.Online("env", "CGO_ENABLED=0", "go", "build", "-o", hook, "github.com/palisade/palisade/cmd/libvirt-hook")...)
	for i, n := range c.nodes {
		command.Must(t, "install", built.Palisade, n.path("/usr/bin/palisade"))
		command.Must(t, "install", hook, n.path("/usr/bin/palisade-libvirt-hook"))
		n.must(t, setUp, "start_agent", "")
		await(t, "the agent listens", func() error { _, err := os.Stat(n.path(agentSocket)); return err })
		if i == 0 {
			n.must(t, "palisade", "init")
		} else {
			n.must(t, "palisade", "join", c.palisade(t, "join-token", "create"))
		}
	}
}

// setPlatform restarts the agents with inventory.platform.
func (c *cloud) setPlatform(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		n.withoutAgent(t, func() {})
	}
}

// withoutAgent stops the node's agent, calls do, and starts the agent with inventory.platform.
func (n *node) withoutAgent(t *testing.T, do func()) {
	t.Helper()
	n.must(t, setUp, "stop_agent")
	do()
	n.must(t, setUp, "start_agent", "openstack")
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
