package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// nodeExtras returns what single features need of this node.
func (w *wiring) nodeExtras(parts *featureParts, h *host, t *kernelTables) feature.Extras {
	discarded := func(ctx context.Context, vm string) ([]feature.Discarded, error) {
		byBlocks, err := h.enforcer.Discarded(ctx, vm)
		byFeatures, failed := parts.discarded(ctx, vm)
		return append(byBlocks, byFeatures...), errors.Join(err, failed)
	}
	explainer := func(ctx context.Context, vm *fsm.VM) feature.Explainer {
		return withAntiSpoofing(h.enforcer.ExplainerOf(vm), vm, func(source netip.Addr) *restrict.Caveat {
			return parts.answers.sourceCaveat(ctx, w.log, source)
		})
	}
	steps := func() []feature.Step { return parts.steps } // called after the start, so all features are known by then
	return feature.Extras{
		feature.Clock{ConfirmedNow: w.member.clock.Confirmed},
		feature.Flowtables{Bypassing: func() bool { return h.flowtables.Problem() != "" }},
		feature.Evidence{Logged: w.logged, Discarded: discarded, Explainer: explainer},
		feature.Responding{Proxied: t.declared.Proxied(), Steps: steps},
		feature.Migration{Connections: t.declared.Connections(), Hypervisor: &parts.host},
		feature.Backups{Backups: parts.backups, Blobs: parts.backups, Home: BackupHome(w.cfg.Path, w.cfg.DataDir)},
	}
}

// addExtras adds the parts that only the named feature has.
func (p *featureParts) addExtras(name string, extras feature.Extras) {
	p.past = cmp.Or(feature.Find[feature.History](extras).Past, p.past)
	p.routers = cmp.Or(feature.Find[feature.Routers](extras).Upstream, p.routers)
	p.customers = cmp.Or(feature.Find[feature.CustomerSite](extras).Customers, p.customers)
	if days := feature.Find[feature.Invoices](extras).TrafficDays; days != nil {
		p.days = days
	}

	hosting := feature.Find[feature.Hosting](extras)
	if hosting.Callers != nil {
		p.callers = append(p.callers, callersOf{hosting.Callers, name, hosting.Listen})
	}
	if hosting.Services != nil {
		p.services = append(p.services, hosting.Services)
	}

	tunnels := feature.Find[feature.Tunnels](extras)
	if tunnels.NeededBy != nil {
		p.needed = append(p.needed, tunnels.NeededBy)
	}
	if tunnels.Arriving != nil {
		p.arrivals = append(p.arrivals, func(ctx context.Context, g feature.Guest) error {
			if err := tunnels.Arriving(ctx, g); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
}
