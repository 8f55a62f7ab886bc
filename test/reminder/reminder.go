// Package reminder is the example of a feature in CONTRIBUTING.md. It writes a text about a VM into the leader's log at a given time.
package reminder

import (
	"context"
	"net/url"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/console"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "reminder", Subcommands: map[string]any{"vm": &commands{}}, New: func(n feature.Node) feature.Parts {
		loop := reconcile.Loop{Node: &n, Kinds: []string{reminders.Name()}, Reconcile: worker{&n}.remind}
		return feature.Parts{
			Leading: []feature.Loop{{Name: "remind", Run: loop.Run}},
			Routes: []api.Route{
				api.Put("/v1/reminders/{id}", "put-reminder", "Set a VM's reminder", fsm.ScopeOperator, reminders.Name(), objectID),
			},
		}
	}}
}

// objectID checks a request, and returns the id under which its body is stored.
func objectID(f api.Fleet, vm string, _ *reminder) (string, error) {
	id, err := feature.VMID(f, "id", vm)
	return objects.OfVM + id, err
}

type worker struct{ node *feature.Node }

// remind runs when a reminder changes, after the time that it returns, and with backoff after an error.
func (w worker) remind(ctx context.Context) (time.Duration, error) {
	var next time.Time
	for o, r := range reminders.All(w.node.View()) {
		if r.Due.After(w.node.Now()) {
			if next.IsZero() || r.Due.Before(next) {
				next = r.Due
			}
			continue
		}
		w.node.Log.Warn("reminder", "vm", reminders.Owner(o).VM, "text", r.Text)
		if _, err := w.node.Commit(ctx, "node:"+w.node.ID, reminders.Delete(o.ID, o.Revision)); err != nil {
			return reconcile.Idle, err
		}
	}
	return reconcile.Until(next, w.node.Now()), nil
}

type commands struct {
	Remind remindCmd `cmd:"" help:"Log a text about a VM later."`
}

type remindCmd struct {
	VM   string        `arg:"" help:"Its id or name."`
	Text string        `arg:"" help:"What to log."`
	In   time.Duration `default:"24h" help:"How long from now."`
}

func (c *remindCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Put(ctx, "/v1/reminders/"+url.PathEscape(c.VM), reminder{Text: c.Text, Due: time.Now().Add(c.In)}, nil)
}
