package setup

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/node/links"
)

// userspaceDatapath is the tap that Open vSwitch creates for its userspace datapath.
const userspaceDatapath = "ovs-netdev"

// networks says what can't work for VMs on macvtap and Open vSwitch, if this machine has such interfaces.
func (c *checker) networks(ctx context.Context) {
	interfaces, err := listInterfaces(ctx)
	if err != nil {
		c.add("network", Warning, "not tried: %v", err)
		return
	}
	for _, limit := range networkLimits(interfaces, func() (bool, error) { return hasEgressHook(ctx) }) {
		c.add("network", Warning, "%s", limit)
	}
}

// networkLimits returns a sentence for each limit of a node with these interfaces. It calls hasEgress only if the answer matters.
func networkLimits(interfaces []links.Link, hasEgress func() (bool, error)) []string {
	macvtap := slices.ContainsFunc(interfaces, func(l links.Link) bool { return l.Kind == "macvtap" })
	userspace := slices.ContainsFunc(interfaces, func(l links.Link) bool { return l.Name == userspaceDatapath })
	ovs := userspace || slices.ContainsFunc(interfaces, func(l links.Link) bool { return l.Kind == "openvswitch" })
	var network string
	switch {
	case macvtap && ovs:
		network = "macvtap and Open vSwitch"
	case macvtap:
		network = "macvtap"
	case ovs:
		network = "Open vSwitch"
	default:
		return nil
	}
	limits := []string{"on " + network + ", reject and redirect only drop, and after a boot VMs are restricted only once the agent runs"}
	if userspace {
		limits = append(limits, "on Open vSwitch's userspace datapath only ordinary blocks and lists work: "+
			"no blocks on all VMs, quotas, gates or anti-spoofing")
	}
	switch egress, err := hasEgress(); {
	case err != nil:
		limits = append(limits, fmt.Sprintf("not tried whether this kernel restricts VMs on %s in both directions: %v", network, err))
	case !egress:
		limits = append(limits, "this kernel restricts VMs on "+network+" in only one direction; install Linux 5.16 or later")
	}
	return limits
}

func listInterfaces(ctx context.Context) ([]links.Link, error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	monitor := links.New(slog.New(slog.DiscardHandler))
	running.Go(func() { _ = monitor.Run(ctx) }) // it retries until ctx ends
	select {
	case <-monitor.Listed():
		return monitor.All(), nil
	case <-ctx.Done():
		return nil, fmt.Errorf("list interfaces: %w", ctx.Err())
	}
}

// hasEgressHook reports whether nftables has the egress hook of the family netdev. The kernel's version does not tell, because
// distributions backport the hook. It is tried in a temporary network namespace, so that the node's rules stay as they are.
func hasEgressHook(ctx context.Context) (bool, error) {
	ns, err := namespace.New()
	if err != nil {
		return false, fmt.Errorf("make a network namespace, which needs root: %w", err)
	}
	defer func() { _ = ns.Close() }()
	tables := nft.NewTables(nft.Options{NetNS: int(ns.Fd())})
	defer func() { _ = tables.Close() }()
	probe := tables.Open("check")
	err = probe.Apply(ctx, table.Table{
		Family:  table.Netdev,
		Chains:  []table.Chain{{Name: "empty"}},
		Devices: map[string]table.Device{"lo": {Index: 1, Ingress: "empty", Egress: "empty"}},
	})
	return len(probe.Unenforced()) == 0, err
}
