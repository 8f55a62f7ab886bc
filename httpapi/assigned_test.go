package httpapi

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func floatingFor(vm string) fsm.AssignAddresses {
	floating := fsm.Assignment{Prefix: netip.MustParsePrefix("198.51.100.50/32"), Use: fsm.UseTranslated}
	return fsm.AssignAddresses{ID: vm, Source: "neutron", Assignments: []fsm.Assignment{floating}}
}

func TestVerdictsAboutAFloatingAddress(t *testing.T) {
	for address, want := range map[string]string{"198.51.100.50": "uncertain", "203.0.113.7": "cut_off"} {
		f := newFleet(t)
		s := newServer(t, f)
		f.RunVM("vm-1", "web", "n1", "203.0.113.7")
		f.Apply(floatingFor("vm-1"))
		block(t, s, `{"target":{"prefix":"`+address+`"}}`)
		for _, query := range []string{"vm=web", "address=" + address} {
			r := decode[wire.Restriction](t, s.do(t, request{method: "GET", path: "/v1/restriction?" + query}), 200)
			if string(r.Verdict) != want {
				t.Errorf("with %s blocked, %s is %s, want %s", address, query, r.Verdict, want)
			}
		}
	}
}

func TestASyncedAddressDoesNotBlockItsNextHolder(t *testing.T) {
	s := newSyncing(t)
	s.f.Apply(floatingFor("vm-1"))
	s.put("", "198.51.100.50", "shop")
	s.want("vm-1 vm-3")
	s.f.Apply(fsm.AssignAddresses{ID: "vm-1", Source: "neutron"})
	s.f.Apply(floatingFor("vm-2"))
	s.put("", "198.51.100.50", "shop")
	s.want("vm-1 vm-3")
}
