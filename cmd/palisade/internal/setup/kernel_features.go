package setup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/internal/linux/namespace"
)

// kernelProbe tries one feature of the kernel. The kernel's version does not tell, because distributions backport features and omit others.
type kernelProbe struct {
	name   string
	try    func() error
	result Result // if the feature is missing
	effect string // of its absence
}

// kernelFeatures names the features that this kernel lacks. Rules are tried in a temporary network namespace.
func (c *checker) kernelFeatures(ctx context.Context) {
	ns, err := namespace.New()
	if err != nil {
		c.add("features", Warning, "not tried: that needs root and a network namespace: %v", err)
		return
	}
	defer func() { _ = ns.Close() }()
	probes := kernelProbes(ctx, nft.Options{NetNS: int(ns.Fd()), Logger: slog.New(slog.DiscardHandler)})
	if c.needsWireGuard() {
		probes = append(probes, kernelProbe{"WireGuard", func() error { return namespace.Do(int(ns.Fd()), move.TryEncryption) }, Warning,
			"this node can't encrypt tunnels, which VMs need to move between it and another subnet"})
	}
	c.runProbes(probes)
}

func (c *checker) needsWireGuard() bool {
	return slices.ContainsFunc(c.Config.Features, func(f feature.Feature) bool {
		section, isMove := f.Config.(*move.Config)
		return isMove && section.NeedsWireGuard() && !slices.Contains(c.Config.Node.DisabledFeatures, f.Name)
	})
}

func kernelProbes(ctx context.Context, o nft.Options) []kernelProbe {
	return []kernelProbe{
		{"the rules for blocks", func() error { return tryRules(ctx, o) }, Failed, "nothing can be blocked here"},
		{"nftables for ARP", func() error { return tryARP(ctx, o) }, Warning, "blocked VMs without a bridge can exchange ARP with this node"},
		{"the netdev egress hook", func() error { return tryEgress(ctx) }, Warning, "macvtap and Open vSwitch are blocked in one direction"},
		{"eBPF counters", tryCounters, Warning, "spam, scans and SYN floods are not detected"},
	}
}

func (c *checker) runProbes(probes []kernelProbe) {
	var present []string
	for _, p := range probes {
		if err := p.try(); err != nil {
			c.add("features", p.result, "can't use %s, so %s; see docs/reference/systems.md (%v)", p.name, p.effect, err)
		} else {
			present = append(present, p.name)
		}
	}
	if len(present) > 0 {
		c.add("features", OK, "%s", strings.Join(present, ", "))
	}
}

// tryRules creates the agent's tables and reads them back, as the agent does when it starts.
func tryRules(ctx context.Context, o nft.Options) error {
	kernel, err := nft.Open(o)
	if err != nil {
		return err
	}
	_, err = kernel.Adopt(ctx)
	return errors.Join(err, kernel.Close())
}

func tryARP(ctx context.Context, o nft.Options) error {
	tables := nft.NewTables(o)
	defer func() { _ = tables.Close() }()
	chains := []table.Chain{{Name: "input", Hook: "input"}} // a kernel may accept the table and lack its hooks
	return tables.Open("check").Apply(ctx, table.Table{Family: table.ARP, Chains: chains})
}

func tryEgress(ctx context.Context) error {
	present, err := hasEgressHook(ctx)
	if err == nil && !present {
		return errors.New("it came with Linux 5.16")
	}
	return err
}

// tryCounters loads the counters and attaches none. It has only the agent's capabilities, because the verifier accepts more from root.
func tryCounters() error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine gets a thread without root's capabilities
		if err := keepAgentCapabilities(); err != nil {
			done <- fmt.Errorf("drop capabilities: %w", err)
			return
		}
		meter, err := count.Open(slog.New(slog.DiscardHandler), false)
		if err == nil {
			err = meter.Close()
		}
		done <- err
	}()
	return <-done
}

// keepAgentCapabilities limits the calling thread to the capabilities in palisade.service.
func keepAgentCapabilities() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return err
	}
	sets[0].Effective &= 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
	sets[1].Effective &= 1 << (unix.CAP_BPF - 32)
	return unix.Capset(&header, &sets[0])
}
