package sense

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// ceilingSets are all ceilings that somebody has set. The most specific one counts for a VM. The order is: the VM itself, its account, the
// longest prefix that contains one of its addresses, a shorter prefix, the fleet.
type ceilingSets struct {
	fleet         Ceilings // including the defaults
	setForFleet   Ceilings
	accounts, vms map[string]Ceilings
	prefixes      []prefixCeilings // the shortest first
}

type prefixCeilings struct {
	netip.Prefix
	Ceilings
}

func ceilingSetsOf(view *fsm.View) *ceilingSets {
	s := &ceilingSets{fleet: Ceilings{}, accounts: map[string]Ceilings{}, vms: map[string]Ceilings{}}
	for _, k := range kindsWithCeilings() {
		s.fleet[k.ID] = 0
	}
	for _, r := range detect.Rules() {
		s.fleet[r.ID] = r.Ceiling
	}
	s.fleet[incident.Spread] = spreadCeiling
	for o, set := range kindCeilings.All(view) {
		scope, id, _ := strings.Cut(o.ID, ":")
		switch scope + ":" {
		case ofFleet + ":":
			s.fleet.merge(set)
			s.setForFleet = set
		case ofAccount:
			s.accounts[id] = set
		case ofVM:
			s.vms[id] = set
		case ofPrefix:
			if p, err := netip.ParsePrefix(strings.Replace(id, "_", "/", 1)); err == nil {
				s.prefixes = append(s.prefixes, prefixCeilings{p, set})
			}
		}
	}
	slices.SortStableFunc(s.prefixes, func(a, b prefixCeilings) int { return cmp.Compare(a.Bits(), b.Bits()) })
	return s
}

// of returns the ceilings of a VM. own is false if only the ceilings of the fleet apply.
func (s *ceilingSets) of(vm *fsm.VM) (all Ceilings, own bool) {
	return s.merged(vm.ID, vm.Owner, vm.OwnAddresses)
}

func (s *ceilingSets) merged(vm, account string, addresses func() []netip.Prefix) (all Ceilings, own bool) {
	set := s.specific(vm, account, addresses)
	if len(set) == 0 {
		return s.fleet, false
	}
	all = maps.Clone(s.fleet)
	all.merge(set)
	return all, true
}

// specific returns the ceilings that are set for a VM, its account or its prefixes.
func (s *ceilingSets) specific(vm, account string, addresses func() []netip.Prefix) Ceilings {
	var sets []Ceilings
	if len(s.prefixes) > 0 {
		has := addresses()
		for _, p := range s.prefixes {
			if slices.ContainsFunc(has, func(a netip.Prefix) bool { return p.Bits() <= a.Bits() && p.Contains(a.Addr()) }) {
				sets = append(sets, p.Ceilings)
			}
		}
	}
	if set, given := s.accounts[account]; given && account != "" {
		sets = append(sets, set)
	}
	if set, given := s.vms[vm]; given && vm != "" {
		sets = append(sets, set)
	}
	if len(sets) == 0 {
		return nil
	}
	all := Ceilings{}
	for _, set := range sets {
		maps.Copy(all, set)
	}
	return all
}

// merge overwrites ceilings with more specific ones. It ignores kinds that only a newer build has.
func (c Ceilings) merge(set Ceilings) {
	for kind, v := range set {
		if _, known := c[kind]; known {
			c[kind] = v
		}
	}
}

// sudden returns the least values that count as a sudden change. It takes the result of specific.
func (s *ceilingSets) sudden(specific Ceilings) Ceilings {
	all := Ceilings{}
	for _, r := range adjusted(adjusted(detect.Rules(), s.setForFleet, nil), specific, nil) {
		if r.Sudden > 0 {
			all[r.ID] = r.Sudden
		}
	}
	return all
}
