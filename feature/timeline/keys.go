package timeline

import (
	"hash/crc32"
	"iter"
	"math"
	"slices"
)

// A full window finds its entries by the VMs and accounts that they name, so that one customer's activity costs the same in any fleet.

// anySubject is the key of the entries about addresses, lists, filters and all VMs, which can concern any subject.
const anySubject = "*"

func hashOf(key string) uint64 { return uint64(crc32.ChecksumIEEE([]byte(key))) }

// keys returns the entry's keys, of which some may be empty. A subject that includes the entry has one of them too.
func (e *entry) keys() []string {
	keys := []string{e.vm, e.owner, e.former, e.account}
	if e.senders != nil {
		keys = append(keys, anySubject)
	}
	if e.target == nil || e.target.Receiver().VM != "" {
		return keys
	}
	if account := e.target.Receiver().Account; account != "" {
		return append(keys, account)
	}
	return append(keys, anySubject)
}

// keys returns the hashes of the subject's VMs and accounts.
func (s *subject) keys() []uint64 {
	hashes := []uint64{hashOf(anySubject)}
	for _, set := range []map[string]bool{s.vms, s.has, s.had, s.accounts} {
		for key := range set {
			hashes = append(hashes, hashOf(key))
		}
	}
	return hashes
}

// indexKeys sets keys. Each has the hash of a key in its upper half, and the position of an entry in the lower one. They are sorted.
func (win *window) indexKeys() {
	win.keys = []uint64{}
	for i := range win.entries {
		for _, key := range win.entries[i].keys() {
			if key != "" {
				win.keys = append(win.keys, hashOf(key)<<32|uint64(i))
			}
		}
	}
	slices.Sort(win.keys)
}

// entriesAbout iterates in order over the entries that the subject includes, and over some others.
func (win *window) entriesAbout(s *subject) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		if !s.given || win.keys == nil {
			for i := range win.entries {
				if !yield(&win.entries[i]) {
					return
				}
			}
			return
		}
		var positions []uint32
		for _, hash := range s.keys() {
			i, _ := slices.BinarySearch(win.keys, hash<<32)
			for ; i < len(win.keys) && win.keys[i]>>32 == hash; i++ {
				positions = append(positions, uint32(win.keys[i]&math.MaxUint32))
			}
		}
		slices.Sort(positions)
		for _, i := range slices.Compact(positions) {
			if !yield(&win.entries[i]) {
				return
			}
		}
	}
}
