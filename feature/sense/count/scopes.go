package count

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/cilium/ebpf"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
)

// SetNetworks takes the result of fsm.View.Networks, which defines private traffic. Before the first call, all traffic counts as public.
// If the networks have not changed, it makes no system call.
func (m *Meter) SetNetworks(networks []fsm.Network) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.kernel == nil {
		return errClosed()
	}
	scopes := addrscope.New(networks)
	if slices.Equal(scopes, m.scopes) {
		return nil
	}
	if err := m.writeScopes(scopes); err != nil {
		return fmt.Errorf("give the private networks to the packet counter: %w", err)
	}
	m.scopes = scopes
	return nil
}

// writeScopes adds ranges before it removes any, so that addresses whose scope stays the same are classified correctly meanwhile.
func (m *Meter) writeScopes(scopes addrscope.Table) error {
	trie, wanted := m.kernel.Maps["scopes"], map[netip.Prefix]bool{}
	for _, r := range scopes {
		wanted[r.Prefix] = true
		if err := trie.Put(prefixKey(r.Prefix), uint8(r.Scope)); err != nil {
			return err
		}
	}
	for _, r := range m.scopes {
		if wanted[r.Prefix] {
			continue
		}
		if err := trie.Delete(prefixKey(r.Prefix)); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return err
		}
	}
	return m.kernel.Variables["scoped"].Set(scopedBytes(scopes))
}

// prefixKey returns the struct prefix of bpf/count.c.
func prefixKey(p netip.Prefix) (key [24]byte) {
	const familyBits = 32
	binary.NativeEndian.PutUint32(key[:], uint32(familyBits+p.Bits()))
	if p.Addr().Is6() {
		binary.NativeEndian.PutUint32(key[4:], 1)
	}
	copy(key[8:], p.Addr().AsSlice())
	return key
}

// scopedBytes returns the array scoped of bpf/count.c.
func scopedBytes(scopes addrscope.Table) (scoped [256]byte) {
	for _, r := range scopes {
		if r.Scope == addrscope.Global {
			continue
		}
		first, family := int(r.Prefix.Masked().Addr().AsSlice()[0]), byte(1)
		if r.Prefix.Addr().Is6() {
			family = 2
		}
		for i := range 1 << max(0, 8-r.Prefix.Bits()) {
			scoped[first+i] |= family
		}
	}
	return scoped
}
