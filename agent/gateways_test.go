package agent

import (
	"fmt"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestGatewayMACsAreResolvedAndRemembered(t *testing.T) {
	node, router, r := nstest.New(t), nstest.New(t), registrarOf(fsmtest.New(t))
	defer func() { _ = r.routes.Close() }()
	want := []fsm.MAC{{2, 0, 0, 0, 0, 1}, {2, 0, 0, 0, 0, 2}}
	node.IP(fmt.Sprintf("link add up0 up type veth peer name eth0 address %s netns %s", want[0], router.Name))
	router.IP("link set eth0 up")
	router.IP("addr add 10.0.0.1/24 dev eth0")
	for _, line := range []string{
		"addr add 10.0.0.9/24 dev up0", "route add default via 10.0.0.1", // the node has never talked to it
		"route add default via fe80::1 dev up0", "neigh add fe80::1 dev up0 nud stale lladdr " + want[1].String(),
		"neigh add 10.0.0.50 dev up0 lladdr 02:00:00:00:00:50", // not a gateway
	} {
		node.IP(line)
	}
	check := func() error {
		hops, err := r.addGateways(&fsm.Node{}, r.store.View())
		if err != nil {
			return err
		}
		got, err := r.gateways.update(hops)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("MAC addresses %v, want %v", got, want)
		}
		return err
	}
	wait.Succeeds(t, "both gateways are known", func() error { return node.Do(check) })
	router.IP("addr flush dev eth0")
	node.IP("neigh flush dev up0")
	if err := node.Do(check); err != nil {
		t.Errorf("after the kernel has forgotten them: %v", err)
	}
}
