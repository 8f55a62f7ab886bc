package guests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/internal/lifecycle"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/billing"
	"github.com/palisade/palisade/feature/customer"
	"github.com/palisade/palisade/feature/move"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/feature/report"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// storyFleet is one node in virtual time, with the real observer, API and features. Many stories share it, each with its own VMs, clients
// and billing token. That is cheaper, and makes each story a bystander of the others.
type storyFleet struct {
	*apitest.Fleet
	t        *testing.T
	api      http.Handler
	answers  map[string]fsm.Answerer
	problems []feature.Problem
	page     func(http.ResponseWriter, *http.Request)
	// leader has the loops that wait for changes. Those in polling wake up every few seconds, so they rest while all stories pause.
	leader, polling loopGroup
	elections       atomic.Int32 // those after which the new leader has not done its first rounds yet

	mu       sync.Mutex
	observer *Observer
	listed   map[string]inventory.VM
	meter    restrict.Any
	kernel   countingKernel
}

// loopGroup runs its loops while its count is positive.
type loopGroup struct {
	loops   []feature.Loop
	mu      sync.Mutex
	count   int
	started time.Time
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (g *loopGroup) add(delta int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	ran := g.count > 0
	g.count += delta
	switch runs := g.count > 0; {
	case runs && !ran:
		g.start()
	case ran && !runs:
		g.stop()
	}
}

// rerun makes running loops do a round now, and not at their next tick. Callers of the same millisecond share that round.
func (g *loopGroup) rerun() {
	asked := time.Now()
	time.Sleep(time.Millisecond) // virtual
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.count > 0 && g.started.Before(asked) {
		g.stop()
		g.start()
	}
}

func (g *loopGroup) start() {
	var ctx context.Context
	ctx, g.cancel = context.WithCancel(context.Background())
	g.started = time.Now()
	for _, l := range g.loops {
		g.running.Go(func() { _ = l.Run(ctx) })
	}
}

func (g *loopGroup) stop() {
	g.cancel()
	g.running.Wait()
}

// countingKernel has the counters of the interface tap0, and ignores all rules.
type countingKernel struct {
	restrict.Kernel
	sent uint64
}

func (*countingKernel) Apply(context.Context, ...table.Table) error    { return nil }
func (*countingKernel) Supports(context.Context, ...table.Table) error { return nil }
func (*countingKernel) Unenforced() map[string]error                   { return nil }
func (*countingKernel) Elements(context.Context) (map[string]table.Elements, error) {
	return nil, nil
}

func (k *countingKernel) Counters(_ context.Context, set string) (map[string]enforce.Counter, error) {
	if strings.HasPrefix(set, "sent_") {
		return map[string]enforce.Counter{"tap0": {Bytes: k.sent}}, nil
	}
	return map[string]enforce.Counter{"tap0": {}}, nil
}

type plainSecrets struct{}

func (plainSecrets) Seal(_, _ string, secret []byte) ([]byte, error) { return secret, nil }
func (plainSecrets) Open(_, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

func withStoryFleet(t *testing.T, test func(*storyFleet)) {
	dir, err := os.MkdirTemp("/dev/shm", "stories") //nolint:usetesting // the ledger syncs its files, which is slow on a disk
	if err != nil {
		dir = t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(30 * time.Hour) // virtual; away from the start of a month and of a day
		f := &storyFleet{Fleet: apitest.NewUpgraded(t, fsm.Format), t: t, observer: newQuietObserver(newBench(t), nil),
			listed: map[string]inventory.VM{}}
		everyNode := f.wire(dir)
		everyNode.add(1)
		f.leader.add(1)
		f.staff("PUT /v1/customer-site", `{"url":"https://status.example.net","name":"Example"}`, nil)
		f.staff("PUT /v1/quotas/account:counted", `{"bytes":1000000}`, nil) // any quota turns the counting on
		f.staff("PUT /v1/policies/cases", `{"on":["report_phishing"],"mode":"act","max_vms":1000,"lasts":"24h","steps":[{"kind":"drop"}]}`, nil)
		f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("203.0.113.0/24"), Shared: true, Ours: true}.Put())
		test(f)
		f.leader.add(-1)
		everyNode.add(-1)
		time.Sleep(time.Minute) // virtual; for the API's calls to nodes
	})
}

// wire creates the features and the API. It returns the loops that run on every node.
func (f *storyFleet) wire(dir string) *loopGroup {
	topic, platformOwners := f.observer.PlatformOwners()
	f.answers = map[string]fsm.Answerer{topic: platformOwners}
	node := featuretest.Node(f, feature.Node{DataDir: dir, Secrets: plainSecrets{}})
	options, parts := api.Options{Backend: f}, map[string]feature.Parts{}
	homes := move.New()
	homes.Config.(*move.Config).Mode = "off" // the leader still decides who has a home
	for _, each := range []feature.Feature{
		lifecycle.New(), successor.New(), owners.New(), response.New(), customer.New(), billing.New(), quota.New(), report.New(), homes,
	} {
		p := each.New(node)
		parts[each.Name] = p
		options.Routes = append(options.Routes, p.Routes...)
		maps.Copy(f.answers, p.Answers)
		for _, l := range p.Leading {
			switch {
			case l.Name == "statements": // no story reads them
			case slices.Contains([]string{"billing", "report", "move"}, each.Name) && l.Name != "addresses", l.Name == "quotas":
				f.polling.loops = append(f.polling.loops, l)
			default:
				f.leader.loops = append(f.leader.loops, l)
			}
		}
	}
	f.problems = slices.Concat(parts["billing"].Problems, parts["successor"].Problems)
	f.meter = parts["quota"].Restrictions[0]
	featuretest.Open(f.t, f.meter, restrict.Options{Kernel: &f.kernel, Dir: dir})
	options.Past = feature.Find[feature.History](parts["owners"].Extras).Past
	options.Routes = append(options.Routes, api.Get("/v1/page", "page", "Connect the customers' page", fsm.ScopeViewer,
		func(ctx context.Context, fleet api.Fleet, _ *struct{}) (*struct{}, error) {
			f.page = func(w http.ResponseWriter, r *http.Request) {
				feature.Find[feature.CustomerSite](parts["customer"].Extras).Customers.Page(fleet, w, r.WithContext(context.WithoutCancel(ctx)))
			}
			return &struct{}{}, nil
		}))
	server, err := httpapi.New(options)
	if err != nil {
		f.t.Fatal(err)
	}
	f.api = server.Handler()
	f.staff("GET /v1/page", "", nil)
	return &loopGroup{loops: slices.Concat(parts["successor"].Loops, parts["owners"].Loops)}
}

// Ask answers outside the fleet's lock, because some answers write.
func (f *storyFleet) Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	r, err := f.Fleet.Ask(ctx, node, q)
	r.Answers = featuretest.Answer(ctx, f.answers, q).Answers
	return r, err
}

func (f *storyFleet) call(token, request, body string, out any) error {
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	f.api.ServeHTTP(w, r)
	if w.Code >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %d %s", request, w.Code, w.Body)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(w.Body.Bytes(), out)
}

func (f *storyFleet) staff(request, body string, out any) {
	if err := f.call(apitest.Tokens()["root"], request, body, out); err != nil {
		f.t.Error(err)
	}
}

// list changes the hypervisor's list of VMs, and lets the observer report it.
func (f *storyFleet) list(change func(), deleted ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	vms := slices.Collect(maps.Values(f.listed))
	inventory.Sort(vms)
	f.observer.take(inventory.Report{VMs: vms, Deleted: deleted})
	for range 10 {
		f.observer.dirty = nil
		ops := f.observer.decide(f.View(), time.Now())
		if len(ops) == 0 {
			return
		}
		f.observer.forgetDeletions(ops, f.Apply(fsm.Batch{Ops: ops}))
	}
	f.t.Error("the observer keeps writing")
}

// transmit lets the meter book traffic of a VM.
func (f *storyFleet) transmit(vm string, size uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	nics := map[string][]fsm.NIC{vm: {{MAC: fsm.MAC{2}, Tap: "tap0", Network: fsm.NetworkBridge}}}
	err := f.meter.Sync(f.t.Context(), featuretest.Current(f.View(), nics))
	f.kernel.sent += size
	if err = errors.Join(err, f.meter.Sync(f.t.Context(), featuretest.Current(f.View(), nil))); err != nil {
		f.t.Error(err)
	}
}

// elect leaves the fleet without a leader's loops for the next half minute.
func (f *storyFleet) elect() {
	const veto = 1000 // more than all stories can add
	f.elections.Add(1)
	f.leader.add(-veto)
	f.polling.add(-veto)
	time.AfterFunc(30*time.Second, func() {
		f.leader.add(veto)
		f.polling.add(veto)
		time.Sleep(3 * time.Second) // virtual
		f.elections.Add(-1)
	})
}

// fireBlocks does the scheduler's work.
func (f *storyFleet) fireBlocks() {
	for b := range f.View().Due() {
		if !b.Due().After(time.Now()) {
			_, _ = f.Propose(f.t.Context(), fsm.Command{Actor: "node:n1", Op: fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: time.Now()}})
		}
	}
}
