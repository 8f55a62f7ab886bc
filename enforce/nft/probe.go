package nft

import (
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// Missing returns the kinds of blocks that this kernel does not support, each with the kernel's error. It changes nothing.
func (k *Kernel) Missing(ctx context.Context) (map[fsm.Kind]error, error) {
	missing := make(map[fsm.Kind]error)
	for _, kind := range []fsm.Kind{fsm.Reject, fsm.Limit, fsm.Ports, fsm.Redirect} {
		err := k.asker.try(ctx, blocklayout.Needs(kind))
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
