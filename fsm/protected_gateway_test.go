package fsm

import (
	"net/netip"
	"testing"
)

func TestAssignableGatewaysCanBeDeclaredButNotBlocked(t *testing.T) {
	log := newLog(NewStore())
	uplink, uplinkOfN2, customer := addr("192.0.2.254"), addr("192.0.2.253"), addr("2001:db8:22::1")
	n1 := PutNode{Node{
		ID: "n1", Gateways: []netip.Addr{uplink, uplinkOfN2, customer}, AssignableGateways: []netip.Addr{customer, uplinkOfN2},
	}}
	if got := FormatOf(n1); got != 15 {
		t.Errorf("the op needs format %d", got)
	}
	log.ok(t, n1)
	log.ok(t, PutNode{Node{ID: "n2", Gateways: []netip.Addr{uplinkOfN2}}})
	declare := func(p string) DeclareVM { return DeclareVM{ID: "vm1", Addresses: []netip.Prefix{prefix(p)}} }
	log.refused(t, declare("192.0.2.254/32"), CodeGuardConflict, "addresses")
	log.refused(t, declare("192.0.2.253/32"), CodeGuardConflict, "addresses")
	log.refused(t, onPrefix("2001:db8:22::/64"), CodeGuardConflict, "target.prefix")
	log.ok(t, declare("2001:db8:22::/64"))

	log.ok(t, PutProtected{Prefix: prefix("2001:db8:22::1/128")})
	log.refused(t, declare("2001:db8:22::1/128"), CodeGuardConflict, "addresses")
}
