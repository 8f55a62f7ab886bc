package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// The packed form of a prefix is one byte and then the address. The byte is the length of the prefix, plus packedIPv6 for IPv6.
const (
	packed4 = 1 + 4
	packed6 = 1 + 16
	// packedIPv6 is added to the length of an IPv6 prefix.
	packedIPv6 = 127
	// maxBlockEntries limits a block. The average block has a quarter of that.
	maxBlockEntries = 1024
)

// packedLen is the size of the entry that begins with this byte.
func packedLen(first byte) int {
	if first > packedIPv6 {
		return packed6
	}
	return packed4
}

func packPrefix(p netip.Prefix) []byte { return AppendPacked(make([]byte, 0, packed6), p) }

// AppendPacked appends a valid prefix in packed form, which the ops on lists use.
func AppendPacked(b []byte, p netip.Prefix) []byte {
	if p.Addr().Is4() {
		a := p.Addr().As4()
		return append(append(b, byte(p.Bits())), a[:]...)
	}
	a := p.Addr().As16()
	return append(append(b, byte(packedIPv6+p.Bits())), a[:]...)
}

// unpack returns the prefix of one packed entry.
func unpack(e []byte) netip.Prefix {
	if len(e) == packed4 {
		return netip.PrefixFrom(netip.AddrFrom4([4]byte(e[1:])), int(e[0]))
	}
	return netip.PrefixFrom(netip.AddrFrom16([16]byte(e[1:])), int(e[0])-packedIPv6)
}

// cutter divides entries that come in order into blocks. An entry begins a block if the first eight bits of its hash are zero, which is so
// for one in 256, or if the previous block is full. So the boundaries depend on the entries alone, and a change only moves them up to the
// next entry that begins a block by its hash.
type cutter struct {
	blocks prefixBlocks
	tail   []byte // packed entries of the block that is not closed
	n      int
}

func startsBlock(e []byte) bool {
	const phi = 0x9E3779B97F4A7C15 // 2^64 divided by the golden ratio: spreads neighbours
	var h uint64
	if len(e) == packed4 {
		h = uint64(binary.BigEndian.Uint32(e[1:]))<<8 | uint64(e[0])
	} else {
		h = (binary.BigEndian.Uint64(e[1:])*phi ^ binary.BigEndian.Uint64(e[9:])) + uint64(e[0])
		h ^= h >> 32
	}
	return h*phi>>56 == 0
}

// add adds the next entry. The caller has checked that it comes after all others.
func (c *cutter) add(e []byte) {
	switch {
	case startsBlock(e) || len(c.tail) >= maxBlockEntries*len(e):
		c.cut()
	case len(c.tail) == 0 && len(c.blocks) > 0:
		c.reopen()
		if len(c.tail) >= maxBlockEntries*len(e) {
			c.cut()
		}
	}
	c.tail = append(c.tail, e...)
	c.n++
}

// reopen makes the last block the open one again, because an entry that does not begin a block belongs to it.
func (c *cutter) reopen() {
	last := len(c.blocks) - 1
	c.tail = append(c.tail, c.blocks[last].packed...)
	c.blocks = c.blocks[:last:last] // sets share the array, so the rest must not be overwritten
}

// share adds a whole block of another set. previous is the block before it in that set, nil if there is none. It returns false if the block
// does not begin here in the new set. Then its entries must be added one by one.
func (c *cutter) share(b, previous *prefixBlock) bool {
	switch n := len(c.blocks); {
	case startsBlock(b.entry(0)):
		c.cut()
	case len(c.tail) > 0 || (n == 0) != (previous == nil) || n > 0 && !equalBlock(c.blocks[n-1], previous):
		return false
	}
	c.blocks = append(c.blocks, b)
	c.n += b.len()
	return true
}

func (c *cutter) cut() {
	if len(c.tail) == 0 {
		return
	}
	b := &prefixBlock{packed: slices.Clone(c.tail)}
	b.hash = sha256.Sum256(b.packed)
	c.blocks = append(c.blocks, b)
	c.tail = c.tail[:0]
}

// setCutter makes a set of entries that come in order.
type setCutter struct{ v4, v6 cutter }

func (c *setCutter) add(e []byte) {
	if len(e) == packed4 {
		c.v4.add(e)
	} else {
		c.v6.add(e)
	}
}

// finish closes the blocks and returns the set. The cutter can still be used, because it does not overwrite the blocks of the set.
func (c *setCutter) finish() PrefixSet {
	c.v4.cut()
	c.v6.cut()
	return PrefixSet{v4: slices.Clip(c.v4.blocks), v6: slices.Clip(c.v6.blocks), n: c.v4.n + c.v6.n}
}

var errPacked = errors.New("is not a valid packed prefix")

// appendPacked returns the set with further packed entries. It checks that they are valid prefixes for a list, in order, and none inside
// another. The set itself does not change.
func (s PrefixSet) appendPacked(packed []byte) (PrefixSet, error) {
	c := setCutter{
		v4: cutter{blocks: slices.Clip(s.v4), n: sum(s.v4)},
		v6: cutter{blocks: slices.Clip(s.v6), n: sum(s.v6)},
	}
	last, known := s.last()
	for i := 0; len(packed) > 0; i++ {
		size := packedLen(packed[0])
		if len(packed) < size {
			return PrefixSet{}, fmt.Errorf("entry %d: %w", i, errPacked)
		}
		p := unpack(packed[:size])
		if CheckPrefix("", p) != nil {
			return PrefixSet{}, fmt.Errorf("entry %d: %w that a list can hold", i, errPacked)
		}
		if known && (last.Addr().Compare(p.Addr()) >= 0 || last.Contains(p.Addr())) {
			return PrefixSet{}, fmt.Errorf("entry %d: %s does not come after %s", i, p, last)
		}
		c.add(packed[:size])
		last, known, packed = p, true, packed[size:]
	}
	return c.finish(), nil
}

func sum(blocks prefixBlocks) (n int) {
	for _, b := range blocks {
		n += b.len()
	}
	return n
}

func (s PrefixSet) last() (netip.Prefix, bool) {
	for _, blocks := range [...]prefixBlocks{s.v6, s.v4} {
		if p, ok := blocks.before(len(blocks), 0); ok {
			return p, true
		}
	}
	return netip.Prefix{}, false
}

// UnpackPrefixes reverses PrefixSet.Packed, for all parts joined together. It checks that the prefixes are in order and valid for a list.
func UnpackPrefixes(packed []byte) (PrefixSet, error) { return PrefixSet{}.appendPacked(packed) }

// Pack returns the set in packed form in one piece.
func (s PrefixSet) Pack() []byte {
	b := make([]byte, 0, sum(s.v4)*packed4+sum(s.v6)*packed6)
	for block := range s.eachBlock() {
		b = append(b, block.packed...)
	}
	return b
}
