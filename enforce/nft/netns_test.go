package nft

import (
	"context"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

func open(t testing.TB, n netNS, change ...func(*Options)) *Kernel {
	t.Helper()
	o := Options{NetNS: n.FD, ExactSize: 1024, MaskedSize: 64, TapSize: 64}
	for _, c := range change {
		c(&o)
	}
	k, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Close() })
	return k
}

func adopt(t testing.TB, k *Kernel) Contents {
	t.Helper()
	present, err := k.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return present
}

func adopted(t testing.TB, n netNS, change ...func(*Options)) *Kernel {
	t.Helper()
	k := open(t, n, change...)
	adopt(t, k)
	return k
}

func apply(t testing.TB, k *Kernel, index uint64, add, remove []enforce.Element) {
	t.Helper()
	if err := k.Apply(t.Context(), enforce.Delta{Index: index, Add: add, Remove: remove}); err != nil {
		t.Fatal(err)
	}
}

func verify(t testing.TB, k *Kernel) {
	t.Helper()
	d, err := k.Verify(context.WithoutCancel(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	if !d.None() {
		t.Fatalf("the kernel differs: %d missing, %d unexpected, index %d want %d, %q",
			len(d.Missing), len(d.Unexpected), d.Index, d.WantIndex, d.Problems)
	}
}

func generation(t testing.TB, k *Kernel) uint32 {
	t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	g, err := k.wire.Generation(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func momentOf(t testing.TB, k *Kernel) moment {
	t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	now, err := k.now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return now
}

func tap(s string) enforce.Element { return enforce.Element{Tap: s} }

func mac(s string) enforce.Element {
	m, err := fsm.ParseMAC(s)
	if err != nil {
		panic(err)
	}
	return enforce.Element{MAC: m}
}

func prefix(s string) enforce.Element {
	if !strings.Contains(s, "/") {
		a := netip.MustParseAddr(s)
		return enforce.Element{Prefix: netip.PrefixFrom(a, a.BitLen())}
	}
	return enforce.Element{Prefix: netip.MustParsePrefix(s)}
}

func elements(list ...enforce.Element) []enforce.Element { return list }

// addresses returns n single IPv4 addresses from 10.0.0.1 on.
func addresses(n int) []enforce.Element {
	list := make([]enforce.Element, n)
	for i := range list {
		a := netip.AddrFrom4([4]byte{10, byte((i + 1) >> 16), byte((i + 1) >> 8), byte(i + 1)})
		list[i].Prefix = netip.PrefixFrom(a, 32)
	}
	return list
}

func testLogger(to io.Writer) *slog.Logger { return slog.New(slog.NewTextHandler(to, nil)) }
