package setup

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/node/links"
)

func TestNetworkLimits(t *testing.T) {
	macvtap, ovs := links.Link{Kind: "macvtap"}, links.Link{Name: "ovs-system", Kind: "openvswitch"}
	for name, c := range map[string]struct {
		interfaces []links.Link
		egress     bool
		err        error
		want       []string
	}{
		"bridge":          {interfaces: []links.Link{{Kind: "bridge"}, {Kind: "tun", MasterKind: "bridge"}}},
		"macvtap":         {interfaces: []links.Link{macvtap}, egress: true, want: []string{"on macvtap, reject and redirect only drop"}},
		"kernel datapath": {interfaces: []links.Link{ovs}, egress: true, want: []string{"on Open vSwitch,"}},
		"no egress hook":  {interfaces: []links.Link{macvtap, ovs}, want: []string{"macvtap and Open vSwitch", "only one direction"}},
		"not root":        {interfaces: []links.Link{macvtap}, err: os.ErrPermission, want: []string{"once the agent runs", "not tried"}},
		"userspace datapath": {
			interfaces: []links.Link{{Name: "ovs-netdev", Kind: "tun"}}, egress: true,
			want: []string{"on Open vSwitch,", "only ordinary blocks and lists"},
		},
	} {
		got := networkLimits(c.interfaces, func() (bool, error) { return c.egress, c.err })
		if !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
