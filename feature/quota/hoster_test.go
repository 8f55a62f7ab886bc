package quota

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// hoster is a fleet of three nodes in virtual time, with the real API, state machine, ledgers, file stores and recorders. The test stands
// in for the kernels' counters, and says when the judge and the closer run. The machines' own clocks are 27 years behind the fleet's.
type hoster struct {
	*apitest.Fleet
	t      *testing.T
	ahead  atomic.Int64 // the fleet's clock, from the machines'
	nodes  []*hosterNode
	leader *hosterNode
	resign func()
	server *httpapi.Server
	// stopAPI returns when the work that requests have left running has ended, such as recording the use of a token.
	stopAPI func()
}

type hosterNode struct {
	*components
	id, dir string
	skew    atomic.Int64
	serving atomic.Pointer[map[string]fsm.Answerer] // nil while it is down
	stop    func()
}

// withHoster runs a test that begins on 25 March 2027.
func withHoster(t *testing.T, test func(*hoster)) {
	synctest.Test(t, func(t *testing.T) {
		h := &hoster{Fleet: newHosterFleet(t), t: t, resign: func() {}, stopAPI: func() {}}
		h.Admit("n2")
		h.Admit("n3")
		h.goTo("2027-03-25")
		for _, id := range []string{"n1", "n2", "n3"} {
			h.nodes = append(h.nodes, &hosterNode{id: id, dir: memoryDir(t), stop: func() {}})
		}
		h.startAll()
		defer h.stopAll()
		test(h)
	})
}

func newHosterFleet(t *testing.T) *apitest.Fleet {
	f := apitest.NewUpgraded(t, fsm.Format)
	for _, id := range []string{"n2", "n3"} {
		f.Peers[id] = &apitest.Member{Member: fsm.Member{ID: id, Alive: true}}
	}
	return f
}

// memoryDir returns a directory in which thousands of fsyncs take no time, if the machine has one.
func memoryDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "palisade-quota") //nolint:usetesting // t.TempDir can't choose the file system
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (h *hoster) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *hoster) now() time.Time { return time.Now().Add(time.Duration(h.ahead.Load())).UTC() }

func (h *hoster) skip(d time.Duration) {
	h.ahead.Add(int64(d))
	h.Later(d)
}

// goTo sets the fleet's clock to noon of a day.
func (h *hoster) goTo(date string) {
	at, err := time.Parse(time.DateOnly, date)
	h.must(err)
	h.skip(at.Add(12 * time.Hour).Sub(h.now()))
}

// idle lets the background work finish.
func (h *hoster) idle() {
	time.Sleep(3 * time.Second) // virtual
	synctest.Wait()
}

func (h *hoster) background(loops ...func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	for _, run := range loops {
		running.Go(func() { _ = run(ctx) })
	}
	return func() { cancel(); running.Wait() }
}

func (h *hoster) Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	for _, n := range h.nodes {
		if answers := n.serving.Load(); n.id == node && answers != nil {
			return featuretest.Answer(ctx, *answers, q), nil
		}
	}
	return fsm.Report{}, errors.New("it is down")
}

func (h *hoster) peers() (all []filestore.Peer) {
	for _, n := range h.nodes {
		all = append(all, filestore.Peer{ID: n.id, Alive: n.serving.Load() != nil})
	}
	return all
}

// start starts or restarts a node.
func (h *hoster) start(n *hosterNode) {
	n.stop()
	now := func() time.Time { return h.now().Add(time.Duration(n.skew.Load())) }
	node := featuretest.Node(h, feature.Node{ID: n.id, DataDir: n.dir, Now: now})
	n.components = newComponents(node)
	parts := n.parts()
	files := filestore.NewReplicator(filestore.Options{Node: n.id, DataDir: n.dir, Peers: h.peers, Ask: h.Ask, Log: node.Log})
	files.Add(parts.Stores, nil)
	maps.Copy(parts.Answers, files.Answers())
	n.serving.Store(&parts.Answers)
	stop := h.background(files.Run)
	n.stop = func() { n.serving.Store(nil); stop() }
}

// elect makes a node the leader, which also serves the API.
func (h *hoster) elect(n *hosterNode) {
	h.resign()
	h.stopAPI()
	h.leader = n
	n.closer.Reset()
	h.resign = h.background(n.recorder.Run, owners.New().New(n.judge.node).Leading[0].Run)
	var err error
	h.server, err = httpapi.New(api.Options{Backend: h, Routes: n.parts().Routes})
	h.must(err)
	h.stopAPI = h.background(func(ctx context.Context) error { return h.server.Serve(ctx, nil, nil) })
	h.idle()
}

func (h *hoster) startAll() {
	for _, n := range h.nodes {
		h.start(n)
	}
	h.elect(h.nodes[0])
}

func (h *hoster) stopAll() {
	h.resign()
	h.stopAPI()
	for _, n := range h.nodes {
		n.stop()
	}
}

// restore puts the replicated state back to a backup, which is the log up to then. The nodes keep their files.
func (h *hoster) restore(backup []fsm.Command) {
	h.stopAll()
	h.Fleet = newHosterFleet(h.t)
	for _, c := range backup {
		_, err := h.Propose(h.t.Context(), c)
		h.must(err)
	}
	h.Later(time.Duration(h.ahead.Load()))
	h.Apply(fsm.BeginEpoch{Fleet: apitest.FleetID, Epoch: 2, How: fsm.EpochRestored, Node: "n1"})
	h.startAll()
}

func (h *hoster) request(method, target string, body any) *httptest.ResponseRecorder {
	var data []byte
	if body != nil {
		data = state.Encoded(body)
	}
	r, w := httptest.NewRequestWithContext(h.t.Context(), method, target, bytes.NewReader(data)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	h.server.Handler().ServeHTTP(w, r)
	return w
}

func (h *hoster) call(method, target string, body any) []byte {
	h.t.Helper()
	w := h.request(method, target, body)
	if w.Code != http.StatusOK {
		h.t.Fatalf("%s %s: %d %s", method, target, w.Code, w.Body)
	}
	return w.Body.Bytes()
}

func getAll[T any](h *hoster, target string) (all []T) {
	h.t.Helper()
	for next := target; ; {
		var page wire.Page[T]
		h.must(json.Unmarshal(h.call(http.MethodGet, next, nil), &page))
		all = append(all, page.Items...)
		if page.Next == nil {
			return all
		}
		next = target + "&cursor=" + url.QueryEscape(*page.Next)
	}
}

func (h *hoster) invoice(month string) []statements.InvoiceLine {
	return getAll[statements.InvoiceLine](h, invoicePath+"?limit=3&month="+month)
}

func (h *hoster) statements() []statements.TrafficStatement {
	return getAll[statements.TrafficStatement](h, statementsPath+"?limit=50")
}

func (h *hoster) create(vm, owner string) {
	h.Apply(fsm.ObserveVM{ID: vm, Name: vm, Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
	h.sell(vm, owner)
}

func (h *hoster) sell(vm, owner string) { h.Apply(fsm.DeclareVM{ID: vm, Owner: owner}) }

func (h *hoster) ownerOf(id string) string {
	vm, _ := h.View().VM(id)
	return vm.Owner
}

func (h *hoster) setQuota(id string, terms state.QuotaTerms) {
	h.call(http.MethodPut, path+"/"+id, terms)
}

func (h *hoster) removeQuota(id string) { h.call(http.MethodDelete, path+"/"+id, nil) }

func (h *hoster) buy(id string, bytes uint64) {
	h.call(http.MethodPost, path+"/"+id+"/additions", additionRequest{Bytes: bytes})
}

func (h *hoster) destroy(vm string) {
	h.Apply(fsm.ObserveVM{ID: vm, Node: "n2", Phase: fsm.PhaseRemoved, Epoch: 2})
}

// forget does what "vm rm" and the agent's lifecycle loop do.
func (h *hoster) forget(vm string) {
	h.Apply(fsm.ForgetVM{ID: vm})
	if q, known := state.Load(h.View(), objects.OfVM+vm); known {
		h.Apply(state.KindQuota.Delete(q.ID, 0))
	}
}

// replace does what feature/successor does once a reinstallation is accepted.
func (h *hoster) replace(old, heir string) {
	h.sell(heir, h.ownerOf(old))
	_, hasOwn := state.Load(h.View(), objects.OfVM+heir)
	if q, known := state.Load(h.View(), objects.OfVM+old); known && !hasOwn {
		h.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: objects.OfVM + heir, Data: q.Stored.Data})
	}
	h.Apply(fsm.PutObject{Kind: shared.SuccessionName, ID: old, Data: `{"state":"followed","vm":"` + heir + `"}`})
	h.enforce()
}

func (h *hoster) enforce() {
	h.idle()
	_, err := h.leader.judge.round(h.t.Context())
	h.must(err)
	h.idle()
}

// closePeriods runs the closer until it waits for nothing.
func (h *hoster) closePeriods() {
	h.t.Helper()
	for h.idle(); ; {
		next, err := h.leader.closer.Round(h.t.Context())
		h.must(err)
		if next == 0 {
			h.idle() // the recorder follows the journals that the closer has restored
			return
		}
		time.Sleep(next) // virtual
	}
}

// write lets a function change today's page of a node's ledger, and saves the page.
func (h *hoster) write(n *hosterNode, change func(l *ledger.Ledger, now time.Time)) {
	h.must(n.meter.WithLedger(func(l *ledger.Ledger) {
		now := n.judge.node.Now()
		l.Open.UniqueNames = true
		if ledger.DayOf(now) > ledger.DayOfFile(l.Name) {
			h.must(l.Save(now))
		}
		change(l, now)
		h.must(l.Save(now))
	}))
}

// count books two readings of a VM's counters.
func (h *hoster) count(l *ledger.Ledger, vm string, now time.Time, before, after map[ledger.Class]uint64) {
	l.Open.Readings[vm] = &ledger.Reading{Row: state.RowOf(h.View(), vm, now), At: now, Bytes: before}
	l.Take(map[string]map[ledger.Class]uint64{vm: after}, h.View(), now.Add(time.Second))
	delete(l.Open.Readings, vm)
	l.Take(nil, h.View(), now.Add(time.Minute))
}

// send books outgoing traffic on n2.
func (h *hoster) send(vm string, bytes uint64) {
	h.idle()
	h.write(h.nodes[1], func(l *ledger.Ledger, now time.Time) {
		h.count(l, vm, now, nil, map[ledger.Class]uint64{ledger.Sent: bytes})
	})
	h.idle()
}

// replicas returns the paths of a node's own files and copies in a store, whose names have a prefix.
func (n *hosterNode) replicas(store, origin, prefix string) (paths []string) {
	all, _ := filepath.Glob(filepath.Join(n.dir, "copies", store, "@"+origin, prefix+"*"))
	if origin == "*" || origin == n.id {
		own, _ := filepath.Glob(filepath.Join(n.dir, store, prefix+"*"))
		all = append(all, own...)
	}
	for _, path := range all {
		if !strings.HasPrefix(filepath.Base(path), ".") {
			paths = append(paths, path)
		}
	}
	return paths
}
