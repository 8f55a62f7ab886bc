package agent

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/agent/internal/passive"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/linux/netdump"
)

func (c *Config) passiveFiles() passive.Files {
	return passive.Files{Dir: c.DataDir, WatchOnly: c.Node.WatchOnly}
}

// Bypass takes Palisade out of this node's packet path until EndBypass, whether or not the agent runs. It returns the ids of the VMs that
// have moved to another subnet and whose links pass through this node. These links keep working.
func Bypass(ctx context.Context, cfg Config) (vms []string, err error) {
	if err := cfg.passiveFiles().Bypass(ctx); err != nil {
		return nil, err
	}
	all, err := netdump.Whole(netlink.LinkList)
	for _, l := range all {
		if vm, ours := strings.CutPrefix(l.Attrs().Alias, feature.LinkAlias); ours && !slices.Contains(vms, vm) {
			vms = append(vms, vm)
		}
	}
	return vms, err
}

// EndBypass undoes Bypass. It reports whether the node was bypassed, and whether it enforces now, which it does not in watch-only mode.
func EndBypass(ctx context.Context, cfg Config) (was, enforces bool, err error) {
	was, err = cfg.passiveFiles().EndBypass(ctx)
	return was, !cfg.passiveFiles().Dormant(), err
}

func (w *wiring) newPassive(changes *nft.Changes, log *slog.Logger) *passive.Switch {
	m := w.member
	s := passive.New(passive.Options{
		Node: feature.Node{
			ID: w.cfg.Node.ID, Log: log, View: m.store.View, Watch: m.store.Watch, Propose: m.cluster.Propose, CaughtUp: m.caughtUp,
		},
		Files: w.cfg.passiveFiles(),
		Dormancy: func(ctx context.Context, dormant bool) error {
			return nft.SetDormant(ctx, nft.Options{Changes: changes}, dormant, passive.OfLinks)
		},
	})
	w.plan.add(stageKernel, "watch only and bypass", s.Run)
	return s
}
