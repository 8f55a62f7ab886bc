package nftset

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

func TestDecoderParsesATreatmentOnce(t *testing.T) {
	want := enforce.Element{Prefix: netip.MustParsePrefix("192.0.2.0/24"), Treatment: "limit_in_b1_100packets"}
	b, k, err := KeyOf(want)
	if err != nil {
		t.Fatal(err)
	}
	b.Slot = 1
	d, chain := NewDecoder(b), string(want.Treatment)
	allocations := testing.AllocsPerRun(10, func() {
		if got, ok := d.Element(k, chain); !ok || got != want {
			t.Errorf("got %v, %t", got, ok)
		}
	})
	if allocations > 0 {
		t.Errorf("%.0f allocations for each element", allocations)
	}
	for _, c := range []struct {
		name  string
		key   nfnetlink.Key
		chain string
	}{
		{"host bits", nfnetlink.Key{192, 0, 2, 1}, chain},
		{"a longer key", nfnetlink.Key{192, 0, 2, 0, 1}, chain},
		{"a chain of the other direction", k, "limit_out_b1_100packets"},
		{"a chain of another program", k, "mine"},
	} {
		if _, ok := d.Element(c.key, c.chain); ok {
			t.Errorf("%s: accepted", c.name)
		}
	}
}
