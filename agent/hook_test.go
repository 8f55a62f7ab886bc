package agent

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/guests"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/node/links"
)

// cutOff is the fleet of a node that has no contact with a leader.
type cutOff struct{ guests.Fleet }

func (cutOff) Announce(fsm.Sighting) {}

func (cutOff) ReadIndex(context.Context) (uint64, error) { return 0, errors.New("no leader") }

type silentHypervisor struct{}

func (silentHypervisor) Run(ctx context.Context, _ func(inventory.Report)) error {
	<-ctx.Done()
	return nil
}

// TestWhomTheHookLetsIn: a node that may not know all blocks admits guests unless hook_strict is set. It never admits a guest for which a
// feature is not ready.
func TestWhomTheHookLetsIn(t *testing.T) {
	const domain = `<domain type="kvm"><name>web</name><uuid>4dea22b3-1d52-d8f3-2516-782e98ab3fa0</uuid></domain>`
	for name, c := range map[string]struct {
		strict  bool
		feature error
		want    wire.LibvirtAnswer
	}{
		"ready":            {want: wire.LibvirtAnswer{Allow: true, State: wire.HookNotReady}},
		"strict":           {strict: true, want: wire.LibvirtAnswer{State: wire.HookNotReady}},
		"a feature is not": {feature: errors.New("no link"), want: wire.LibvirtAnswer{State: wire.HookRefused, Reason: "no link"}},
		"strict, and neither": {strict: true, feature: errors.New("no link"),
			want: wire.LibvirtAnswer{State: wire.HookRefused, Reason: "no link"}},
	} {
		t.Run(name, func(t *testing.T) {
			caughtUp, log, store := make(chan struct{}), slog.New(slog.DiscardHandler), fsm.NewStore()
			close(caughtUp)
			l := links.New(log)
			o := guests.New(guests.Options{
				Node: "n1", Store: store, CaughtUp: caughtUp, Fleet: cutOff{}, Driver: silentHypervisor{}, Links: l, Logger: log,
				Binder:   guests.NewBinder(store, l, func(func(*enforce.Local)) {}),
				Arriving: func(context.Context, inventory.VM, string) error { return c.feature },
			})
			a := &Agent{log: log}
			a.cfg.Inventory.Driver = "libvirt"
			a.cfg.Inventory.Libvirt.HookStrict, a.cfg.Inventory.Libvirt.HookTimeout.Duration = c.strict, time.Minute
			got := a.libvirtHook(o, store)(t.Context(), wire.LibvirtHook{Guest: "web", Operation: "migrate", XML: domain})
			if c.feature == nil {
				got.Reason = ""
			}
			if got != c.want {
				t.Errorf("answers %+v, want %+v", got, c.want)
			}
		})
	}
}
