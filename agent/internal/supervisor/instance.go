package supervisor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// stopTime is how long canceled loops may take to return, for example to finish sending a notification. Those that wait for a lock
	// which a panic has left held never do.
	stopTime = 20 * time.Second
	diskTime = 10 * time.Second // for a callback that may read or write files
)

// instance is the result of one call of feature.Feature.New. It is in standby until it is activated.
type instance struct {
	scope     *supervise.Scope
	parts     feature.Parts // empty if New has failed
	metrics   *registerer
	activated chan struct{}
	replaced  chan struct{}
}

func (f *Feature) newInstance(ctx context.Context) *instance {
	n := f.opts.Node
	scope := supervise.NewScope(f.def.Name, n.Log) // Run ends it
	i := &instance{
		scope: scope, metrics: &registerer{to: n.Metrics, scope: scope}, activated: make(chan struct{}), replaced: make(chan struct{}),
	}
	n.Scope, n.Metrics = scope, i.metrics
	n.Tables.New = func(name string) feature.Table { return fencedTable{f.table(name), scope} }
	n.Propose = func(ctx context.Context, c fsm.Command) (fsm.Result, error) {
		if err := scope.Err(); err != nil {
			return fsm.Result{}, err
		}
		defer supervise.Progress(ctx)
		return f.opts.Node.Propose(ctx, c)
	}
	n.Ask = func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
		defer supervise.Progress(ctx)
		return f.opts.Node.Ask(ctx, node, q)
	}
	var err error
	i.parts, err = supervise.Call(ctx, scope, supervise.Callback{Name: "New", Takes: diskTime},
		func(context.Context) (feature.Parts, error) { return f.def.New(n), nil })
	if err != nil {
		scope.Fail("New", err)
	}
	return i
}

// start runs loops until the instance fails or ctx ends. stop cancels them, and abandons those that do not return within the limit.
func (i *instance) start(ctx context.Context, loops []feature.Loop) (stop func(limit time.Duration)) {
	ctx, cancel := i.scope.Bind(ctx)
	var running sync.WaitGroup
	for _, l := range loops {
		running.Go(func() { i.run(ctx, l) })
	}
	return func(limit time.Duration) {
		cancel()
		done := make(chan struct{})
		go func() {
			running.Wait()
			close(done)
		}()
		supervise.Await(done, limit)
	}
}

func (i *instance) run(ctx context.Context, l feature.Loop) {
	where := fmt.Sprintf("the loop %q", l.Name)
	i.scope.Label()
	i.scope.Do(where, func() {
		switch err := l.Run(ctx); {
		case ctx.Err() != nil:
		case err != nil:
			i.scope.Fail(where, err)
		default:
			i.scope.Fail(where, "it ended unexpectedly")
		}
	})
}

// runUntilFailure runs loops until the instance fails or ctx ends.
func (i *instance) runUntilFailure(ctx context.Context, loops []feature.Loop, stopLimit time.Duration) {
	defer i.start(ctx, loops)(stopLimit)
	select {
	case <-i.scope.Done():
	case <-ctx.Done():
	}
}

// eachInstance calls use with the current instance and then with its successors, one at a time, until ctx ends.
func (f *Feature) eachInstance(ctx context.Context, use func(*instance)) {
	for ctx.Err() == nil {
		i := f.current.Load()
		if i.scope.Err() == nil {
			use(i)
		}
		select {
		case <-i.replaced:
		case <-ctx.Done():
		}
	}
}

// RunLoops runs the Loops and Leading loops of each active instance, until ctx ends.
func (f *Feature) RunLoops(ctx context.Context) error {
	f.eachInstance(ctx, func(i *instance) {
		select {
		case <-i.activated:
			i.runUntilFailure(ctx, f.loopsOf(i), stopTime)
		case <-i.scope.Done():
		case <-ctx.Done():
		}
	})
	return nil
}

func (f *Feature) loopsOf(i *instance) (loops []feature.Loop) {
	monitor := f.opts.Loops.WithOwnDispatcher()
	for _, l := range i.parts.Loops {
		loops = append(loops, feature.Loop{Name: l.Name, Run: monitor.Observe(f.def.Name, l)})
	}
	for _, l := range i.parts.Leading {
		loops = append(loops, feature.Loop{Name: l.Name, Run: f.opts.AsLeader(monitor.Observe(f.def.Name, l))})
	}
	return loops
}
