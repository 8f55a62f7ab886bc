package fsm

import (
	"iter"
	"net/netip"
	"slices"
)

// Patch returns the set without the addresses of remove and with the prefixes of add. If only a part of a prefix is removed, the prefix is
// replaced by prefixes for the rest. Prefixes inside other prefixes are left out. Unchanged blocks are shared with s.
func (s PrefixSet) Patch(add, remove PrefixSet) PrefixSet {
	var c setCutter
	patchBlocks(&c.v4, s.v4, add.v4, remove.v4)
	patchBlocks(&c.v6, s.v6, add.v6, remove.v6)
	return c.finish()
}

// patcher writes the prefixes of one family in order, and leaves out those inside the one written before.
type patcher struct {
	to   *cutter
	add  []netip.Prefix // still to be added
	last netip.Prefix   // the last one written
	buf  []byte
}

func patchBlocks(to *cutter, blocks, add, remove prefixBlocks) {
	p := patcher{to: to, add: add.prefixes()}
	gone := remove.prefixes()
	touched := make([]bool, len(blocks))
	blocks.touch(touched, p.add)
	blocks.touch(touched, gone)
	var before *prefixBlock
	for i, b := range blocks {
		first := unpack(b.entry(0))
		if !touched[i] {
			p.addUpTo(first)
			if to.share(b, before) {
				p.last = unpack(b.entry(b.len() - 1))
				before = b
				continue
			}
		}
		before = b
		for e := range slices.Chunk(b.packed, b.stride()) {
			e := unpack(e)
			for len(gone) > 0 && gone[0].Addr().Compare(e.Addr()) < 0 && !gone[0].Overlaps(e) {
				gone = gone[1:]
			}
			holes := gone
			for n, g := range gone {
				if !g.Overlaps(e) {
					holes = gone[:n]
					break
				}
			}
			carve(e, holes, p.put)
		}
	}
	p.addUpTo(netip.Prefix{})
}

// touch marks the blocks that have, or would have, an entry that overlaps one of the prefixes.
func (blocks prefixBlocks) touch(touched []bool, prefixes []netip.Prefix) {
	if len(blocks) == 0 {
		return
	}
	for _, p := range prefixes {
		// The range is from the last entry that begins before the prefix, which may contain it, to the last entry inside it.
		b, i := blocks.seek(packPrefix(p), false)
		if i == 0 && b > 0 {
			b--
		}
		for ; b < len(blocks); b++ {
			if first := unpack(blocks[b].entry(0)); first.Addr().Compare(p.Addr()) > 0 && !p.Contains(first.Addr()) {
				break // it comes after all addresses of p
			}
			touched[b] = true
		}
		if b == 0 {
			touched[0] = true // p comes before all entries
		}
	}
}

func (blocks prefixBlocks) prefixes() []netip.Prefix {
	list := make([]netip.Prefix, 0, sum(blocks))
	for _, b := range blocks {
		for e := range slices.Chunk(b.packed, b.stride()) {
			list = append(list, unpack(e))
		}
	}
	return list
}

// addUpTo writes the added prefixes that come before next, or all if next is not valid.
func (p *patcher) addUpTo(next netip.Prefix) {
	for len(p.add) > 0 && (!next.IsValid() || comparePrefix(p.add[0], next) <= 0) {
		e := p.add[0]
		p.add = p.add[1:]
		p.write(e)
	}
}

func (p *patcher) put(e netip.Prefix) bool {
	p.addUpTo(e)
	p.write(e)
	return true
}

func (p *patcher) write(e netip.Prefix) {
	if p.last.Overlaps(e) {
		return // the earlier prefix contains this one
	}
	p.last = e
	p.buf = AppendPacked(p.buf[:0], e)
	p.to.add(p.buf)
}

// Carve iterates, in order, over the prefixes that remain of p without the holes. The holes must be sorted and of p's family. They may lie
// outside p.
func Carve(p netip.Prefix, holes []netip.Prefix) iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) { carve(p, holes, yield) }
}

func carve(p netip.Prefix, holes []netip.Prefix, yield func(netip.Prefix) bool) bool {
	covered, cut := false, false
	for _, h := range holes {
		if h.Overlaps(p) {
			cut = true
			covered = covered || h.Bits() <= p.Bits()
		}
	}
	switch {
	case covered:
		return true
	case !cut:
		return yield(p)
	}
	low, high := halves(p)
	inLow := holes
	for i, h := range holes {
		if h.Addr().Compare(high.Addr()) >= 0 {
			inLow, holes = holes[:i], holes[i:]
			break
		}
		if i == len(holes)-1 {
			holes = nil
		}
	}
	return carve(low, inLow, yield) && carve(high, holes, yield)
}

// halves splits a prefix that is not a single address.
func halves(p netip.Prefix) (low, high netip.Prefix) {
	bits := p.Bits() + 1
	b := p.Addr().AsSlice()
	b[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	upper, _ := netip.AddrFromSlice(b) // never fails: b has 4 or 16 bytes
	return netip.PrefixFrom(p.Addr(), bits), netip.PrefixFrom(upper, bits)
}
