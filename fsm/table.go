package fsm

import (
	"bytes"
	"encoding/binary"
	"iter"
	"net/netip"
	"time"
)

// table is an ordered map from keys to objects. After freeze, copies of a table share its tree, and a change of one copy does not affect
// the others. Only one goroutine at a time may change a copy.
type table[T any] struct {
	tree tree
	n    int
}

// anyTable has the methods of table[T] that do not depend on T.
type anyTable interface {
	clear()
	freeze()
}

// clear removes all entries. It must be called once before the table is used, because it creates the tree.
//
//go:noinline
func (t *table[T]) clear() { *t = table[T]{tree: newTree()} }

func (t *table[T]) get(key []byte) (T, bool) {
	p, ok := t.tree.get(key)
	value, _ := p.value.(T)
	return value, ok
}

// put keeps the key: the caller must not use its bytes again.
func (t *table[T]) put(key []byte, v T) (replaced bool) {
	if _, replaced = t.tree.put(pair{key, v}); !replaced {
		t.n++
	}
	return replaced
}

func (t *table[T]) remove(key []byte) {
	if _, removed := t.tree.remove(key); removed {
		t.n--
	}
}

func (t *table[T]) freeze() { t.tree.freeze() }

// first returns the object with the lowest key.
func (t *table[T]) first() (T, bool) {
	p, ok := t.tree.first()
	value, _ := p.value.(T)
	return value, ok
}

// all walks in the order of the keys. The table must not be changed meanwhile.
func (t *table[T]) all() iter.Seq[T] { return t.from(nil) }

// from iterates over all keys at or after the one given.
func (t *table[T]) from(key []byte) iter.Seq[T] {
	return func(yield func(T) bool) { t.eachFrom(key, yield) }
}

// eachFrom is from with a callback, and stops when the callback returns false. Unlike an iterator, it allocates no memory.
func (t *table[T]) eachFrom(key []byte, each func(T) bool) {
	t.tree.ascend(key, func(p pair) bool { return each(p.value.(T)) })
}

// after iterates over all keys after the given one. It may write beyond the end of key, so no other slice may use the memory there.
func (t *table[T]) after(key []byte) iter.Seq[T] { return t.from(append(key, 0)) }

// under iterates over all keys that begin with the prefix.
func (t *table[T]) under(prefix []byte) iter.Seq[T] {
	return func(yield func(T) bool) { t.eachUnder(prefix, yield) }
}

// eachUnder is under with a callback, like eachFrom. It returns false if the callback did.
func (t *table[T]) eachUnder(prefix []byte, each func(T) bool) (all bool) {
	all = true
	t.tree.ascend(prefix, func(p pair) bool {
		if !bytes.HasPrefix(p.key, prefix) {
			return false
		}
		all = each(p.value.(T))
		return all
	})
	return all
}

// Functions that make keys. Ids, names and actors never contain a NUL byte, so it can mark their end.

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

// vmGuardKey comes after the keys of all prefixes.
func vmGuardKey(vm string) []byte { return append([]byte{'v'}, vm...) }

func guardKey(g *Guard) []byte {
	if g.VM != "" {
		return vmGuardKey(g.VM)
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
	}
	return appendPrefixKey(append(make([]byte, 0, 3+t.Prefix.Addr().BitLen()/8+8), 'p'), t.Prefix)
}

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
