package platforms

import (
	"strings"
	"testing"
)

// The blocked container has further NICs, in networks of its own, with the MAC addresses of the router and of the bystander.
func TestReleaseIncusWithDuplicateMACs(t *testing.T) {
	s := newSite(t)
	n := s.addIncus(t)
	target, bystander := n.launch(t, "target", Target, bridgedNIC(t, n, 21)), n.launch(t, "bystander", Bystander, bridgedNIC(t, n, 22))
	for i, mac := range []string{routerMAC, n.Must(t, "incus", "config", "get", "bystander", "volatile.eth0.hwaddr")} {
		n.sh(t, "incus config device add target extra%d nic nictype=p2p hwaddr=%s", i, strings.TrimSpace(mac))
	}
	Run(t, Platform{API: s.formFleet(t), Outside: s.Outside, Target: &target.Guest, Bystander: &bystander.Guest,
		Operations: []Operation{{Name: "restart", Do: target.do(n, "incus restart -f $c")}}})
}
