package isolation

import (
	"context"
	"crypto/sha256"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/util/supervise"
)

// The test arms a callback by writing one of these into a file with the callback's name.
const (
	faultPanic = "panic" // once, with a lock held
	faultHang  = "hang"  // until the file changes
	faultNone  = "none"
)

// faulty is an instance of a feature that has one field of feature.Parts, or of one of its extras.
type faulty struct {
	name, dir string
	node      feature.Node
	mu        sync.Mutex
}

func newFaulty(name, field, dir string) feature.Feature {
	return feature.Feature{Name: name, New: func(n feature.Node) feature.Parts {
		f := &faulty{name: name, dir: dir, node: n}
		all := f.allParts()
		parts, _ := only(all, field)
		for _, extra := range all.Extras {
			if extra, ok := only(extra, field); ok {
				parts.Extras = append(parts.Extras, extra)
			}
		}
		if name == featureOf("Stores.Limits.Expendable") {
			parts.Loops = f.overfill(all.Stores[0])
		}
		return parts
	}}
}

// only returns a copy of a struct with just one field, and whether it has that field. A list counts as a field named after its type.
func only[T any](all T, field string) (T, bool) {
	from := reflect.ValueOf(all)
	if from.Kind() == reflect.Slice {
		return all, from.Type().Name() == field
	}
	to, value := reflect.New(from.Type()).Elem(), from.FieldByName(field)
	if value.IsValid() {
		to.FieldByName(field).Set(value)
	}
	return to.Interface().(T), value.IsValid()
}

// hit carries out the fault of a callback, and leaves a file that tells the test so.
func (f *faulty) hit(callback string) {
	if featureOf(callback) != f.name {
		return
	}
	path := filepath.Join(f.dir, callback)
	armed := func() string {
		fault, _ := os.ReadFile(path)
		return string(fault)
	}
	f.mu.Lock() // after a panic, only a new instance gets past this
	fault := armed()
	if _, err := os.Stat(path + "." + fault); fault != "" && err != nil {
		_ = os.WriteFile(path+"."+fault, nil, 0o600)
		if fault == faultPanic {
			panic("injected into " + callback)
		}
	}
	f.mu.Unlock()
	for fault == faultHang && armed() != faultNone {
		time.Sleep(250 * time.Millisecond)
	}
}

// stateless returns the feature for a callback that may not use the locks of an instance.
func (f *faulty) stateless() *faulty { return &faulty{name: f.name, dir: f.dir} }

// after returns a value after the fault of a callback.
func after[T any](f *faulty, callback string, value T) T {
	f.hit(callback)
	return value
}

func (f *faulty) noError(callback string) error { return after[error](f, callback, nil) }

func (f *faulty) allParts() feature.Parts {
	return feature.Parts{
		Loops: f.loops("Loops.Run"), Leading: f.loops("Leading.Run"),
		Restrictions: []restrict.Any{f.restriction()},
		Stores: []*filestore.Store{f.node.Store(filestore.Spec{
			Name: f.name,
			Limits: filestore.Limits{
				Bytes: 3, Expendable: func([]filestore.File) []filestore.File {
					return after(f, "Stores.Limits.Expendable", []filestore.File{})
				},
			},
			Flush:  func(context.Context) { f.hit("Stores.Flush") },
			Wanted: func() []string { return after(f, "Stores.Wanted", []string{}) },
		})},
		Answers: map[string]fsm.Answerer{f.name: func(context.Context, []byte) ([]byte, error) { return nil, f.noError("Answers") }},
		Reported: nodereport.Contribution{
			Sections: []nodereport.Section{nodereport.While(func(*fsm.View) bool { return after(f, "Reported.Sections", true) }, fsm.Query{})},
			Keys:     func() []nodereport.Key { return after(f, "Reported.Keys", []nodereport.Key{}) },
		},
		Problems: []feature.Problem{{Code: f.name, Severity: fsm.Warning, Look: func(time.Time) string { return after(f, "Problems.Look", "") }}},
		Routes:   f.routes("Routes", fsm.ScopeViewer),
		VMDetail: api.Detail(func(context.Context, api.Fleet, *fsm.VM) *wire.Target {
			return after(f, "VMDetail", &wire.Target{})
		}),
		Steps: []feature.Step{{
			Kind:  f.name,
			Check: func(string) error { return f.noError("Steps.Check") },
			Take:  func(context.Context, string, string, string) error { return f.noError("Steps.Take") },
		}},
		Discarded: func(context.Context, string) ([]feature.Discarded, error) { return nil, f.noError("Discarded") },
		Samples:   func(*feature.Samples) { f.hit("Samples") },
		Screen:    func(fsm.Op) (fsm.Op, *fsm.Error, error) { return nil, nil, f.noError("Screen") },
		Extras:    f.allExtras(),
	}
}

func (f *faulty) allExtras() feature.Extras {
	return feature.Extras{
		feature.Reconcilers{{
			Tables: f.name, Title: f.name,
			Reconcile: func(context.Context, feature.State) error { return f.noError("Reconcilers.Reconcile") },
			Check:     func(context.Context) error { return f.noError("Reconcilers.Check") },
			Empty:     func() bool { return after(f, "Reconcilers.Empty", true) },
			Count:     func(context.Context) { f.hit("Reconcilers.Count") },
			Receipt:   func(context.Context, *fsm.Block, *fsm.BlockReport) { f.hit("Reconcilers.Receipt") },
		}},
		feature.History{Past: f}, feature.Routers{Upstream: f},
		feature.Invoices{TrafficDays: func(context.Context, api.Fleet, string, string) *wire.TrafficDays {
			return after(f, "TrafficDays", &wire.TrafficDays{})
		}},
		feature.Hosting{
			Blobs: []filestore.Blobs{{
				Name:   f.name,
				Wanted: func() []string { return after(f, "Blobs.Wanted", []string{strings.Repeat("0", 64)}) },
				Open:   func(context.Context, string) (*os.File, error) { return nil, after(f, "Blobs.Open", os.ErrNotExist) },
			}},
			Services: &api.Services{
				Kind:    f.name,
				Of:      func(string) []wire.AccountService { return after(f, "Services.Of", []wire.AccountService{}) },
				Running: func(context.Context, string) []string { return after(f, "Services.Running", []string{}) },
				Change:  func(_, _ string) (api.ServiceEvent, string) { return "", after(f, "Services.Change", "") },
			},
			Callers: &api.Callers{
				Kind: f.name, Routes: f.routes("Callers.Routes", ""),
				Find: func(*fsm.View, [sha256.Size]byte) string { return after(f, "Callers.Find", "anyone") },
			},
		},
		feature.CustomerSite{
			Customers: &api.Customers{
				Address: customersAddress,
				Page:    func(api.Fleet, http.ResponseWriter, *http.Request) { f.hit("Customers.Page") },
				Find:    func(*fsm.View, [sha256.Size]byte) string { return after(f, "Customers.Find", "anyone") },
			},
		},
		feature.Tunnels{
			NeededBy: func(*fsm.View) map[string][]string { return after(f, "NeededBy", map[string][]string{}) },
			// The agent calls Arriving again for as long as it fails.
			Arriving: func(context.Context, feature.Guest) error { return after(f, "Arriving", os.ErrNotExist) },
		},
	}
}

func (f *faulty) loops(callback string) []feature.Loop {
	return []feature.Loop{{Name: "work", Run: reconcile.Loop{
		Node:   &f.node,
		Events: func(*fsm.Event) bool { return after(f, callback+".Events", true) },
		While:  func(*fsm.View) bool { return after(f, callback+".While", true) },
		Reconcile: func(ctx context.Context) (time.Duration, error) {
			var own sync.WaitGroup
			own.Go(func() {
				defer supervise.Recover(ctx)
				f.hit(callback + ".Goroutine")
			})
			own.Wait()
			return reconcile.Idle, f.noError(callback)
		},
	}.Run}}
}

// overfill returns a loop that makes a store look for expendable files.
func (f *faulty) overfill(s *filestore.Store) []feature.Loop {
	round := func(context.Context) (time.Duration, error) {
		own, err := s.Own()
		if err == nil {
			_ = own.Put(time.Now().Format("150405.json"), []byte("{}")) // all but the first are refused
		}
		return time.Second, err
	}
	return []feature.Loop{{Name: "overfill", Run: reconcile.Loop{Node: &f.node, Reconcile: round}.Run}}
}

func (f *faulty) restriction() restrict.Any {
	return restrict.New(restrict.Definition[int]{
		Names: restrict.Names{Table: strings.TrimPrefix(f.name, "restrictions_"), Label: f.name, Title: f.name},
		Decide: func(*restrict.State) []restrict.Measure[int] {
			return after(f, "Restrictions.Decide", []restrict.Measure[int]{{}})
		},
		Render:   func(*restrict.Plan[int]) restrict.Rules { return after(f, "Restrictions.Render", restrict.Rules{}) },
		Enforces: func(*fsm.Block) bool { return after(f.stateless(), "Restrictions.Enforces", false) },
		Reads:    func(*restrict.State, *fsm.Object) bool { return after(f, "Restrictions.Reads", true) },
		NamedIn:  func(*int) []string { return after(f, "Restrictions.NamedIn", []string{}) },
		Outdated: func(*restrict.State, *restrict.Measure[int]) bool { return after(f, "Restrictions.Outdated", false) },
		Away:     func(*restrict.State) []string { return after(f, "Restrictions.Away", []string{}) },
		Share: func(*restrict.State, []restrict.Measure[int], restrict.Shared) restrict.Shared {
			return after(f, "Restrictions.Share", restrict.Shared{})
		},
		Around: func(_ context.Context, _ *restrict.Plan[int], write func() error) error {
			return after(f, "Restrictions.Around", write)()
		},
		Count: func(context.Context) { f.hit("Restrictions.Count") },
	})
}

func (f *faulty) routes(callback string, scope fsm.Scope) []api.Route {
	return []api.Route{api.Get("/v1/"+f.name, f.name, "Run a faulty handler", scope,
		func(context.Context, api.Fleet, *struct{}) (*struct{}, error) {
			return &struct{}{}, f.noError(callback)
		})}
}

func (f *faulty) Had(*fsm.View, netip.Prefix) []wire.Tenancy {
	return after(f, "Past.Had", []wire.Tenancy{})
}

func (f *faulty) ChangedHands(*fsm.View, fsm.Target) []wire.Tenancy {
	return after(f, "Past.ChangedHands", []wire.Tenancy{})
}

func (f *faulty) FormerOwners(*fsm.View, time.Time) map[string]string {
	return after(f, "Past.FormerOwners", map[string]string{})
}

func (f *faulty) VMsOf(*fsm.View, string, netip.Prefix) []string {
	return after(f, "Past.VMsOf", []string{})
}

func (f *faulty) Then(*fsm.View, string, time.Time) (wire.Tenancy, bool) {
	return wire.Tenancy{}, after(f, "Past.Then", false)
}

func (f *faulty) Check(context.Context, api.Fleet, fsm.AddBlock) error {
	return f.noError("Upstream.Check")
}

func (f *faulty) Announce(context.Context, api.Fleet, *fsm.Block) error {
	return f.noError("Upstream.Announce")
}

func (f *faulty) Routes(context.Context, api.Fleet, *fsm.Block, time.Duration) []wire.UpstreamRoute {
	return after(f, "Upstream.Routes", []wire.UpstreamRoute{})
}
