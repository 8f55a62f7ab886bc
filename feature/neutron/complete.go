package neutron

import (
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/platform"
)

// checkComplete refuses a snapshot that shows only a part of the cloud. Neutron does not refuse a credential that has lost its role: it
// lists only that project's objects. A few may be missing, because they were deleted during the round.
func checkComplete(before *fsm.View, s *cloud.Snapshot) error {
	listed := make(map[string]bool, len(s.Ports))
	for i := range s.Ports {
		listed[tapOf(&s.Ports[i])] = true
	}
	for _, f := range s.FloatingIPs {
		listed[f.ID] = true
	}
	for _, r := range s.Routers {
		listed[r.ID] = true
	}
	for _, n := range s.Subnets {
		listed[n.ID] = true
	}
	expected := expectedObjects(before, s)
	if showsSeveralProjects(before, s) {
		delete(expected, runningPorts) // a tenant can delete ports and keep their taps, which must not fail every round
	}
	for _, what := range slices.Sorted(maps.Keys(expected)) {
		all := len(expected[what])
		if missing := len(slices.DeleteFunc(expected[what], func(id string) bool { return listed[id] })); 2*missing >= all {
			return fmt.Errorf("it does not list %d of %d %s; the credential must see all projects of this cloud", missing, all, what)
		}
	}
	return nil
}

const runningPorts = "ports of running VMs"

// showsSeveralProjects reports whether a snapshot has the ports of VMs from more than one project.
func showsSeveralProjects(view *fsm.View, s *cloud.Snapshot) bool {
	first := ""
	for i := range s.Ports {
		if port := &s.Ports[i]; port.Project != first && vmWith(view, port) != nil {
			if first != "" {
				return true
			}
			first = port.Project
		}
	}
	return false
}

// expectedObjects returns the taps and ids that must exist, by their description.
func expectedObjects(before *fsm.View, s *cloud.Snapshot) map[string][]string {
	expected := map[string][]string{}
	expect := func(what, id string) { expected[what] = append(expected[what], id) }
	for vm := range before.VMs("") {
		for _, n := range vm.NICs {
			if vm.State == fsm.VMRunning && n.ManagedBy == platform.OpenStack && fsm.FixedTap(n.Tap) {
				expect(runningPorts, n.Tap)
			}
		}
	}
	for i := range s.Ports {
		port := &s.Ports[i]
		for _, ip := range port.FixedIPs {
			expect("subnets of ports", ip.Subnet)
		}
		switch {
		case port.Project != "": // a tenant could fail each round with made-up device ids
		case port.DeviceOwner == cloud.OwnerFloatingIP:
			expect("floating addresses", port.Device)
		case port.DeviceOwner == cloud.OwnerGateway:
			expect("routers", port.Device)
		}
	}
	return expected
}
