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
	log.format = widestPrefixFormat - 1
	log.ok(t, declare("2001:db8:f022::/48"))
	log.refused(t, onVM("vm1"), CodeTooMany, "target")
}
