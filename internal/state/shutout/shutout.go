// Package shutout finds the senders that one filter allows and another one shuts out, and the command that would keep them in.
package shutout

import (
	"iter"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
)

// Lockout is a filter whose allowed senders would lose ports.
type Lockout struct {
	Filter  *fsm.Block
	Ports   []fsm.PortRange // those that both filters name
	Senders []netip.Prefix
}

// maxFound limits the work for a filter on many VMs.
const maxFound = 16

// Find returns the first filters with allowed senders who reach a port now, and would not with b. That is a new filter, or the next
// version of a stored one. Lists count with their present content.
func Find(v *fsm.View, b *fsm.Block) (found []Lockout) {
	if !b.IsFilter() {
		return nil
	}
	common := map[string]*netipx.IPSet{} // by list, because thousands of filters may name one
	for other, vm := range allowingBeside(v, b) {
		ports := other.SharedPorts(&b.Terms)
		addsUp := v.AllowedSendersAddUp() && !b.KeepsOutSenders() && (other.Target == b.Target || b.Target.ToVM == "")
		if len(ports) == 0 || addsUp || !concurrent(other, b) {
			continue
		}
		atRisk, known := common[other.SenderList()]
		if !known || other.SenderList() == "" {
			atRisk = endangered(v, b, other)
			common[other.SenderList()] = atRisk
		}
		if lost := lostSenders(v, b, other, vm, atRisk); len(lost) > 0 {
			found = append(found, Lockout{other, ports, lost})
		}
		if len(found) == maxFound {
			break
		}
	}
	return found
}

// allowingBeside iterates over the other open filters that allow senders to a VM of b, each once. It gives the VM if the pair is about one.
func allowingBeside(v *fsm.View, b *fsm.Block) iter.Seq2[*fsm.Block, *fsm.VM] {
	return func(yield func(*fsm.Block, *fsm.VM) bool) {
		own, _ := v.VM(b.Target.ToVM)
		for other := range v.Filters() {
			if other.ID == b.ID || other.Shape() != fsm.ShapeAllowOnly {
				continue
			}
			vm := own
			if vm == nil {
				vm, _ = v.VM(other.Target.ToVM)
			}
			if shareVM(v, b, other, vm) && !yield(other, vm) {
				return
			}
		}
	}
}

func shareVM(v *fsm.View, b, other *fsm.Block, vm *fsm.VM) bool {
	switch {
	case b.Target == other.Target:
		return true
	case b.Target.AllVMs:
		for receiver := range v.Receivers(other.Target) {
			if !v.SparedFrom(b, receiver) {
				return true
			}
		}
		return false
	case vm == nil || vm.State == fsm.VMGone && b.Target.ToVM == "":
		return false
	}
	targets := fsm.FilterTargets(vm)
	return slices.Contains(targets, b.Target) && slices.Contains(targets, other.Target)
}

// concurrent reports whether two open blocks will be in force at the same time.
func concurrent(a, b *fsm.Block) bool {
	endsBefore := func(x, y *fsm.Block) bool {
		return y.State == fsm.BlockPending && !x.EndsAt.IsZero() && !x.EndsAt.After(y.StartsAt)
	}
	return !endsBefore(a, b) && !endsBefore(b, a)
}

// endangered returns those of a filter's allowed senders that b alone would drop.
func endangered(v *fsm.View, b, allowing *fsm.Block) *netipx.IPSet {
	all, protected := setOf(v, allowing.Senders()), v.AlwaysAllowedSenders()
	var out netipx.IPSetBuilder
	if named := namedAmong(v, b, all); b.KeepsOutSenders() {
		out.AddSet(named)
		protected = v.ProtectedPrefixes()
	} else {
		out.AddSet(all)
		out.RemoveSet(named)
	}
	for _, p := range protected {
		out.RemovePrefix(p.Prefix)
	}
	return finish(&out)
}

// lostSenders returns those of some senders who reach a port of both filters now, and would not with b. vm may be nil.
func lostSenders(v *fsm.View, b, allowing *fsm.Block, vm *fsm.VM, senders *netipx.IPSet) []netip.Prefix {
	if len(senders.Ranges()) == 0 {
		return nil
	}
	targets := []fsm.Target{allowing.Target}
	if vm != nil {
		targets = fsm.FilterTargets(vm)
	}
	var before []*fsm.Block
	for _, t := range append(targets, fsm.Target{AllVMs: true}) {
		for f := range v.OpenOn(t) {
			counts := f.State == fsm.BlockActive || f.ID == allowing.ID || f.ID == b.ID
			if counts && f.IsFilter() && (vm == nil || !v.SparedFrom(f, vm)) {
				before = append(before, f)
			}
		}
	}
	after := append(slices.DeleteFunc(slices.Clone(before), func(f *fsm.Block) bool { return f.ID == b.ID }), b)
	slices.SortStableFunc(after, func(x, y *fsm.Block) int { return slices.Index(targets, x.Target) - slices.Index(targets, y.Target) })
	var lost netipx.IPSetBuilder
	for _, port := range samplePorts(allowing.SharedPorts(&b.Terms), slices.Concat(before, after)) {
		var here netipx.IPSetBuilder
		here.AddSet(reaching(v, before, port, senders))
		here.RemoveSet(reaching(v, after, port, senders))
		lost.AddSet(finish(&here))
	}
	return finish(&lost).Prefixes()
}

// samplePorts returns one port of each part of some ranges in which no filter begins or ends.
func samplePorts(ranges []fsm.PortRange, filters []*fsm.Block) (samples []fsm.PortRange) {
	for _, r := range ranges {
		edges := []uint16{r.First}
		for _, f := range filters {
			for _, p := range f.Ports {
				edges = append(edges, p.First, p.End()+1)
			}
		}
		slices.Sort(edges)
		for _, port := range slices.Compact(edges) {
			if r.Contains(r.Protocol, port) {
				samples = append(samples, fsm.PortRange{Protocol: r.Protocol, First: port, Last: port})
			}
		}
	}
	return samples
}

// reaching returns those of some senders who pass filters at one port. It is View.Match for sets of senders, and for filters that are not
// stored. Those that allow senders are in the order of fsm.FilterTargets.
func reaching(v *fsm.View, filters []*fsm.Block, port fsm.PortRange, senders *netipx.IPSet) *netipx.IPSet {
	var passing, allowed netipx.IPSetBuilder
	var deciding fsm.Target
	passing.AddSet(senders)
	for _, f := range filters {
		switch {
		case len(f.Ports) > 0 && !f.HasPort(port.Protocol, port.First):
		case f.KeepsOutSenders():
			passing.RemoveSet(namedAmong(v, f, senders))
		case !v.AllowedSendersAddUp():
			passing.Intersect(among(v, f.Senders(), senders))
		case deciding == fsm.Target{} || deciding == f.Target:
			deciding = f.Target
			allowed.AddSet(among(v, f.Senders(), senders))
		}
	}
	if deciding != (fsm.Target{}) {
		passing.Intersect(finish(&allowed))
	}
	return finish(&passing)
}

// ShareSenders reports whether two filters name a common address now.
func ShareSenders(v *fsm.View, a, b *fsm.Block) bool {
	return len(namedAmong(v, b, setOf(v, a.Senders())).Ranges()) > 0
}

// namedAmong returns the addresses of a set that a filter names, without those that exemptions let past it.
func namedAmong(v *fsm.View, b *fsm.Block, set *netipx.IPSet) *netipx.IPSet {
	var out netipx.IPSetBuilder
	out.AddSet(among(v, b.Senders(), set))
	for _, p := range v.SparedSenders(b) {
		out.RemovePrefix(p)
	}
	return finish(&out)
}

func setOf(v *fsm.View, senders *fsm.Senders) *netipx.IPSet {
	var set netipx.IPSetBuilder
	_, listed, _ := v.List(senders.List)
	for _, p := range slices.AppendSeq(slices.Clone(senders.Prefixes), listed.All()) {
		set.AddPrefix(p)
	}
	return finish(&set)
}

// among returns the addresses of a set that senders include. It reads only those parts of a list that the set touches.
func among(v *fsm.View, senders *fsm.Senders, set *netipx.IPSet) *netipx.IPSet {
	var out netipx.IPSetBuilder
	_, listed, isList := v.List(senders.List)
	if !isList {
		out.AddSet(setOf(v, senders))
		out.Intersect(set)
		return finish(&out)
	}
	for _, p := range set.Prefixes() {
		if _, covered := listed.Covering(p); covered {
			out.AddPrefix(p)
			continue
		}
		for inner := range listed.Within(p) {
			out.AddPrefix(inner)
		}
	}
	return finish(&out)
}

func finish(b *netipx.IPSetBuilder) *netipx.IPSet {
	set, _ := b.IPSet() // it only reports invalid prefixes, and the state has none
	return set
}
