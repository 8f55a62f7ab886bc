// Package kerneltest has a fake kernel for tests of package enforcing.
package kerneltest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
)

// Kernel is an enforcing.Kernel that stores its elements in memory, and that can be made to fail.
type Kernel struct {
	Calls atomic.Int32  // calls of Apply, including those that wait for Mu
	More  atomic.Uint64 // Counters reports 1 + More dropped packets for each element

	Mu       sync.Mutex // guards the fields below
	Elements map[enforce.Element]struct{}
	Index    uint64
	Fail     error             // what Apply returns
	Tries    int               // calls of Apply that have returned
	Freed    []enforce.Element // what was ever removed
	Drift    nft.Difference    // what Check returns until Heal has succeeded
	Healing  error             // what Heal returns
}

// New returns a kernel that blocks prefixes and enforces a log index.
func New(index uint64, prefixes ...string) *Kernel {
	k := &Kernel{Elements: map[enforce.Element]struct{}{}, Index: index}
	for _, s := range prefixes {
		k.Elements[enforce.Element{Prefix: netip.MustParsePrefix(s)}] = struct{}{}
	}
	return k
}

// Check implements enforcing.Kernel.
func (k *Kernel) Check(context.Context) (nft.Difference, error) {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	return k.Drift, nil
}

// Heal implements enforcing.Kernel.
func (k *Kernel) Heal(context.Context) error {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	if k.Healing == nil {
		k.Drift = nft.Difference{}
	}
	return k.Healing
}

// Apply implements enforcing.Kernel.
func (k *Kernel) Apply(_ context.Context, d enforce.Delta) error {
	k.Calls.Add(1)
	k.Mu.Lock()
	defer k.Mu.Unlock()
	k.Tries++
	if k.Fail != nil {
		return k.Fail
	}
	for _, el := range d.Remove {
		if el.Treatment != "" && el == (enforce.Element{Treatment: el.Treatment}) {
			for other := range k.Elements {
				if other != el && other.Treatment == el.Treatment && !slices.Contains(d.Remove, other) {
					return fmt.Errorf("%v: device or resource busy: %v leads there", el, other)
				}
			}
		}
	}
	for _, el := range d.Remove {
		delete(k.Elements, el)
		k.Freed = append(k.Freed, el)
	}
	for _, el := range d.Add {
		k.Elements[el] = struct{}{}
	}
	k.Index = d.Index
	return nil
}

// Counters implements enforcing.Kernel.
func (k *Kernel) Counters(_ context.Context, els []enforce.Element) (map[enforce.Element]enforce.Counter, error) {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	out := map[enforce.Element]enforce.Counter{}
	for _, el := range els {
		if _, ok := k.Elements[el]; ok {
			n := 1 + k.More.Load()
			out[el] = enforce.Counter{Packets: n, Bytes: 100 * n}
		}
	}
	return out, nil
}

// HasPrefix reports whether the kernel has an element for a prefix.
func (k *Kernel) HasPrefix(s string) bool {
	return k.Has(enforce.Element{Prefix: netip.MustParsePrefix(s)})
}

// SetFail sets the error that Apply returns from now on; nil for none.
func (k *Kernel) SetFail(err error) {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	k.Fail = err
}

// Attempts returns how often Apply has returned.
func (k *Kernel) Attempts() int {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	return k.Tries
}

// Has reports whether the kernel contains an element.
func (k *Kernel) Has(el enforce.Element) bool {
	k.Mu.Lock()
	defer k.Mu.Unlock()
	_, ok := k.Elements[el]
	return ok
}
