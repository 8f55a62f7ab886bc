package inventory

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// several is the driver of a node with more than one hypervisor.
type several struct {
	log     *slog.Logger
	drivers []Driver

	mu      sync.Mutex // guards the fields below, and makes the drivers report one at a time
	last    []Report   // by driver
	given   []bool     // the driver has reported
	doubled map[string]bool
}

// Several returns a driver that reports the VMs of all drivers. It reports nothing until each of them has reported once, because a VM that
// is not in a report counts as gone. If two of them report the same VM, the report of the first one counts.
func Several(log *slog.Logger, drivers ...Driver) Driver {
	return &several{log: log, drivers: drivers, last: make([]Report, len(drivers)), given: make([]bool, len(drivers)),
		doubled: map[string]bool{}}
}

// Run implements Driver. If one of the drivers can't work at all, the others are ended.
func (s *several) Run(ctx context.Context, report func(Report)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(s.drivers))
	var wg sync.WaitGroup
	for i, d := range s.drivers {
		wg.Go(func() {
			errs[i] = d.Run(ctx, func(r Report) { s.take(i, r, report) })
			if errs[i] != nil {
				cancel()
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// Failing returns which of the drivers can't read their hypervisors, and why, or "".
func (s *several) Failing() string {
	var all []string
	for _, d := range s.drivers {
		if h, ok := d.(interface{ Failing() string }); ok {
			if why := h.Failing(); why != "" {
				all = append(all, why)
			}
		}
	}
	return strings.Join(all, "; ")
}

// Incomplete reports whether one of the drivers leaves out VMs for now.
func (s *several) Incomplete() bool {
	return slices.ContainsFunc(s.drivers, func(d Driver) bool {
		partial, ok := d.(interface{ Incomplete() bool })
		return ok && partial.Incomplete()
	})
}

// VLANs returns the VLANs that the configs of this node's VMs name, by bridge.
func (s *several) VLANs() map[string][]uint16 {
	all := map[string][]uint16{}
	for _, d := range s.drivers {
		if source, ok := d.(interface{ VLANs() map[string][]uint16 }); ok {
			for bridge, vlans := range source.VLANs() {
				all[bridge] = append(all[bridge], vlans...)
			}
		}
	}
	return all
}

// take records the report of one driver, and reports the VMs of all. Arrivals and deletions from before all drivers have reported are kept
// for the first report.
func (s *several) take(i int, r Report, report func(Report)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.given[i] || slices.Contains(s.given, false) {
		r.Arrived = append(slices.Clone(s.last[i].Arrived), r.Arrived...)
		r.Deleted = slices.Concat(s.last[i].Deleted, r.Deleted)
	}
	s.last[i], s.given[i] = r, true
	if slices.Contains(s.given, false) {
		return
	}
	all := Report{Found: r.Found}
	owner := make(map[string]int)
	for d, r := range s.last {
		for _, vm := range r.VMs {
			if first, taken := owner[vm.ID]; taken {
				if !s.doubled[vm.ID] && first != d {
					s.doubled[vm.ID] = true
					s.log.Warn("two inventories of this node report the same VM; the one that is named first in the config counts", "vm", vm.ID)
				}
				continue
			}
			owner[vm.ID] = d
			all.VMs = append(all.VMs, vm)
		}
	}
	for d := range s.last {
		for _, id := range s.last[d].Arrived {
			if of, ok := owner[id]; ok && of == d && !slices.Contains(all.Arrived, id) {
				if at := slices.IndexFunc(s.last[d].VMs, func(v VM) bool { return v.ID == id }); s.last[d].VMs[at].Here() {
					all.Arrived = append(all.Arrived, id)
				}
			}
		}
		for _, id := range s.last[d].Deleted {
			if of, listed := owner[id]; !listed || of == d { // otherwise another driver still has the VM
				all.Deleted = append(all.Deleted, id)
			}
		}
		s.last[d].Arrived, s.last[d].Deleted = nil, nil
	}
	Sort(all.VMs)
	slices.Sort(all.Arrived)
	slices.Sort(all.Deleted)
	all.Deleted = slices.Compact(all.Deleted)
	report(all)
}
