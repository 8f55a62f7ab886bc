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

// thresholdSets are all thresholds that somebody has set. The most specific one counts for a VM. The order is: the VM itself, its account,
// the longest prefix that contains one of its addresses, a shorter prefix, the fleet.
type thresholdSets struct {
	fleet         Thresholds // including the defaults
	setForFleet   Thresholds
	accounts, vms map[string]Thresholds
	prefixes      []prefixThresholds // the shortest first
}

type prefixThresholds struct {
	netip.Prefix
	Thresholds
}

func thresholdSetsOf(view *fsm.View) *thresholdSets {
	s := &thresholdSets{fleet: Thresholds{}, accounts: map[string]Thresholds{}, vms: map[string]Thresholds{}}
	for _, k := range kindsWithThresholds() {
		s.fleet[k.ID] = 0
	}
	for _, r := range detect.Rules() {
		s.fleet[r.ID] = r.Threshold
	}
	s.fleet[incident.Spread] = spreadThreshold
	for o, set := range kindThresholds.All(view) {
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
				s.prefixes = append(s.prefixes, prefixThresholds{p, set})
			}
		}
	}
	slices.SortStableFunc(s.prefixes, func(a, b prefixThresholds) int { return cmp.Compare(a.Bits(), b.Bits()) })
	return s
}

// of returns the thresholds of a VM. own is false if only the thresholds of the fleet apply.
func (s *thresholdSets) of(vm *fsm.VM) (all Thresholds, own bool) {
	return s.merged(vm.ID, vm.Owner, vm.OwnAddresses)
}

func (s *thresholdSets) merged(vm, account string, addresses func() []netip.Prefix) (all Thresholds, own bool) {
	set := s.specific(vm, account, addresses)
	if len(set) == 0 {
		return s.fleet, false
	}
	all = maps.Clone(s.fleet)
	all.merge(set)
	return all, true
}

// specific returns the thresholds that are set for a VM, its account or its prefixes.
func (s *thresholdSets) specific(vm, account string, addresses func() []netip.Prefix) Thresholds {
	var sets []Thresholds
	if len(s.prefixes) > 0 {
		has := addresses()
		for _, p := range s.prefixes {
			if slices.ContainsFunc(has, func(a netip.Prefix) bool { return p.Bits() <= a.Bits() && p.Contains(a.Addr()) }) {
				sets = append(sets, p.Thresholds)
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
	all := Thresholds{}
	for _, set := range sets {
		maps.Copy(all, set)
	}
	return all
}

// merge overwrites thresholds with more specific ones. It ignores kinds that only a newer build has.
func (c Thresholds) merge(set Thresholds) {
	for kind, v := range set {
		if _, known := c[kind]; known {
			c[kind] = v
		}
	}
}

// sudden returns the least values that count as a sudden change. It takes the result of specific.
func (s *thresholdSets) sudden(specific Thresholds) Thresholds {
	all := Thresholds{}
	for _, r := range adjusted(adjusted(detect.Rules(), s.setForFleet, nil), specific, nil) {
		if r.Sudden > 0 {
			all[r.ID] = r.Sudden
		}
	}
	return all
}
