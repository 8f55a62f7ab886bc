package enforce

import "github.com/palisade/palisade/fsm"

// identifyFor is identify for one block, without the VMs and addresses that have an exception from it.
func (c *Compiler) identifyFor(p part, b *fsm.Block) identity {
	if len(b.Exceptions()) == 0 {
		return c.identify(p)
	}
	if p.target.Account != "" {
		if vm, known := c.view.VM(p.vm); !known || vm.Owner != p.target.Account || b.Excepts(fsm.Target{VM: p.vm}) {
			return identity{}
		}
		return c.identify(part{target: effectiveTarget(b, p.vm), vm: p.vm})
	}
	remaining := func(elements []Element) (left []Element) {
		for _, e := range elements {
			for _, prefix := range b.WithoutExceptions(e.Prefix) {
				left = append(left, Element{Prefix: prefix})
			}
		}
		return left
	}
	id := c.identify(p)
	return identity{prefixes: remaining(id.prefixes), once: remaining(id.once), visited: remaining(id.visited)}
}

// effectiveTarget returns the target by whose rules a block treats one of its VMs. A block on an account that has exceptions acts like one
// on each remaining VM, so that it spares the failover addresses that these share with an excepted VM.
func effectiveTarget(b *fsm.Block, vm string) fsm.Target {
	if len(b.Exceptions()) > 0 {
		return fsm.Target{VM: vm}
	}
	return b.Target
}

// withoutExceptions returns the part of a list that a block drops. It shares most of its memory with the list.
func withoutExceptions(list fsm.PrefixSet, b *fsm.Block) fsm.PrefixSet {
	if len(b.Exceptions()) == 0 {
		return list
	}
	var excepted fsm.PrefixSetBuilder
	for _, e := range b.Exceptions() {
		excepted.Add(e.Target.Prefix)
	}
	holes, _ := excepted.Set()
	return list.Patch(fsm.PrefixSet{}, holes)
}
