package fsm

import (
	"encoding/binary"
	"net/netip"
	"time"
)

// Functions that make the keys of the state's tables. Ids, names and actors never contain a NUL byte, so it can mark their end.

func numberKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func pairKey(a, b string) []byte {
	k := make([]byte, 0, len(a)+1+len(b))
	return append(append(append(k, a...), 0), b...)
}

// hardwareKey leaves out the first byte of an address, see View.VMsWithHardware.
func hardwareKey(m MAC, id string) []byte { return append(m[1:len(m):len(m)], id...) }

func groupKey(a string) []byte { return append([]byte(a), 0) }

// prefixKeyBytes is the length of the key of an IPv6 prefix.
const prefixKeyBytes = 18

// appendPrefixKey appends a key that orders as comparePrefix does.
func appendPrefixKey(k []byte, p netip.Prefix) []byte {
	if p.Addr().Is4() {
		a := p.Addr().As4()
		return append(append(append(k, 4), a[:]...), byte(p.Bits()))
	}
	a := p.Addr().As16()
	return append(append(append(k, 6), a[:]...), byte(p.Bits()))
}

// addressKey is the key of an address of a VM. Such keys are ordered by prefix.
func addressKey(p netip.Prefix, vm string) []byte {
	return append(appendPrefixKey(make([]byte, 0, prefixKeyBytes+len(vm)), p), vm...)
}

// protectedVMKey comes after the keys of all prefixes.
func protectedVMKey(vm string) []byte { return append([]byte{'v'}, vm...) }

func protectedKey(g *Protected) []byte {
	if g.VM != "" {
		return protectedVMKey(g.VM)
	}
	return appendPrefixKey(nil, g.Prefix)
}

// targetKey is the common prefix of the keys of all blocks on a target.
func targetKey(t Target) []byte {
	named := func(kind byte, name string) []byte {
		k := make([]byte, 0, len(name)+2+8)
		return append(append(append(k, kind), name...), 0)
	}
	switch {
	case t.VM != "":
		return named('v', t.VM)
	case t.Account != "":
		return named('a', t.Account)
	case t.List != "":
		return named('l', t.List)
	case t.AllVMs:
		return named('e', "")
	case t.IsIncoming():
		return append(incomingKey(), targetKey(t.Receiver())...)
	}
	return appendPrefixKey(append(make([]byte, 0, 3+t.Prefix.Addr().BitLen()/8+8), 'p'), t.Prefix)
}

// prefixBlocksKey is the common prefix of the keys of all blocks on addresses.
func prefixBlocksKey() []byte { return []byte{'p'} }

// dueKey orders by due time.
func dueKey(due time.Time, number uint64) []byte {
	return binary.BigEndian.AppendUint64(numberKey(uint64(toNanos(due))), number)
}

func activeKey(t Target, number uint64) []byte {
	return binary.BigEndian.AppendUint64(targetKey(t), number)
}

// overKey orders by the end of the block. It depends only on the block, so that a restored node removes blocks in the same order as the
// others.
func overKey(b *Block) []byte {
	return binary.BigEndian.AppendUint64(numberKey(b.Index), blockNumber(b))
}
