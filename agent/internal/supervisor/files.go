package supervisor

import (
	"context"
	"os"
	"sync/atomic"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/supervise"
)

// sharedStores returns the stores for the replicator. They are copied and backed up whatever happens to the feature.
func (f *Feature) sharedStores() (all []*filestore.Store) {
	for n, s := range f.shape.Stores {
		spec := s.Spec()
		spec.Limits.Expendable = nil // each instance's handle has its own
		if spec.Flush != nil {
			c := callback{name: "Flush of " + spec.Name, takes: diskTime, standby: true}
			spec.Flush = func(ctx context.Context) {
				_ = f.perform(ctx, c, func(ctx context.Context, p *feature.Parts) error { // a failed instance has nothing worth saving
					p.Stores[n].Spec().Flush(ctx)
					return nil
				})
			}
		}
		if spec.Wanted != nil {
			spec.Wanted = f.wanted(spec.Name, func(p *feature.Parts) []string { return p.Stores[n].Spec().Wanted() })
		}
		all = append(all, f.opts.Node.Store(spec))
	}
	return all
}

// limitsOf returns the limits of an instance's store. Expendable is called with the store locked, so a hang would stop all backups.
func (i *instance) limitsOf(spec filestore.Spec) filestore.Limits {
	limits := spec.Limits
	if limits.Expendable != nil {
		limits.Expendable = func(all []filestore.File) []filestore.File {
			return orZero(supervise.Call(context.Background(), i.scope, supervise.Callback{Name: "Expendable of " + spec.Name, Takes: diskTime},
				func(context.Context) ([]filestore.File, error) { return spec.Limits.Expendable(all), nil }))
		}
	}
	return limits
}

func (f *Feature) blobs() (all []filestore.Blobs) {
	for n, b := range hosting(&f.shape).Blobs {
		c := callback{name: "Open of " + b.Name, takes: supervise.UntilCanceled, standby: true}
		b.Wanted = f.wanted(b.Name, func(p *feature.Parts) []string { return hosting(p).Blobs[n].Wanted() })
		b.Open = func(ctx context.Context, name string) (*os.File, error) {
			return call(ctx, f, c, func(ctx context.Context, p *feature.Parts) (*os.File, error) {
				ctx, done := supervise.Watch(ctx, c.name, 0) // a backup's context never ends; each piece of a download is progress
				defer done()
				return hosting(p).Blobs[n].Open(ctx, name)
			})
		}
		all = append(all, b)
	}
	return all
}

// wanted returns the proxy of a Wanted function. After a failure it repeats the last result, so that a backup names what it lacks.
func (f *Feature) wanted(store string, list func(*feature.Parts) []string) func() []string {
	var last atomic.Value
	return func() []string {
		if names, err := try(f, callback{name: "Wanted of " + store, standby: true}, list); err == nil {
			last.Store(names)
		}
		names, _ := last.Load().([]string)
		return names
	}
}
