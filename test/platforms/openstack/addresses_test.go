package openstack

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/ports"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/platforms"
)

func (s *scene) testAddresses(t *testing.T) {
	credential := s.addCredential(t)
	s.connectNeutron(t, credential)
	t.Run("guide", s.testGuide)
	t.Run("read-only", func(t *testing.T) { testReadOnly(t, credential) })
	t.Run("a floating address moves", s.testFloatingMoves)
	t.Run("a stale declaration", s.testStaleDeclaration)
	t.Run("NAT", s.testGatewayReport)
	t.Run("a squatter", s.testSquatter)
	t.Run("a virtual address", s.testVirtualAddress)
	t.Run("a tenant's credential", s.testTenantCredential)
	s.connectNeutron(t, credential)
	t.Log("\n" + s.palisade(t, "vm", "ls") + "\n" + s.palisade(t, "vm", "ls", "--address", "203.0.113.0/24"))
}

func (s *scene) testGuide(t *testing.T) {
	project := s.target.show(t).TenantID
	platforms.Walkthrough{
		Guide: guide, Owner: "openstack:" + project,
		Shell: func(t *testing.T, script string) { t.Log("\n" + s.nodes[0].must(t, "sh", "-ec", script)) },
	}.Finish(t, platforms.Platform{API: s.api, Outside: outside, Target: &s.target.Guest, Bystander: &s.bystander.Guest})
}

// swapFloating has each tenant release their floating address, and get the other's.
func (s *scene) swapFloating(t *testing.T) {
	t.Helper()
	both := []*server{s.bystander, s.target}
	for _, one := range both {
		check(t, floatingips.Delete(t.Context(), one.network, one.floatingID).Err)
	}
	s.target.Addresses, s.bystander.Addresses = s.bystander.Addresses, s.target.Addresses
	for _, one := range both {
		floating, err := floatingips.Create(t.Context(), s.admin.network, floatingips.CreateOpts{
			FloatingNetworkID: s.publicID, FloatingIP: one.Addresses[0].String(), ProjectID: one.port.ProjectID,
		}).Extract()
		check(t, err)
		one.floatingID = floating.ID
		one.routeToPort(t)
	}
}

func (s *scene) moveFloating(t *testing.T, move func(*testing.T)) {
	t.Helper()
	const clearance = 130 * time.Second // the error of a reporter's clock, and the delay of polling on a busy machine
	p := platforms.Platform{API: s.api, Outside: outside, Target: &s.target.Guest, Bystander: &s.bystander.Guest}
	platforms.RunAddressMove(t, p, platforms.AddressMove{Address: s.target.Addresses[0], Do: move, Clearance: clearance})
}

func (s *scene) testFloatingMoves(t *testing.T) {
	s.moveFloating(t, func(t *testing.T) {
		s.swapFloating(t)
		if r := s.report(t, s.bystander.Addresses[0].String()); r.Result != "unclear" {
			t.Errorf("a report about the moment of the move: %+v", r)
		}
	})
}

// The rules must lack the address before it moves, because the fleet learns of that only afterwards.
func (s *scene) testStaleDeclaration(t *testing.T) {
	address := s.target.Addresses[0].String()
	s.palisade(t, "vm", "set", s.target.ID, "--address", address)
	defer s.palisade(t, "vm", "set", s.target.ID, "--no-addresses")
	s.awaitTarget(t, "has an overruled address", func(vm *client.VM) bool { return slices.Contains(vm.Overruled, address) })
	s.swapFloating(t)
	wait.Poll{Pause: time.Second}.Succeeds(t, "staff see the conflict", func() error {
		status, _ := s.nodes[0].try("palisade", "status")
		if !strings.Contains(status, "address_conflict") {
			return errors.New(status)
		}
		return nil
	})
	s.conform(t)
}

type finding struct{ Result, Why, Owner string }

func (s *scene) report(t *testing.T, address string) finding {
	t.Helper()
	var taken struct{ Report finding }
	line := fmt.Sprintf("%s sshd[1]: Failed password for root from %s\n", time.Now().UTC().Format(time.RFC3339), address)
	check(t, s.api.Upload(t.Context(), "/v1/reports", strings.NewReader(line), &taken))
	t.Logf("%s: %+v", address, taken.Report)
	return taken.Report
}

func (s *scene) testGatewayReport(t *testing.T) {
	router, err := routers.Get(t.Context(), s.target.network, s.target.routerID).Extract()
	check(t, err)
	if r := s.report(t, router.GatewayInfo.ExternalFixedIPs[0].IPAddress); r.Result != "unclear" || r.Owner != "openstack:"+router.ProjectID {
		t.Errorf("a report about the target's router: %+v", r)
	}
	if r := s.report(t, "203.0.113.255"); !strings.Contains(r.Why, "one of our networks") {
		t.Errorf("a report about an address without a holder: %+v", r)
	}
}

func (s *scene) awaitAssignment(t *testing.T, address, use string) {
	t.Helper()
	s.awaitTarget(t, "has "+address+" as "+use, func(vm *client.VM) bool {
		return slices.Contains(vm.Assignments, wire.AssignedAddress{Address: address, Source: "neutron", Use: use})
	})
}

// The target's tenant gives an isolated subnet the hoster's range, and takes the bystander's address there.
func (s *scene) testSquatter(t *testing.T) {
	address := s.bystander.Addresses[0].String()
	port := s.target.addPort(t, s.target.addNetwork(t, "203.0.113.0/24", networks.CreateOpts{}), address, "")
	s.target.attach(t, port)
	defer s.target.detach(t, port)
	s.awaitAssignment(t, address, "allowed")
	var holders struct{ Items []wire.Tenancy }
	check(t, s.api.Get(t.Context(), "/v1/owners", url.Values{"address": {address}, "at": {time.Now().UTC().Format(time.RFC3339)}}, &holders))
	if len(holders.Items) != 1 || holders.Items[0].VM != s.bystander.ID {
		t.Errorf("%s is held by %+v", address, holders.Items)
	}
	for _, id := range []string{s.target.ID, s.bystander.ID} {
		s.palisade(t, "vm", "set", id, "--anti-spoofing", "on")
		defer s.palisade(t, "vm", "set", id, "--anti-spoofing", "inherit")
	}
	s.conform(t)
}

// As with keepalived: the floating address points at a spare port, whose address the server may use.
func (s *scene) testVirtualAddress(t *testing.T) {
	const virtual = "192.168.0.99"
	spare := s.target.addPort(t, s.target.networkID, virtual, "")
	floating, err := floatingips.Create(t.Context(), s.target.network, floatingips.CreateOpts{
		FloatingNetworkID: s.publicID, PortID: spare.ID,
	}).Extract()
	check(t, err)
	pairs := []ports.AddressPair{{IPAddress: virtual}}
	check(t, ports.Update(t.Context(), s.target.network, s.target.port.ID, ports.UpdateOpts{AllowedAddressPairs: &pairs}).Err)
	s.awaitAssignment(t, virtual, "allowed")
	s.awaitAssignment(t, floating.FloatingIP, "translated")
}

// Neutron answers such a credential with one project's ports.
func (s *scene) testTenantCredential(t *testing.T) {
	out, err := s.setCredential(t, "username: blog, password: "+password+", project_name: blog, domain_id: default")
	if !strings.Contains(fmt.Sprint(out, err), "must see all projects") {
		t.Errorf("%s, %v", out, err)
	}
	s.awaitAssignment(t, s.target.Addresses[0].String(), "translated")
}
