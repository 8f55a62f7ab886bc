package nft

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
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
func (k *Kernel) choose(ctx context.Context, optional nfnetlink.Family) error {
	if err := k.findFamilies(ctx, optional); err != nil {
		return err
	}
	if !slices.Contains(k.families, ruleset.ARP) {
		k.opts.Logger.WarnContext(ctx,
			"this kernel has no nf_tables for ARP (CONFIG_NF_TABLES_ARP): blocked VMs without a bridge and this node can exchange ARP")
	}
	return k.findDevices(ctx)
}

// needs declares tables with the rules that a kind of block consists of.
func needs(k fsm.Kind) ruleset.Ruleset {
	r := ruleset.New(ruleset.ListTables())
	put := func(f nfnetlink.Family, rules ...[]expr.Any) {
		r[f].Chains["filter"] = &ruleset.Chain{
			Type: "filter", Hook: unix.NF_INET_PRE_ROUTING, Priority: ruleset.PriorityFirst, Policy: ruleset.PolicyAccept,
			Rules: ruleset.MarshalRules(f, rules),
		}
	}
	switch k {
	case fsm.Reject:
		put(ruleset.Inet, nftrule.Prohibit(), nftrule.Join(nftrule.L4(unix.IPPROTO_TCP), nftrule.Reset()))
		put(ruleset.Bridge, nftrule.Address(fsm.MAC{}))
	case fsm.Redirect:
		put(ruleset.Bridge, nftrule.Address(fsm.MAC{}))
		put(ruleset.Inet, nftrule.Join(nftrule.ToHTTP(), nftrule.SetTCPPort(2, 1)), nftrule.Join(nftrule.ToHTTPS(), nftrule.Reset()))
	case fsm.Limit:
		put(ruleset.Inet, nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), nftrule.DropIn(ruleset.Inet)))
		put(ruleset.Bridge, nftrule.TreatmentRules(ruleset.Bridge, enforce.Terms{Kind: k, Rate: fsm.Rate{Bits: 8}})...)
	default:
		put(ruleset.Bridge, nftrule.TreatmentRules(ruleset.Bridge,
			enforce.Terms{Kind: k, Ports: []fsm.PortRange{{Protocol: 6, First: 1, Last: 2}}})...)
	}
	return r
}
