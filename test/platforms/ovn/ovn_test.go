// Package ovn runs the conformance suite on a real OVN, with Open vSwitch's kernel datapath. The logical networks are like those that
// Neutron makes. The test plays Nova's part, and its servers are network namespaces.
package ovn

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/openvswitch"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/platforms"
	"github.com/palisade/palisade/test/rig"
)

func TestMain(m *testing.M) {
	if !nstest.InDebian() {
		testenv.Isolate()
	}
	m.Run()
}

func TestReleaseOVN(t *testing.T) {
	if !nstest.InDebian() {
		bootDebian(t)
		return
	}
	time.Sleep(10 * time.Second) // Open vSwitch 3.1 passes no packet if it starts earlier after a boot. The VM's clock skips this pause
	c := startCloud(t)
	target, bystander := c.addServer(t, 1, platforms.Target), c.addServer(t, 2, platforms.Bystander)
	restartWithMAC := func(mac string) func(*testing.T) {
		return func(t *testing.T) {
			target.stop(t, "stopped")
			target.setPort(mac)
			target.start(t, target.node)
		}
	}
	platforms.Run(t, platforms.Platform{
		API: c.Clients["node-1"], Outside: c.outside, Target: &target.Guest, Bystander: &bystander.Guest,
		Operations: []platforms.Operation{
			{Name: "stop", Stops: true, Do: func(t *testing.T) { target.stop(t, "stopped") }},
			{Name: "start", Do: func(t *testing.T) { target.start(t, "node-1") }},
			{Name: "live migration", Node: "node-2", Do: func(t *testing.T) { target.migrate(t, "node-2") }},
			{Name: "a port with the gateway's MAC", Do: restartWithMAC(gatewayMAC)},
			{Name: "shelve", Stops: true, Do: func(t *testing.T) { target.stop(t, "") }},
			{Name: "unshelve", Node: "node-1", Do: func(t *testing.T) { target.start(t, "node-1") }},
			{Name: "a port with the bystander's MAC", Do: restartWithMAC(bystander.mac)},
			{Name: "live migration with that MAC", Node: "node-2", Do: func(t *testing.T) { target.migrate(t, "node-2") }},
			{Name: "delete", Stops: true, Do: func(t *testing.T) { target.stop(t, "") }},
			platforms.NextCustomer(func(t *testing.T) string {
				target.ID = "next"
				target.setPort("fa:16:3e:00:02:77")
				target.start(t, "node-1")
				return ""
			}),
		},
	})
}

// unpackedPattern matches the directory with OVN's packages. It has the same path in the virtual machine.
const unpackedPattern = "/var/tmp/*/ovn"

// bootDebian runs the test on Debian's kernel, because those of many test machines lack Open vSwitch.
func bootDebian(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.NeedDownloads(t)
	testenv.NeedPrograms(t, "apt-get", "ovs-vswitchd")
	built, err := rig.Build(t.Context())
	t.Cleanup(func() { _ = os.RemoveAll(built.Dir) })
	if err != nil {
		t.Fatal(err)
	}
	// An installation would start OVN on this machine. Its programs need the same libraries as Open vSwitch.
	command.Must(t, testenv.Online("env", "-C", built.Dir, "sh", "-ec",
		`apt-get download ovn-common ovn-central ovn-host; for deb in *.deb; do dpkg -x "$deb" ovn; done`)...)
	usr := filepath.Join(built.Dir, "ovn/usr")
	command.Must(t, "cp", built.Palisade, usr+"/bin/palisade")
	out := nstest.Debian{
		Modules: []string{"veth", "nf_tables", "bridge", "openvswitch", "vport-geneve"},
		Programs: []string{
			usr + "/bin/palisade", usr + "/bin/ovn-controller", usr + "/bin/ovn-northd", usr + "/bin/ovn-nbctl",
			"ovsdb-tool", "ovsdb-server", "ovs-vswitchd", "ovs-vsctl", "bridge", "ping", "unshare", "mount", "hostname", "nice",
		},
		Files:    []string{openvswitch.Schema, usr + "/share/ovn/ovn-nb.ovsschema", usr + "/share/ovn/ovn-sb.ovsschema"},
		OwnClock: true,
	}.Run(t, "^"+t.Name()+"$")
	if !t.Failed() {
		t.Log(out)
	}
}
