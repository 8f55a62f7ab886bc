package nft

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// Missing returns the kinds of blocks that this kernel does not support, each with the kernel's error. It changes nothing.
func (k *Kernel) Missing(ctx context.Context) (map[fsm.Kind]error, error) {
	missing := make(map[fsm.Kind]error)
	for _, kind := range []fsm.Kind{fsm.Reject, fsm.Limit, fsm.Ports, fsm.Redirect} {
		err := k.asker.try(ctx, needs(kind))
		if isRefusal(err) {
			missing[kind] = err
		} else if err != nil {
			return nil, fmt.Errorf("ask the kernel for %s: %w", kind, err)
		}
	}
	return missing, nil
}

// choose finds out which tables this kernel supports. The optional family is that of ARP. If the kernel lacks it, choose leaves its table
// out and logs the consequence: ARP between this node and a guest without a bridge is not blocked. Everything else is.
func (k *Kernel) choose(ctx context.Context, optional family) error {
	if err := k.findFamilies(ctx, optional); err != nil {
		return err
	}
	if !slices.Contains(k.families, arp) {
		k.opts.Logger.WarnContext(ctx,
			"this kernel has no nf_tables for ARP (CONFIG_NF_TABLES_ARP): blocked VMs without a bridge and this node can exchange ARP")
	}
	return k.findDevices(ctx)
}

// needs declares tables with the rules that a kind of block consists of.
func needs(k fsm.Kind) ruleset {
	r := newTables(listTables())
	put := func(f family, rules ...[]expr.Any) {
		r[f].chains["filter"] = &nftChain{
			sort: "filter", hook: unix.NF_INET_PRE_ROUTING, prio: priorityFirst, policy: policyAccept, rules: marshalRules(f, rules),
		}
	}
	switch k {
	case fsm.Reject:
		put(inet, prohibit(), join(l4(unix.IPPROTO_TCP), reset()))
		put(bridge, address(fsm.MAC{}))
	case fsm.Redirect:
		put(bridge, address(fsm.MAC{}))
		put(inet, join(toHTTP(), setTCPPort(2, 1)), join(toHTTPS(), reset()))
	case fsm.Limit:
		put(inet, join(isBridge(metaIIFKind), dropIn(inet)))
		put(bridge, treatmentRules(bridge, enforce.Terms{Kind: k, Rate: fsm.Rate{Bits: 8}})...)
	default:
		put(bridge, treatmentRules(bridge, enforce.Terms{Kind: k, Ports: []fsm.PortRange{{Protocol: 6, First: 1, Last: 2}}})...)
	}
	return r
}
