package antispoof

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestTermsWithAssignments(t *testing.T) {
	host := func(n byte) netip.Prefix { return netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, n}), 32) }
	got := termsOf(&fsm.VM{
		Declared:  []netip.Prefix{host(1), host(2)},
		Overruled: []fsm.Overruled{{Prefix: host(1), Source: "neutron", Taken: true}, {Prefix: host(2), Source: "neutron"}},
		Assignments: []fsm.Assignment{
			{Prefix: host(3), Source: "neutron", Use: fsm.UseTranslated},
			{Prefix: host(4), Source: "neutron", Use: fsm.UseAllowed},
			{Prefix: host(5), Source: fsm.SourceHypervisor, Use: fsm.UseOnNIC},
		},
	})
	if want := (terms{Prefixes: []netip.Prefix{host(4), host(2)}, Extra: []netip.Prefix{host(5)}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
