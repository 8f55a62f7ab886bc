package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/palisade/palisade/agent/internal/passive"
	"github.com/palisade/palisade/agent/internal/proxyports"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

// loadRestrictions brings the saved restrictions of all features into the kernel. One that fails does not stop the others.
func loadRestrictions(ctx context.Context, cfg Config, o nft.Options) (err error) {
	kernel := nft.NewTables(o)
	for _, r := range savedRestrictions(cfg) {
		measures, failure := supervised(ctx, r, o.Logger, func(ctx context.Context) (int, error) {
			return r.Boot(ctx, kernel.Open(r.Names().Table), cfg.bootDir())
		})
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("load %s: %w", r.Names().Title, failure))
		}
		if measures > 0 {
			o.Logger.Info("loaded saved restrictions", "of", r.Names().Title, "count", measures)
		}
	}
	return errors.Join(err, kernel.Close())
}

// savedRestrictions returns all restrictions, for use without an agent.
func savedRestrictions(cfg Config) []restrict.Any {
	all := []restrict.Any{proxyports.New(nil)}
	for _, f := range cfg.Features {
		all = append(all, f.New(feature.Node{}).Restrictions...)
	}
	return all
}

// supervised calls a function of a restriction. A saved measure on which the feature panics or hangs must not keep the agent from starting.
func supervised(ctx context.Context, r restrict.Any, log *slog.Logger, call func(context.Context) (int, error)) (int, error) {
	scope := supervise.NewScope(r.Names().Table, log)
	defer scope.Close()
	return supervise.Call(ctx, scope, supervise.Callback{Name: "Boot", Takes: supervise.Deadline}, call)
}

// restrictionLoop returns the loop that enforces a restriction.
func (w *wiring) restrictionLoop(r restrict.Any, h *host, t *kernelTables, log *slog.Logger) func(context.Context) error {
	return h.enforcer.Restrict(r, restrict.Options{
		Kernel: passiveTable{t.declared.Open(r.Names().Table), t.passive}, Dir: w.cfg.bootDir(), Links: h.links, Now: time.Now, Log: log,
	})
}

// addProxyPorts makes the agent apply blocks to the proxy devices of VMs.
func (w *wiring) addProxyPorts(h *host, t *kernelTables) {
	store := w.member.store
	state := func() (*fsm.View, enforce.Local) { return store.View(), h.enforcer.Local() }
	r := proxyports.New(state)
	w.plan.add(stageBoot, "saved proxies", r.Save)
	w.plan.add(stageKernel, "proxies", w.restrictionLoop(r, h, t, w.log.With("room", "proxies")))
}

// passiveTable makes the tables dormant or active, as the passive.Switch requires, before it changes those of a restriction.
type passiveTable struct {
	*nft.Table
	passive *passive.Switch
}

// Apply changes the kernel.
func (k passiveTable) Apply(ctx context.Context, tables ...table.Table) error {
	if err := k.passive.Follow(ctx); err != nil {
		return err
	}
	return k.Table.Apply(ctx, tables...)
}
