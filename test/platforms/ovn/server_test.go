package ovn

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/platforms"
)

// server is a network namespace, and a veth takes the place of its tap. Inside, the veth has the name of its node.
type server struct {
	platforms.Guest
	cloud       *cloud
	tenant      int
	netns, node string
	ports       int    // how many it has had
	tap, mac    string // the tap's name is also that of the logical port
}

// addServer creates a tenant with a server on node-1. Its beacon runs until the virtual machine ends.
func (c *cloud) addServer(t *testing.T, tenant int, role platforms.Role) *server {
	t.Helper()
	c.addTenant(t, tenant)
	s := &server{cloud: c, tenant: tenant, netns: nstest.New(t).Name}
	s.ID = role.String()
	for _, format := range []string{"203.0.113.%d1", "2001:db8:%d::10"} {
		s.Addresses = append(s.Addresses, netip.MustParseAddr(fmt.Sprintf(format, tenant)))
	}
	s.Run = func(line string) (string, error) {
		return command.Try("ip", "netns", "exec", s.netns, "sh", "-c", line)
	}
	s.setPort(fmt.Sprint("fa:16:3e:00:02:0", tenant))
	s.start(t, "node-1")
	if _, err := s.Run(c.outside.Beacon(role)); err != nil {
		t.Fatal(err)
	}
	return s
}

// setPort gives a stopped server a new logical port.
func (s *server) setPort(mac string) {
	if s.tap != "" {
		s.cloud.ovn.Run("lsp-del " + s.tap)
	}
	s.ports++
	s.tap, s.mac = fmt.Sprintf("tap%08x-%02x", s.tenant, s.ports), mac
	s.cloud.ovn.Run(fmt.Sprintf(`lsp-add net%d %s
		lsp-set-addresses %[2]s %[3]s
		lsp-set-port-security %[2]s %[3]s`, s.tenant, s.tap, mac+"+192.168.0.10+"+s.Addresses[1].String()))
}

// report makes the inventory of a node show the server in a phase, or not at all if that is "".
func (s *server) report(t *testing.T, node, phase string) {
	t.Helper()
	n, _ := s.cloud.Node(node)
	path, draft := filepath.Join(n.Dir, "vms.d", s.ID+".json"), filepath.Join(n.Dir, "draft")
	if phase == "" {
		command.Must(t, "rm", path)
		return
	}
	text := fmt.Appendf(nil, `{"id": %q, "phase": %q, "nics": [{"mac": %q, "tap": %q, "managed_by": "openstack"}]}`, s.ID, phase, s.mac, s.tap)
	if err := errors.Join(os.WriteFile(draft, text, 0o600), os.Rename(draft, path)); err != nil {
		t.Fatal(err)
	}
}

// plug creates the tap on a node, with the MAC address that libvirt would give it.
func (s *server) plug(t *testing.T, node string) {
	t.Helper()
	ip(t, s.cloud.netns(node), "link add %s address fe%s up type veth peer name %s address %s netns %s",
		s.tap, s.mac[2:], node, s.mac, s.netns)
	s.cloud.switches[node].Run("add-port", "br-int", s.tap, "--", "set", "Interface", s.tap, "external_ids:iface-id="+s.tap)
}

// resume lets the guest send on a node, as soon as OVN has bound its port. Like Nova, it does not wait for Palisade.
func (s *server) resume(t *testing.T, node string) {
	t.Helper()
	s.node = node
	s.report(t, node, "running")
	s.cloud.ovn.Run("lsp-set-options " + s.tap + " requested-chassis=" + node)
	ip(t, s.netns, `link set %[1]s up
		addr add 192.168.0.10/24 dev %[1]s
		addr add 2001:db8:%[2]d::10/64 dev %[1]s nodad
		neigh replace 192.168.0.1 lladdr %[3]s dev %[1]s
		neigh replace 2001:db8:%[2]d::1 lladdr %[3]s dev %[1]s
		route add default via 192.168.0.1
		route add default via 2001:db8:%[2]d::1`, node, s.tenant, routerMAC)
}

func (s *server) start(t *testing.T, node string) {
	t.Helper()
	s.plug(t, node)
	s.resume(t, node)
}

func (s *server) unplug(t *testing.T) {
	t.Helper()
	ip(t, s.cloud.netns(s.node), "link del %s", s.tap)
	s.cloud.switches[s.node].Run("del-port", s.tap)
}

// stop ends the server. Its node then reports it in this phase.
func (s *server) stop(t *testing.T, phase string) {
	t.Helper()
	s.unplug(t)
	s.report(t, s.node, phase)
	s.await(t, "has stopped", func(vm *client.VM) bool { return vm.State == cmp.Or(phase, "gone") })
}

// migrate follows libvirt, whose hook waits for the destination before the tap exists.
func (s *server) migrate(t *testing.T, to string) {
	t.Helper()
	from := s.node
	s.report(t, to, "incoming")
	s.await(t, "is expected", func(vm *client.VM) bool { return vm.Migration != nil && vm.Migration.Phase == "armed" })
	s.plug(t, to)
	s.unplug(t)
	s.resume(t, to)
	s.report(t, from, "")
}

func (s *server) await(t *testing.T, what string, holds func(*client.VM) bool) {
	t.Helper()
	wait.Poll{Pause: 100 * time.Millisecond}.Succeeds(t, s.ID+" "+what, func() error {
		vm, err := s.cloud.Clients["node-1"].VM(t.Context(), s.ID)
		if err == nil && !holds(&vm) {
			err = fmt.Errorf("it is %+v", vm)
		}
		return err
	})
}
