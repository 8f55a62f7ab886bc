package fsm

import (
	"net/netip"
	"testing"
)

func TestAVMWithARouted48CanBeBlockedWithoutForce(t *testing.T) {
	declare := func(routed string) DeclareVM {
		return DeclareVM{ID: "vm1", Owner: "acct", Addresses: []netip.Prefix{prefix("2001:db8:1:22::/64"), prefix(routed)}}
	}
	log := newLog(NewStore())
	log.ok(t, declare("2001:db8:f022::/47"))
	log.refused(t, onVM("vm1"), CodeTooMany, "target")
	log.ok(t, declare("2001:db8:f022::/56"))
	log.ok(t, AddBlock{Target: Target{Account: "acct"}, Reason: ReasonUnpaid})
	log.ok(t, declare("2001:db8:f022::/48"))
	log.ok(t, onVM("vm1"))

	log = newLog(NewStore())
	log.format = endOf(ipv6PrefixesSummed) - 1
	log.ok(t, declare("2001:db8:f022::/48"))
	log.refused(t, onVM("vm1"), CodeTooMany, "target")
}

func TestLinkLocalAndNestedAddressesDoNotCountTowardTheLimit(t *testing.T) {
	log := newLog(NewStore())
	log.ok(t, DeclareVM{ID: "local", Addresses: []netip.Prefix{prefix("fe80::/16")}})
	log.ok(t, onVM("local"))
	log.ok(t, DeclareVM{ID: "nested", Addresses: []netip.Prefix{prefix("198.18.0.0/16"), prefix("198.18.0.7/32")}})
	log.ok(t, onVM("nested"))
	log.ok(t, DeclareVM{ID: "beside", Addresses: []netip.Prefix{prefix("198.19.0.0/16"), prefix("192.0.2.7/32")}})
	log.refused(t, onVM("beside"), CodeTooMany, "target")
}
