package setup

import (
	"testing"
	"testing/fstest"
)

func TestOnlyAnEnabledFirewallWithoutTheDropInFlushes(t *testing.T) {
	const enabled, dropIn = "etc/systemd/system/sysinit.target.wants/nftables.service", "run/systemd/generator/nftables.service.d/palisade.conf"
	for _, c := range []struct {
		root fstest.MapFS
		want bool
	}{{fstest.MapFS{}, false}, {fstest.MapFS{enabled: {}}, true}, {fstest.MapFS{enabled: {}, dropIn: {}}, false}} {
		if got := firewallFlushes(c.root); got != c.want {
			t.Errorf("with %v: %v", c.root, got)
		}
	}
}
