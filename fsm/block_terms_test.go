package fsm

import (
	"net/netip"
	"reflect"
	"testing"
)

func TestEveryTermMakesADifference(t *testing.T) {
	all := Terms{
		Kind: Limit, Direction: Out, Rate: Rate{Bits: 1}, Ports: []PortRange{{Protocol: 6}}, RedirectTo: netip.MustParseAddrPort("192.0.2.1:80"),
		PublicOnly: true, NewOnly: true, From: &Senders{List: "cn"}, ExceptFrom: &Senders{List: "offices"},
	}
	if copied := all; !SameTerms(all, copied) {
		t.Error("a copy differs")
	}
	for f := range reflect.TypeFor[Terms]().Fields() {
		other := all
		reflect.ValueOf(&other).Elem().FieldByIndex(f.Index).SetZero()
		if SameTerms(all, other) {
			t.Errorf("%s has no value in this test, or is not compared", f.Name)
		}
	}
}
