package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/util/supervise"
)

// callback describes one of a feature's functions.
type callback struct {
	name    string
	takes   time.Duration // see supervise.Callback
	standby bool          // it is called even while the feature is off
}

// available returns the current instance, unless it has failed, or is in standby and that does not suffice.
func (f *Feature) available(standby bool) (*instance, error) {
	i := f.current.Load()
	if why := i.scope.Off(); why != "" && !standby {
		return nil, fmt.Errorf("the feature %s %s on %s", f.def.Name, why, f.opts.Node.ID)
	}
	return i, i.scope.Err()
}

// call runs a callback of the current instance.
func call[T any](ctx context.Context, f *Feature, c callback, do func(context.Context, *feature.Parts) (T, error)) (none T, _ error) {
	i, err := f.available(c.standby)
	if err != nil {
		return none, err
	}
	return supervise.Call(ctx, i.scope, supervise.Callback{Name: c.name, Takes: c.takes},
		func(ctx context.Context) (T, error) { return do(ctx, &i.parts) })
}

// try is call for a callback that has neither a context nor an error.
func try[T any](f *Feature, c callback, do func(*feature.Parts) T) (T, error) {
	return call(context.Background(), f, c, func(_ context.Context, p *feature.Parts) (T, error) { return do(p), nil })
}

// orZero drops the error of a call whose caller can't take one. The node's problems report the cause.
func orZero[T any](value T, _ error) T { return value }

// perform is call for a callback that returns only an error.
func (f *Feature) perform(ctx context.Context, c callback, do func(context.Context, *feature.Parts) error) error {
	_, err := call(ctx, f, c, func(ctx context.Context, p *feature.Parts) (struct{}, error) { return struct{}{}, do(ctx, p) })
	return err
}

// Parts returns proxies of the feature's parts, which pass each call to the current instance. It leaves out the loops, see RunLoops, and
// the restrictions and reconcilers, see Enforcing. Call it once.
func (f *Feature) Parts() feature.Parts {
	p := feature.Parts{
		Stores: f.stores, Answers: f.answers(), Reported: f.reported(), Problems: f.checks(), Steps: f.steps(),
		Screen: f.screen(), Extras: f.extras(),
	}
	p.Routes = f.routes(func(p *feature.Parts) []api.Route { return p.Routes })
	if f.shape.VMDetail != nil {
		p.VMDetail = f.shape.VMDetail.Intercepted(f.describeVM)
	}
	if f.shape.Discarded != nil {
		p.Discarded = f.discarded
	}
	if f.shape.Samples != nil {
		p.Samples = f.samples
	}
	return p
}

func (f *Feature) discarded(ctx context.Context, vm string) ([]feature.Discarded, error) {
	return call(ctx, f, callback{name: "Discarded", standby: true},
		func(ctx context.Context, p *feature.Parts) ([]feature.Discarded, error) { return p.Discarded(ctx, vm) })
}

func (f *Feature) samples(s *feature.Samples) {
	_, _ = try(f, callback{name: "Samples"}, func(p *feature.Parts) struct{} { // an unavailable feature misses them
		p.Samples(s)
		return struct{}{}
	})
}

// arriving fails closed: a guest must not migrate to a node that can't prepare its network.
func (f *Feature) arriving(ctx context.Context, g feature.Guest) error {
	return f.perform(ctx, callback{name: "Arriving", takes: supervise.UntilCanceled},
		func(ctx context.Context, p *feature.Parts) error { return tunnels(p).Arriving(ctx, g) })
}

func (f *Feature) answers() map[string]fsm.Answerer {
	all := map[string]fsm.Answerer{}
	for topic := range f.shape.Answers {
		c := callback{name: "the answer to " + topic, takes: supervise.UntilCanceled}
		all[topic] = func(ctx context.Context, question []byte) ([]byte, error) {
			if f.current.Load().scope.Off() != "" {
				return nil, nil // like a build without the feature; an error would be logged for each question
			}
			return call(ctx, f, c, func(ctx context.Context, p *feature.Parts) ([]byte, error) { return p.Answers[topic](ctx, question) })
		}
	}
	return all
}

func (f *Feature) reported() (c nodereport.Contribution) {
	for n := range f.shape.Reported.Sections {
		c.Sections = append(c.Sections, func(view *fsm.View) func(string) fsm.Query {
			section := callback{name: "Reported.Sections"}
			queryOf, err := try(f, section, func(p *feature.Parts) func(string) fsm.Query { return p.Reported.Sections[n](view) })
			return func(node string) fsm.Query {
				if err != nil {
					return fsm.Query{}
				}
				return orZero(try(f, section, func(*feature.Parts) fsm.Query { return queryOf(node) }))
			}
		})
	}
	if f.shape.Reported.Keys != nil {
		c.Keys = func() []nodereport.Key {
			keys, err := try(f, callback{name: "Reported.Keys"}, func(p *feature.Parts) []nodereport.Key { return p.Reported.Keys() })
			if err != nil {
				return []nodereport.Key{nodereport.AnyKey} // so that askers notice that this node's data is missing
			}
			return keys
		}
	}
	return c
}

// stepTime is the time that feature.Step.Take has.
const stepTime = 20 * time.Second

func (f *Feature) steps() (all []feature.Step) {
	for n, step := range f.shape.Steps {
		check, take := callback{name: "the check of the step " + step.Kind}, callback{name: "the step " + step.Kind, takes: stepTime}
		if step.Check != nil {
			step.Check = func(parameter string) error {
				return f.perform(context.Background(), check, func(_ context.Context, p *feature.Parts) error { return p.Steps[n].Check(parameter) })
			}
		}
		if step.Take != nil {
			step.Take = func(ctx context.Context, incident, vm, parameter string) error {
				return f.perform(ctx, take, func(ctx context.Context, p *feature.Parts) error {
					return p.Steps[n].Take(ctx, incident, vm, parameter)
				})
			}
		}
		all = append(all, step)
	}
	return all
}
