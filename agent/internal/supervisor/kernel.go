package supervisor

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Enforcing passes proxies of the feature's restrictions and reconcilers to the functions that return their loops. The result runs these
// loops anew for each instance, even for one in standby. It is nil if there are none.
func (f *Feature) Enforcing(restrictionLoop func(restrict.Any) Runner, reconcilerLoop func(feature.Reconciler) Runner) Runner {
	var loops []feature.Loop
	var restrictions []*restriction
	for n, r := range f.shape.Restrictions {
		proxy := &restriction{Any: r, f: f, n: n, name: "the restriction " + r.Names().Table}
		restrictions = append(restrictions, proxy)
		loops = append(loops, feature.Loop{Name: r.Names().Table, Run: restrictionLoop(proxy)})
	}
	for n, r := range reconcilers(&f.shape) {
		loops = append(loops, feature.Loop{Name: r.Tables, Run: reconcilerLoop(f.reconciler(n))})
	}
	if len(loops) == 0 {
		return nil
	}
	f.restrictions = restrictions
	f.openRestrictions(f.current.Load())
	return func(ctx context.Context) error {
		f.eachInstance(ctx, func(i *instance) { i.runUntilFailure(context.WithValue(ctx, instanceKey{}, i), loops, supervise.Grace) })
		return nil
	}
}

// openRestrictions connects the restrictions of an instance to the kernel.
func (f *Feature) openRestrictions(i *instance) {
	if i.scope.Err() != nil {
		return
	}
	for _, r := range f.restrictions {
		o := r.options
		o.Kernel, o.Done = fencedKernel{o.Kernel, i.scope}, i.scope.Done()
		i.scope.Do(r.name, func() { i.parts.Restrictions[r.n].Open(o) })
	}
}

func (i *instance) savers() (loops []feature.Loop) {
	for _, r := range i.parts.Restrictions {
		loops = append(loops, feature.Loop{Name: "saved " + r.Names().Table, Run: r.Save})
	}
	return loops
}

// instanceKey is the context key of the instance for which a loop of Enforcing runs.
type instanceKey struct{}

// inLoop runs a callback for a loop of Enforcing. That loop serves nothing else, so the callback needs no goroutine of its own.
func inLoop(ctx context.Context, name string, do func(*feature.Parts) error) error {
	i := ctx.Value(instanceKey{}).(*instance)
	var err error
	if i.scope.Err() == nil {
		_, done := supervise.Watch(ctx, name, 0)
		defer done()
		i.scope.Do(name, func() { err = do(&i.parts) })
	}
	if i.scope.Err() != nil {
		<-ctx.Done() // follows at once; without it, the loop would take the error for another program's change of the tables
	}
	return cmp.Or(i.scope.Err(), err)
}

// receipt lets the feature complete a receipt. It fails closed: without the feature's word, the block does not count as enforced.
func (f *Feature) receipt(ctx context.Context, report *fsm.BlockReport, complete func(context.Context, *feature.Parts, *fsm.BlockReport)) {
	completed := *report
	err := f.perform(ctx, callback{name: "Receipt", standby: true}, func(ctx context.Context, p *feature.Parts) error {
		complete(ctx, p, &completed)
		return nil
	})
	if err != nil {
		report.Enforced, report.Open = false, err.Error()
		return
	}
	*report = completed
}

// restriction is the proxy of a feature's n-th restriction.
type restriction struct {
	restrict.Any // from the shape, for the methods that need no state
	f            *Feature
	n            int
	name         string
	options      restrict.Options
}

func (r *restriction) Open(o restrict.Options) { r.options = o }

func (r *restriction) Sync(ctx context.Context, c restrict.Change) error {
	return inLoop(ctx, r.name, func(p *feature.Parts) error { return p.Restrictions[r.n].Sync(ctx, c) })
}

func (r *restriction) Check(ctx context.Context) error {
	return inLoop(ctx, r.name, func(p *feature.Parts) error { return p.Restrictions[r.n].Check(ctx) })
}

func (r *restriction) Count(ctx context.Context) {
	_ = inLoop(ctx, r.name, func(p *feature.Parts) error { // an error means that the loop ends
		p.Restrictions[r.n].Count(ctx)
		return nil
	})
}

func (r *restriction) Status() restrict.Status {
	i, err := r.f.available(true)
	if err != nil {
		return restrict.Status{Delayed: true, Warning: r.Names().Title + ": " + err.Error()}
	}
	return i.parts.Restrictions[r.n].Status() // runs none of the feature's code
}

func (r *restriction) Enforces(b *fsm.Block) bool {
	if b.Enforcer() == fsm.EnforcerCore {
		return false // the receipt of an ordinary block depends on no feature
	}
	c := supervise.Callback{Name: "Enforces", Stateless: true}
	enforces, err := supervise.Call(context.Background(), r.f.current.Load().scope, c,
		func(context.Context) (bool, error) { return r.Any.Enforces(b), nil })
	return enforces || err != nil
}

func (r *restriction) Receipt(ctx context.Context, b *fsm.Block, report *fsm.BlockReport) {
	r.f.receipt(ctx, report, func(ctx context.Context, p *feature.Parts, to *fsm.BlockReport) {
		p.Restrictions[r.n].Receipt(ctx, b, to)
	})
}

// reconciler returns the proxy of the feature's n-th reconciler.
func (f *Feature) reconciler(n int) feature.Reconciler {
	proxy := reconcilers(&f.shape)[n]
	name := "the reconciler " + proxy.Tables
	var empty atomic.Bool // Empty has no context by which to find its instance, so it is read after each of the other calls
	run := func(ctx context.Context, do func(*feature.Reconciler) error) error {
		return inLoop(ctx, name, func(p *feature.Parts) error {
			err := do(&reconcilers(p)[n])
			empty.Store(reconcilers(p)[n].Empty())
			return err
		})
	}
	proxy.Empty = empty.Load
	proxy.Reconcile = func(ctx context.Context, s feature.State) error {
		return run(ctx, func(r *feature.Reconciler) error { return r.Reconcile(ctx, s) })
	}
	proxy.Check = func(ctx context.Context) error {
		return run(ctx, func(r *feature.Reconciler) error { return r.Check(ctx) })
	}
	proxy.Count = func(ctx context.Context) {
		_ = run(ctx, func(r *feature.Reconciler) error { // an error means that the loop ends
			r.Count(ctx)
			return nil
		})
	}
	if proxy.Receipt != nil {
		proxy.Receipt = func(ctx context.Context, b *fsm.Block, report *fsm.BlockReport) {
			f.receipt(ctx, report, func(ctx context.Context, p *feature.Parts, to *fsm.BlockReport) {
				reconcilers(p)[n].Receipt(ctx, b, to)
			})
		}
	}
	return proxy
}

// table returns the driver of a feature's tables, which may be opened only once.
func (f *Feature) table(name string) feature.Table {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tables[name] == nil {
		f.tables[name] = f.opts.Node.Tables.Open(name)
	}
	return f.tables[name]
}

// fencedTable keeps a failed instance from changing the kernel.
type fencedTable struct {
	feature.Table
	scope *supervise.Scope
}

func (t fencedTable) Apply(ctx context.Context, tables ...table.Table) error {
	if err := t.scope.Err(); err != nil {
		return err
	}
	return t.Table.Apply(ctx, tables...)
}

// fencedKernel is fencedTable for a restriction.
type fencedKernel struct {
	restrict.Kernel
	scope *supervise.Scope
}

func (k fencedKernel) Apply(ctx context.Context, tables ...table.Table) error {
	return fencedTable{k.Kernel, k.scope}.Apply(ctx, tables...)
}
