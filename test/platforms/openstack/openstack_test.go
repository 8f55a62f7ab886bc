package openstack

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/debroot"
	"github.com/palisade/palisade/test/platforms"
)

// scene is a cloud with Palisade, and with the servers of two tenants.
type scene struct {
	*cloud
	api               *client.Client
	target, bystander *server
}

func TestReleaseOpenStack(t *testing.T) {
	testenv.NeedDownloads(t)
	testenv.NeedPrograms(t, "busybox", "cpio", "modprobe")
	system := debroot.Get(t, "bookworm", packages...)
	testenv.Take(t, testenv.QEMU)
	startRouter(t)
	nodes := []*node{bootNode(t, system, 1), bootNode(t, system, 2)}
	startController(t, nodes[0])
	startCompute(t, nodes)
	c := openCloud(t, nodes)
	c.formFleet(t)
	s := &scene{
		cloud: c, api: nodes[0].api(t),
		bystander: c.addServer(t, "blog", platforms.Bystander, ""), target: c.addServer(t, "shop", platforms.Target, ""),
	}
	t.Run("unblocked migration", s.testUnblockedMigration)
	t.Run("foreign MACs", s.testForeignMACs)
	c.setPlatform(t)
	t.Run("abuse case", s.testShelvingKeepsCase)
	t.Run("addresses", s.testAddresses)
	t.Run("lifecycle", s.testLifecycle) // last, because it leaves neither the target nor node2
}

// conform runs the conformance suite, and unblocks the target when the test ends.
func (s *scene) conform(t *testing.T, operations ...platforms.Operation) {
	t.Helper()
	t.Cleanup(func() {
		_, _, err := s.api.LiftReason(context.WithoutCancel(t.Context()), client.Target{VM: s.target.ID}, "abuse", client.Write{Wait: true})
		check(t, err)
	})
	platforms.Run(t, platforms.Platform{
		API: s.api, Outside: outside, Target: &s.target.Guest, Bystander: &s.bystander.Guest, Operations: operations,
	})
}

// awaitTarget waits until the API's document about the target fulfils a condition.
func (s *scene) awaitTarget(t *testing.T, what string, holds func(*client.VM) bool) {
	t.Helper()
	wait.Poll{Pause: time.Second}.Succeeds(t, "the target "+what, func() error {
		vm, err := s.api.VM(t.Context(), s.target.ID)
		if err == nil && !holds(&vm) {
			err = fmt.Errorf("it is %+v", vm)
		}
		return err
	})
}

// With l2population, node2 does not hear the tenant's network before the server runs there. That must not be taken for another segment.
func (s *scene) testUnblockedMigration(t *testing.T) {
	listener, err := net.Listen("tcp", outsideAddress+":0")
	check(t, err)
	web := &httptest.Server{Listener: listener, Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }),
	}}
	web.Start()
	defer web.Close()
	for _, n := range s.nodes {
		s.target.moveTo(t, n.name)
		s.awaitTarget(t, "runs on "+n.name, func(vm *client.VM) bool { return vm.State == "running" && vm.Node == n.name })
		if link := n.must(t, "ip", "link", "show", "tap"+s.target.port.ID[:11]); !strings.Contains(link, "master brq"+s.target.networkID[:11]) {
			t.Errorf("the tap is not in Neutron's bridge: %s", link)
		}
		wait.Succeeds(t, "the server downloads a page on "+n.name, func() error {
			page, err := s.target.console("timeout 5 wget -q -O - " + web.URL)
			if err == nil && page != "hello" {
				err = fmt.Errorf("it got %q", page)
			}
			return err
		})
		if tunnels := n.must(t, "ip", "link", "show", "type", "vxlan"); strings.Contains(tunnels, ": pv") {
			t.Errorf("%s has a tunnel of Palisade:\n%s", n.name, tunnels)
		}
	}
	status, err := s.api.Status(t.Context())
	check(t, err)
	for _, problem := range status.Problems {
		if strings.HasPrefix(problem.Code, "vm_") || problem.Code == "guest_not_ready" {
			t.Errorf("%+v", problem)
		}
	}
}

// Neutron keeps a MAC address unique only within one network, so a tenant can take anybody's.
func (s *scene) testForeignMACs(t *testing.T) {
	s.target.moveTo(t, "node1")
	network := s.target.addNetwork(t, "10.7.0.0/24", networks.CreateOpts{})
	gateway := s.target.addPort(t, network, "10.7.0.2", gatewayMAC)
	neighbour := s.target.addPort(t, network, "10.7.0.3", s.bystander.port.MACAddress)
	s.target.attach(t, gateway)
	defer s.target.detach(t, gateway)
	s.target.attach(t, neighbour)
	defer s.target.detach(t, neighbour)
	for _, mac := range []string{gateway.MACAddress, neighbour.MACAddress} {
		s.awaitTarget(t, "has "+mac, func(vm *client.VM) bool {
			return slices.ContainsFunc(vm.NICs, func(n wire.NIC) bool { return n.MAC == mac })
		})
	}
	s.conform(t) // without a live migration: with these hot-plugged ports, Nova sends libvirt no MTU, and libvirt refuses
}

// A shelved server has no domain, just like a deleted one.
func (s *scene) testShelvingKeepsCase(t *testing.T) {
	owner := "openstack:" + s.target.show(t).TenantID
	s.awaitTarget(t, "belongs to its project", func(vm *client.VM) bool { return vm.Owner == owner })
	s.palisade(t, "vm", "set", s.target.ID, "--address", s.target.Addresses[0].String())
	s.palisade(t, "policy", "set", "reports", "--on", "report_guessing", "--mode", "act", "--step", "drop")
	id := s.reportTarget(t)
	defer func() {
		s.palisade(t, "policy", "rm", "reports")
		s.palisade(t, "vm", "set", s.target.ID, "--no-addresses")
		for block, err := range s.api.Blocks(t.Context(), client.BlockFilter{}) {
			check(t, err)
			s.palisade(t, "block", "lift", block.ID)
		}
	}()
	s.palisade(t, "report", "confirm", id)
	cutOff := func(vm *client.VM) bool { return vm.State == "running" && vm.Restriction.Verdict == "cut_off" }
	s.awaitTarget(t, "is cut off by the policy", cutOff)

	check(t, servers.Shelve(t.Context(), s.target.compute, s.target.ID).Err)
	s.target.await(t, "SHELVED_OFFLOADED")
	s.awaitTarget(t, "is gone", func(vm *client.VM) bool { return vm.State == "gone" })
	time.Sleep(15 * time.Second) // the leader looks at each case every 5 s, and nothing shows that it has left one open
	check(t, servers.Unshelve(t.Context(), s.target.compute, s.target.ID, servers.UnshelveOpts{}).Err)
	s.target.await(t, "ACTIVE")

	var abuse incident.Incident
	check(t, s.api.Get(t.Context(), "/v1/incidents/"+id, nil, &abuse))
	if abuse.VM != s.target.ID || abuse.Ended != nil {
		t.Errorf("the case is not open: %+v", abuse)
	}
	s.awaitTarget(t, "is still cut off", cutOff)
	out, err := s.target.console("ping -q -c 3 -i 0.2 -W 2 " + outsideAddress)
	if err != nil || !strings.Contains(out, " 0 packets received") {
		t.Errorf("the server's pings: %s, %v", out, err)
	}
	s.palisade(t, "report", "close", id)
}

// reportTarget hands in abuse reports until one opens a case, and returns its id. Reports about a new address may be unclear.
func (s *scene) reportTarget(t *testing.T) string {
	t.Helper()
	var taken struct {
		Report struct{ Result, Why, Case string }
	}
	wait.Poll{Pause: 10 * time.Second, Limit: 5 * time.Minute}.Succeeds(t, "a report opens a case", func() error {
		line := fmt.Sprintf("%s sshd[1]: Failed password for root from %s\n", time.Now().UTC().Format(time.RFC3339), s.target.Addresses[0])
		if err := s.api.Upload(t.Context(), "/v1/reports", strings.NewReader(line), &taken); err != nil || taken.Report.Case != "" {
			return err
		}
		return fmt.Errorf("%+v", taken.Report)
	})
	return taken.Report.Case
}
