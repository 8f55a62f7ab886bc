package enforcing

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/internal/util/loop"
)

// Restrict is Reconcile for a restriction. It sets Floor and Wake in the options.
func (e *Enforcer) Restrict(of restrict.Any, o restrict.Options) (run func(context.Context) error) {
	r := e.addReconciler(feature.Reconciler{
		Tables: of.Names().Label, Title: of.Names().Title, Check: of.Check, Count: of.Count,
		Reconcile: func(ctx context.Context, s feature.State) error { return of.Sync(ctx, restrict.Change(s)) },
		Empty:     func() bool { return !of.Status().Active },
	}, o.Log)
	r.restriction = of
	o.Floor, o.Wake = e.adopted.Index, func() { loop.Wake(r.localCh) }
	of.Open(o)
	return func(ctx context.Context) error {
		select {
		case <-o.Links.Listed():
			return r.Run(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// Unsaved returns why a restriction would not be in force after a boot, "" if all are saved.
func (e *Enforcer) Unsaved() string {
	for _, r := range e.reconcilers {
		if why := r.status().Unsaved; why != "" {
			return why
		}
	}
	return ""
}

// awaitRestrictions waits until the restrictions have the state of a log index, and all changes by SetLocal before this call.
func (e *Enforcer) awaitRestrictions(ctx context.Context, index uint64) error {
	for _, r := range e.reconcilers {
		if r.restriction == nil {
			continue
		}
		r.mu.Lock()
		made := r.localCalls.made
		r.mu.Unlock()
		if err := r.wait(ctx, func() bool { return r.reconciled >= index && r.localCalls.enforced >= made }); err != nil {
			return fmt.Errorf("%s: %w", cmp.Or(r.Problem(), r.Title), err)
		}
	}
	return nil
}

// StandingWithKept is Standing, but its problem also names the restrictions that stay although a restored state lacks them.
func (e *Enforcer) StandingWithKept() (enforced uint64, problem string) {
	enforced, problem = e.Standing()
	for _, r := range e.reconcilers {
		if kept := r.status().Kept; kept != "" {
			problem = strings.TrimPrefix(problem+"; "+kept, "; ")
		}
	}
	return enforced, problem
}
