package supervisor

import (
	"context"
	"net/netip"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/supervise"
)

// askTime is the time for a callback that asks other nodes during a request to one of the core's routes.
const askTime = 5 * time.Second

// lookUp runs a callback that only reads the feature's data, which stays while the feature is off. It fails open, because blocks and
// unblocks must not depend on it.
func lookUp[T any](f *Feature, name string, do func(*feature.Parts) T) T {
	return orZero(try(f, callback{name: name, standby: true}, do))
}

func (f *Feature) describeVM(ctx context.Context, describe func(context.Context, *api.VMDetail)) bool {
	err := f.perform(ctx, callback{name: request + "VMDetail", takes: askTime}, func(ctx context.Context, p *feature.Parts) error {
		describe(ctx, p.VMDetail)
		return nil
	})
	return err == nil
}

func (f *Feature) trafficDays(ctx context.Context, fleet api.Fleet, account, month string) *wire.TrafficDays {
	return orZero(call(ctx, f, callback{name: request + "TrafficDays", takes: askTime},
		func(ctx context.Context, p *feature.Parts) (*wire.TrafficDays, error) {
			return invoices(p).TrafficDays(ctx, fleet, account, month), nil
		}))
}

func (f *Feature) services() *api.Services {
	type change struct {
		event   api.ServiceEvent
		account string
	}
	return &api.Services{
		Kind: hosting(&f.shape).Services.Kind,
		Of: func(account string) []wire.AccountService {
			return lookUp(f, "Services.Of", func(p *feature.Parts) []wire.AccountService { return hosting(p).Services.Of(account) })
		},
		Running: func(ctx context.Context, account string) []string {
			return orZero(call(ctx, f, callback{name: "Services.Running", takes: askTime},
				func(ctx context.Context, p *feature.Parts) ([]string, error) {
					return hosting(p).Services.Running(ctx, account), nil
				}))
		},
		Change: func(before, after string) (api.ServiceEvent, string) {
			c := lookUp(f, "Services.Change", func(p *feature.Parts) (c change) {
				c.event, c.account = hosting(p).Services.Change(before, after)
				return c
			})
			return c.event, c.account
		},
	}
}

// past implements api.Past.
type past struct{ f *Feature }

func (x past) Had(v *fsm.View, prefix netip.Prefix) []wire.Tenancy {
	return lookUp(x.f, "Past.Had", func(p *feature.Parts) []wire.Tenancy { return ownerHistory(p).Past.Had(v, prefix) })
}

func (x past) ChangedHands(v *fsm.View, t fsm.Target) []wire.Tenancy {
	return lookUp(x.f, "Past.ChangedHands", func(p *feature.Parts) []wire.Tenancy { return ownerHistory(p).Past.ChangedHands(v, t) })
}

func (x past) FormerOwners(v *fsm.View, at time.Time) map[string]string {
	return lookUp(x.f, "Past.FormerOwners", func(p *feature.Parts) map[string]string { return ownerHistory(p).Past.FormerOwners(v, at) })
}

func (x past) VMsOf(v *fsm.View, account string, prefix netip.Prefix) []string {
	return lookUp(x.f, "Past.VMsOf", func(p *feature.Parts) []string { return ownerHistory(p).Past.VMsOf(v, account, prefix) })
}

func (x past) Then(v *fsm.View, vm string, at time.Time) (wire.Tenancy, bool) {
	type result struct {
		tenancy wire.Tenancy
		known   bool
	}
	r := lookUp(x.f, "Past.Then", func(p *feature.Parts) (r result) {
		r.tenancy, r.known = ownerHistory(p).Past.Then(v, vm, at)
		return r
	})
	return r.tenancy, r.known
}

// upstream implements api.Upstream.
type upstream struct{ f *Feature }

func (u upstream) Check(ctx context.Context, fleet api.Fleet, op fsm.AddBlock) error {
	refusal, err := call(ctx, u.f, callback{name: "Upstream.Check", takes: askTime},
		func(ctx context.Context, p *feature.Parts) (refusal, _ error) {
			return routers(p).Upstream.Check(ctx, fleet, op), nil
		})
	if err != nil {
		return api.RefuseField("body.upstream", true, "is not possible now: %s", err)
	}
	return refusal
}

func (u upstream) Announce(ctx context.Context, fleet api.Fleet, b *fsm.Block) error {
	return u.f.perform(ctx, callback{name: "Upstream.Announce", takes: supervise.UntilCanceled},
		func(ctx context.Context, p *feature.Parts) error { return routers(p).Upstream.Announce(ctx, fleet, b) })
}

func (u upstream) Routes(ctx context.Context, fleet api.Fleet, b *fsm.Block, wait time.Duration) []wire.UpstreamRoute {
	return orZero(call(ctx, u.f, callback{name: "Upstream.Routes", takes: wait + askTime, standby: true},
		func(ctx context.Context, p *feature.Parts) ([]wire.UpstreamRoute, error) {
			return routers(p).Upstream.Routes(ctx, fleet, b, wait), nil
		}))
}
