package idscope

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// Machine describes a newly installed machine that may replace a lost node.
type Machine struct {
	Scope    fsm.IDScope // with the driver's default prefix
	Name     string
	Replaced []string             // the nodes of the backup that had its address
	MACs     map[string][]fsm.MAC // of its VMs, by number
}

// PrefixIn returns the prefix that the machine's VMs have in a backup. A reinstalled hypervisor has a new scope, so its name, its address
// and its VMs say which node it replaces. If they contradict each other, or say nothing and there is a choice, the error lists the choices.
func (m *Machine) PrefixIn(backup *fsm.View) (string, error) {
	all, matching := map[string][]string{}, map[string][]string{} // nodes by prefix
	for n := range backup.Members() {
		for _, s := range n.IDScopes {
			if sameScope(s, m.Scope) {
				return s.Prefix, nil
			}
			if s.Driver != m.Scope.Driver {
				continue
			}
			all[s.Prefix] = append(all[s.Prefix], n.ID)
			if n.ID == m.Name || n.Name == m.Name || slices.Contains(m.Replaced, n.ID) || m.hasVMOf(backup, n.ID, s.Prefix) {
				matching[s.Prefix] = append(matching[s.Prefix], n.ID)
			}
		}
	}
	recognized := len(matching) > 0
	if !recognized {
		matching = all
	}
	prefixes := slices.Sorted(maps.Keys(matching))
	switch {
	case len(prefixes) == 0:
		return m.Scope.Prefix, nil
	case len(prefixes) == 1 && (recognized || !m.collides(backup, prefixes[0])):
		return prefixes[0], nil
	}
	var choices []string
	for _, prefix := range prefixes {
		choices = append(choices, fmt.Sprintf("%q for %s", prefix, strings.Join(matching[prefix], ", ")))
	}
	return "", fmt.Errorf("it is not clear which node this machine replaces, and the backup's VM ids begin with %s",
		strings.Join(choices, "; "))
}

// collides reports whether a prefix would give one of the machine's VMs an id that the backup has.
func (m *Machine) collides(backup *fsm.View, prefix string) bool {
	for number := range m.MACs {
		if _, taken := backup.VM(prefix + number); taken {
			return true
		}
	}
	return false
}

func (m *Machine) hasVMOf(backup *fsm.View, node, prefix string) bool {
	for vm := range backup.VMsOn(node) {
		here := m.MACs[strings.TrimPrefix(vm.ID, prefix)]
		if slices.ContainsFunc(vm.MACs(), func(mac fsm.MAC) bool { return slices.Contains(here, mac) }) {
			return true
		}
	}
	return false
}

// lostVMs returns Usage.Lost. inUse are the scopes of the members.
func lostVMs(view *fsm.View, inUse []fsm.IDScope) (lost []string) {
	for vm := range view.VMs("") {
		if vm.State != fsm.VMLost || len(vm.MACs()) == 0 || len(lost) == maxIDs/2 {
			continue
		}
		own, numbered := scopeOf(view, vm)
		if numbered && !slices.ContainsFunc(inUse, func(s fsm.IDScope) bool { return s.Prefix == own.Prefix }) {
			lost = append(lost, digest(vm.ID+" "+vm.MACs()[0].String()))
		}
	}
	slices.Sort(lost)
	return lost
}

// PrefixOfLost returns the prefix under which a joining machine's VMs were lost with their node, or "" unless there is exactly one. With
// it, they keep their ids, and so their blocks and their services in the billing system.
func (u *Usage) PrefixOfLost(m *Machine) (prefix string) {
	for _, s := range u.Scopes {
		switch {
		case sameScope(s, m.Scope): // its cluster has a prefix
			return ""
		case s.Driver != m.Scope.Driver || s.Prefix == prefix || !u.hasLost(s.Prefix, m):
		case prefix != "":
			return ""
		default:
			prefix = s.Prefix
		}
	}
	return prefix
}

// hasLost reports whether most of the machine's VMs were lost under a prefix. One rescued VM must not rename the others on a busy server.
func (u *Usage) hasLost(prefix string, m *Machine) bool {
	count := 0
	for number, macs := range m.MACs {
		wasLost := func(mac fsm.MAC) bool {
			_, found := slices.BinarySearch(u.Lost, digest(prefix+number+" "+mac.String()))
			return found
		}
		if slices.ContainsFunc(macs, wasLost) {
			count++
		}
	}
	return 2*count > len(m.MACs)
}
