package enforce

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Compiler computes the elements that this node's kernel must contain, and how a change of the state changes them. The cost of an Update
// depends on the number of targets that it affects, not on the number of blocks. It is not safe for concurrent use.
type Compiler struct {
	view   *fsm.View
	local  Local
	guards *protectedSet
	// parts has the elements of each blocked target. Blocks on one target share them. Parts that are only a prefix are left out: there can
	// be hundreds of thousands, and their elements follow from the blocks on the prefix alone.
	parts map[part][]Element
	// refs counts the parts that need an element. An element stays while any part needs it.
	refs map[Element]int
	// answers counts the references to elements of reject and redirect blocks, whose packets the node answers.
	answers int
	pages   int // the part of answers that refers to elements of kind Page
	resets  int

	localTaps     map[string]bool    // the fixed taps in local, see fsm.FixedTap
	withFixedTaps map[part][]fsm.NIC // the blocked VMs that have fixed taps in the state, with their NICs

	changedVMs BlockedVMs // for TakeBlockedVMs
}

// NewCompiler returns a compiler that needs no element.
func NewCompiler() *Compiler {
	return &Compiler{parts: make(map[part][]Element), refs: make(map[Element]int)}
}

// Reset compiles everything anew and returns the difference from before. The compiler keeps l, which must not change afterwards.
func (c *Compiler) Reset(v *fsm.View, l Local) Delta {
	old := c.refs
	c.view, c.local, c.guards = v, l, newProtectedSet(v, l)
	c.parts, c.refs = make(map[part][]Element), make(map[Element]int, v.CountActive())
	c.answers, c.pages = 0, 0
	c.localTaps, c.withFixedTaps = fixedTapsOf(l), make(map[part][]fsm.NIC)
	c.changedVMs = BlockedVMs{Complete: true}
	c.resets++
	c.addBlocks()
	c.replaceAll(nil)
	if len(old) == 0 {
		d := Delta{Index: v.Index(), Add: slices.AppendSeq(make([]Element, 0, len(c.refs)), maps.Keys(c.refs))}
		sortElements(d.Add)
		return d
	}
	before := make(map[Element]bool, len(old))
	for e := range old {
		before[e] = true
	}
	for e := range c.refs {
		if !before[e] {
			before[e] = false // not needed before
		}
	}
	return c.delta(before)
}

// addBlocks compiles all blocks in force into an empty compiler.
func (c *Compiler) addBlocks() {
	// Nearly every prefix has one block. Looking for others in the state would take most of the time.
	counts := make(map[netip.Prefix]int, c.view.CountActive())
	var onPrefixes []*fsm.Block
	for b := range c.view.Blocks("") {
		if !c.local.inForce(b) {
			continue
		}
		for p := range c.partsOf(b.Target, b.Kind == fsm.Redirect) {
			if p.onlyPrefix() {
				counts[b.Target.Prefix]++
				onPrefixes = append(onPrefixes, b)
			} else if _, done := c.parts[p]; !done {
				c.replace(p, nil)
			}
		}
	}
	for _, b := range onPrefixes {
		switch p, n := (part{target: b.Target}), counts[b.Target.Prefix]; {
		case n == 1:
			c.exchange(nil, compact(c.local.treat(b, c.identifyFor(p, b))), nil)
		case n > 1:
			c.exchange(nil, c.expand(p), nil)
			delete(counts, b.Target.Prefix) // that was for all its blocks
		}
	}
}

// Update changes the compiler to v and l, given all events since the previous view. It has the same result as Reset, but only looks at what
// the events and the difference in l affect. A change of protected prefixes, protected VMs or networks affects everything. The compiler
// keeps l, which must not change afterwards.
func (c *Compiler) Update(v *fsm.View, events []*fsm.Event, l Local) Delta {
	if c.view == nil || !slices.Equal(l.Guards, c.local.Guards) || l.PagePort != c.local.PagePort || l.Venet != c.local.Venet ||
		!slices.Equal(l.Missing, c.local.Missing) || !slices.Equal(v.Networks(), c.view.Networks()) ||
		!slices.Equal(l.GatewayMACs, c.local.GatewayMACs) || l.ProxmoxPrefix != c.local.ProxmoxPrefix {
		return c.Reset(v, l)
	}
	moved := changedVMs(events, c.local.NICs, l.NICs)
	if c.touchesProtected(v, events, moved) && !newProtectedSet(v, l).equal(c.guards) {
		return c.Reset(v, l)
	}
	here := make(map[part]struct{}) // changed guests and bridge ports, which the node may have to know to answer packets
	for vm := range Changed(c.local.NICs, l.NICs, fsm.SameNICs) {
		here[part{vm: vm}] = struct{}{}
	}
	for vm := range Changed(c.local.Absent, l.Absent, slices.Equal) {
		here[part{vm: vm}] = struct{}{}
	}
	for port := range Changed(c.local.Bridges, l.Bridges, sameMAC) {
		here[part{port: port}] = struct{}{}
	}
	for vm := range vmsWithMACs(v, l, changedMACs(c.view, v, moved)) { // a MAC address is matched only while a single VM has it
		moved[vm] = struct{}{}
	}
	touched := make(map[part]struct{})
	c.touchFixedTaps(l, moved, touched)
	for vm := range moved {
		touched[part{target: fsm.Target{VM: vm}, vm: vm}] = struct{}{}
		for _, at := range []struct {
			view  *fsm.View
			local Local
		}{{c.view, c.local}, {v, l}} {
			known, ok := at.view.VM(vm)
			if ok && known.Owner != "" {
				touched[part{target: fsm.Target{Account: known.Owner}, vm: vm}] = struct{}{}
			}
			if ok {
				for t := range redirectedAround(at.view, at.local, known) {
					touched[part{target: t, vm: vm}] = struct{}{}
				}
				for p := range sameAddress(at.view, at.local, known) {
					touched[p] = struct{}{}
				}
			}
		}
	}
	targets := changedTargets(v, events, c.local.Started, l.Started)
	previous := *c
	c.view, c.local = v, l

	before := make(map[Element]bool, len(targets)+len(touched)+len(here)) // whether each affected element was needed before
	answered := c.answers > 0
	for t, redirects := range targets {
		for p := range c.partsOf(t, redirects) {
			if p.onlyPrefix() {
				c.exchange(previous.expand(p), c.expand(p), before)
			} else {
				touched[p] = struct{}{}
			}
		}
	}
	for p := range touched {
		c.replace(p, before)
	}
	for p := range here {
		c.replace(p, before)
	}
	if answered != (c.answers > 0) {
		c.replaceAll(before)
	}
	return c.delta(before)
}

// changedTargets returns the targets of the blocks in the events, and of the blocks that are in only one of started and startedNow (see
// Local.Started). The value is true if one of these blocks is a redirect.
func changedTargets(v *fsm.View, events []*fsm.Event, started, startedNow map[string]struct{}) map[fsm.Target]bool {
	targets := make(map[fsm.Target]bool, len(events))
	put := func(b *fsm.Block) { targets[b.Target] = targets[b.Target] || b.Kind == fsm.Redirect }
	for _, e := range events {
		if e.Block != nil {
			put(e.Block)
		}
	}
	for _, pair := range [][2]map[string]struct{}{{startedNow, started}, {started, startedNow}} {
		for id := range pair[0] {
			b, ok := v.Block(id)
			if _, both := pair[1][id]; ok && !both {
				put(b)
			}
		}
	}
	return targets
}

// changedVMs returns the VMs in the events, and those whose interfaces on this node have changed.
func changedVMs(events []*fsm.Event, from, to Map[[]fsm.NIC]) map[string]struct{} {
	vms := make(map[string]struct{})
	for _, e := range events {
		if e.VM != nil {
			vms[e.VM.ID] = struct{}{}
		}
	}
	for vm := range Changed(from, to, fsm.SameNICs) {
		vms[vm] = struct{}{}
	}
	return vms
}

// touchesProtected reports whether protected prefixes or VMs may have changed. If not, the caller need not compare all of them.
func (c *Compiler) touchesProtected(v *fsm.View, events []*fsm.Event, vms map[string]struct{}) bool {
	for vm := range vms {
		if _, guarded := v.ProtectedVMs()[vm]; guarded {
			return true
		}
	}
	return slices.ContainsFunc(events, func(e *fsm.Event) bool { return e.Node != nil || e.Guard != nil })
}

// sameAddress iterates over the parts of all VMs that share an address with vm, because droppedHere depends on which VMs have an address.
// Private addresses only count on a node with venet. Parts can be repeated.
func sameAddress(v *fsm.View, l Local, vm *fsm.VM) iter.Seq[part] {
	return func(yield func(part) bool) {
		for _, p := range vm.OwnAddresses() {
			if v.Private(p) && !l.Venet {
				continue
			}
			for other := range v.VMsWithin(p) {
				if !yield(part{target: fsm.Target{VM: other.ID}, vm: other.ID}) ||
					other.Owner != "" && !yield(part{target: fsm.Target{Account: other.Owner}, vm: other.ID}) {
					return
				}
			}
		}
	}
}

func sameMAC(a, b fsm.MAC) bool { return a == b }

// redirectedAround iterates over the prefixes that have a redirect block and may contain the VM. Visitors of the VM then get the page.
func redirectedAround(v *fsm.View, l Local, vm *fsm.VM) iter.Seq[fsm.Target] {
	return func(yield func(fsm.Target) bool) {
		of := func(b *fsm.Block) bool { return b.Kind == fsm.Redirect && b.Target.Prefix.IsValid() }
		for _, b := range v.ApplyingTo(vm) {
			if of(b) && !yield(b.Target) {
				return
			}
		}
		for id := range l.Started {
			if b, ok := v.Block(id); ok && of(b) && !yield(b.Target) {
				return
			}
		}
	}
}

// replace recompiles a part that is kept in c.parts. It passes before on to exchange.
func (c *Compiler) replace(p part, before map[Element]bool) {
	var now []Element
	switch {
	case p.target != fsm.Target{}:
		now = c.expand(p)
		c.trackFixedTaps(p)
		c.noteVM(p)
	case c.answers > 0:
		now = compact(c.local.answering(c.guards, p.vm, p.port))
	}
	c.exchange(c.parts[p], now, before)
	if len(now) > 0 {
		c.parts[p] = now
	} else {
		delete(c.parts, p)
	}
}

// exchange moves the references of a part from its old elements to those that it needs now. Unless before is nil, exchange records in it
// whether each affected element was needed.
func (c *Compiler) exchange(old, now []Element, before map[Element]bool) {
	note := func(e Element) {
		if _, ok := before[e]; !ok && before != nil {
			before[e] = c.refs[e] > 0
		}
	}
	for _, e := range now {
		note(e)
		c.count(e, 1)
	}
	for _, e := range old {
		note(e)
		c.count(e, -1)
	}
}

// replaceAll recompiles all parts that have no target. They have elements only if there are reject or redirect blocks.
func (c *Compiler) replaceAll(before map[Element]bool) {
	for vm := range c.local.NICs.All() {
		c.replace(part{vm: vm}, before)
	}
	for vm := range c.local.Absent.All() {
		c.replace(part{vm: vm}, before)
	}
	for port := range c.local.Bridges.All() {
		c.replace(part{port: port}, before)
	}
}

func (c *Compiler) count(e Element, by int) {
	if e.Treatment != "" {
		t, _ := e.Treatment.Terms()
		if t.Answers() {
			c.answers += by
		}
		if t.Kind == Page {
			c.pages += by
		}
	}
	if c.refs[e] += by; c.refs[e] == 0 {
		delete(c.refs, e)
	}
}

// delta returns the difference between the elements before and now.
func (c *Compiler) delta(before map[Element]bool) Delta {
	d := Delta{Index: c.view.Index()}
	for e, wasNeeded := range before {
		switch needed := c.refs[e] > 0; {
		case needed && !wasNeeded:
			d.Add = append(d.Add, e)
		case wasNeeded && !needed:
			d.Remove = append(d.Remove, e)
		}
	}
	sortElements(d.Add)
	sortElements(d.Remove)
	return d
}

// Elements iterates over all elements, in no order.
func (c *Compiler) Elements() iter.Seq[Element] { return maps.Keys(c.refs) }

// Resets returns how often everything was compiled anew, as after a change of protected prefixes or VMs.
func (c *Compiler) Resets() int { return c.resets }

// Contains reports whether any block needs the element.
func (c *Compiler) Contains(e Element) bool { return c.refs[e] > 0 }

// ShowsPage reports whether the elements send any visitors to the page of this node.
func (c *Compiler) ShowsPage() bool { return c.pages > 0 }

// Answers reports whether the elements make this node answer packets in the place of rejected or redirected targets.
func (c *Compiler) Answers() bool { return c.answers > 0 }

// Len returns the number of elements.
func (c *Compiler) Len() int { return len(c.refs) }

// ElementsOf returns the elements of a block, sorted; none if it is not in force here. Other blocks may need them, too.
func (c *Compiler) ElementsOf(blockID string) []Element {
	if c.view == nil {
		return nil
	}
	b, ok := c.view.Block(blockID)
	if !ok || !c.local.inForce(b) {
		return nil
	}
	return c.Needs(b)
}

// Needs returns the elements that a block needs here while it is in force, sorted.
func (c *Compiler) Needs(b *fsm.Block) []Element {
	if c.view == nil {
		return nil
	}
	var list []Element
	for p := range c.partsOf(b.Target, b.Kind == fsm.Redirect) {
		list = append(list, c.local.treat(b, c.identifyFor(p, b))...)
	}
	return compact(list)
}

// Around returns what is left of an element after protected prefixes are cut out of it. Nothing is left of one that identifies a protected
// VM. cut is false if the kernel may contain the whole element.
func (c *Compiler) Around(e Element) (left []Element, cut bool) {
	switch {
	case c.view == nil, e == Element{Treatment: e.Treatment}:
		return nil, false
	case e.Tap != "":
		return nil, !c.guards.allowsTap(e.Tap)
	case !e.Prefix.IsValid():
		return nil, !c.guards.allows(e.MAC)
	}
	left = c.guards.without(nil, e.Prefix)
	for i := range left {
		left[i].Treatment = e.Treatment
	}
	if len(left) == 1 && left[0] == e {
		return nil, false
	}
	return left, true
}

// Needed returns the elements that now apply to packets of a VM: those of blocks on the VM, its account and its prefixes. The VM need not
// be in the state. nics are interfaces that it has besides those in the view. lists reports whether blocks on lists apply, which have no
// elements here. The cost is that of looking up the VM's addresses.
func (c *Compiler) Needed(id string, nics []fsm.NIC) (elements []Element, lists bool) {
	if c.view == nil {
		return nil, false
	}
	vm := fsm.VM{ID: id, NICs: nics}
	if known, ok := c.view.VM(id); ok {
		vm = *known
		vm.NICs = slices.Concat(known.NICs, nics)
	}
	elements = slices.Clone(c.parts[part{target: fsm.Target{VM: id}, vm: id}])
	if vm.Owner != "" {
		elements = append(elements, c.parts[part{target: fsm.Target{Account: vm.Owner}, vm: id}]...)
	}
	for _, b := range c.view.ApplyingTo(&vm) {
		if b.Target.Prefix.IsValid() {
			elements = append(elements, c.expand(part{target: b.Target})...)
		}
		lists = lists || b.Target.List != ""
	}
	for _, n := range vm.NICs { // until this VM is in the state, a blocked VM with the same MAC address counts as its only user
		for _, t := range []Treatment{"", Treatment(fsm.In), Treatment(fsm.Out)} {
			if e := (Element{MAC: n.MAC, Treatment: t}); n.MAC != (fsm.MAC{}) && c.Contains(e) {
				elements = append(elements, e)
			}
		}
	}
	return compact(elements), lists
}
