package openstack

import (
	"testing"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/services"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/platforms"
)

func (s *scene) testLifecycle(t *testing.T) {
	ctx, nova, id := t.Context(), s.target.compute, s.target.ID
	s.target.moveTo(t, "node1")
	operations := []platforms.Operation{
		s.action("rename", "ACTIVE", func() error { return servers.Update(ctx, nova, id, servers.UpdateOpts{Name: "blog"}).Err }),
		s.action("reboot", "ACTIVE", func() error { return servers.Reboot(ctx, nova, id, servers.RebootOpts{Type: servers.HardReboot}).Err }),
		s.action("pause", "PAUSED", func() error { return servers.Pause(ctx, nova, id).Err }),
		s.action("unpause", "ACTIVE", func() error { return servers.Unpause(ctx, nova, id).Err }),
		s.action("suspend", "SUSPENDED", func() error { return servers.Suspend(ctx, nova, id).Err }),
		s.action("resume", "ACTIVE", func() error { return servers.Resume(ctx, nova, id).Err }),
		s.action("stop", "SHUTOFF", func() error { return servers.Stop(ctx, nova, id).Err }),
		s.action("start", "ACTIVE", func() error { return servers.Start(ctx, nova, id).Err }),
		s.action("rescue", "RESCUE", func() error { return servers.Rescue(ctx, nova, id, servers.RescueOpts{}).Err }),
		s.action("unrescue", "ACTIVE", func() error { return servers.Unrescue(ctx, nova, id).Err }),
		s.action("rebuild", "ACTIVE", func() error {
			return servers.Rebuild(ctx, nova, id, servers.RebuildOpts{ImageRef: s.target.imageID}).Err
		}),
		{Name: "replace the port", Do: s.replacePort},
		s.liveMigration("node2"),
		s.action("resize", "VERIFY_RESIZE", func() error { return servers.Resize(ctx, nova, id, servers.ResizeOpts{FlavorRef: "large"}).Err }),
		s.action("revert the resize", "ACTIVE", func() error { return servers.RevertResize(ctx, nova, id).Err }),
		s.action("cold migration", "VERIFY_RESIZE", func() error { return servers.Migrate(ctx, s.admin.compute, id).Err }),
		s.action("confirm the migration", "ACTIVE", func() error { return servers.ConfirmResize(ctx, nova, id).Err }),
		{Name: "live migration to a node without its agent", Node: "node2", Do: func(t *testing.T) {
			s.nodes[1].must(t, "sed", "-i", `/^hook_timeout/a hook_strict = false`, "/etc/palisade/palisade.toml")
			s.nodes[1].withoutAgent(t, func() { s.target.moveTo(t, "node2") })
		}},
		s.action("shelve", "SHELVED_OFFLOADED", func() error { return servers.Shelve(ctx, nova, id).Err }),
		s.action("unshelve", "ACTIVE", func() error { return servers.Unshelve(ctx, nova, id, servers.UnshelveOpts{}).Err }),
		{Name: "evacuate", Do: s.evacuate, Node: "node1"},
		s.action("delete", "DELETED", func() error { return servers.Delete(ctx, nova, id).Err }),
		platforms.NextCustomer(s.replaceTarget),
	}
	s.conform(t, s.recorded(t, operations)...)
}

// replaceTarget gives the deleted target's floating address to a server of a new tenant, and returns that tenant's account.
func (s *scene) replaceTarget(t *testing.T) string {
	check(t, floatingips.Delete(t.Context(), s.target.network, s.target.floatingID).Err)
	*s.target = *s.addServer(t, "next", platforms.Target, s.target.Addresses[0].String())
	return "openstack:" + s.target.port.ProjectID
}

// action is a request to Nova that leads to a status.
func (s *scene) action(name, status string, request func() error) platforms.Operation {
	return platforms.Operation{Name: name, Stops: !runsIn(status), Do: func(t *testing.T) {
		check(t, request())
		s.target.await(t, status)
		if host := s.target.show(t).Host; runsIn(status) {
			s.awaitTarget(t, "is on "+host, func(vm *client.VM) bool { return vm.Node == host })
		}
	}}
}

func (s *scene) liveMigration(to string) platforms.Operation {
	return platforms.Operation{Name: "live migration", Node: to, Do: func(t *testing.T) { s.target.moveTo(t, to) }}
}

// replacePort gives the running target a NIC with a new MAC address and a new tap. The guest uses it as soon as it appears.
func (s *scene) replacePort(t *testing.T) {
	s.target.detach(t, s.target.port)
	await(t, "the guest waits for its NIC", func() error {
		_, err := s.target.console("(until ip link show eth0; do sleep 0.1; done && sh /network &) >/dev/null 2>&1")
		return err
	})
	s.target.port = s.target.addPort(t, s.target.networkID, serverAddress, "")
	s.target.routeToPort(t)
	s.target.attach(t, s.target.port)
}

// evacuate cuts the power of the target's node, and lets Nova rebuild the target on the other one.
func (s *scene) evacuate(t *testing.T) {
	ctx, nova := t.Context(), s.admin.compute
	s.target.moveTo(t, "node2")
	s.nodes[1].powerOff()
	s.nodes = s.nodes[:1]
	page, err := services.List(nova, services.ListOpts{Host: "node2"}).AllPages(ctx)
	check(t, err)
	dead, err := services.ExtractServices(page)
	check(t, err)
	check(t, services.Update(ctx, nova, dead[0].ID, services.UpdateOpts{ForcedDown: true}).Err)
	legacy := *nova
	legacy.Microversion = "2.13" // the last one with onSharedStorage, which gophercloud always sends
	check(t, servers.Evacuate(ctx, &legacy, s.target.ID, servers.EvacuateOpts{}).Err)
	s.target.await(t, "ACTIVE")
}
