package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// world has hosts that carry out each plan at once, unless they are off.
type world struct {
	*apitest.Fleet
	t        *testing.T
	now      time.Time
	contacts map[string]live.Contact
	off      map[string]bool
	earlier  map[string]bool                // hosts that are below hostapi.MinLevel
	broken   map[int]bool                   // versions of the app that do not start
	states   map[string]hostapi.State       // by host, what it reports about all of its apps; without a state, they run
	crashes  bool                           // containers of version 3 run for 2 of 4 seconds
	exit     *int                           // of tasks; nil while they run
	volumes  map[string]hostapi.VolumeState // by host
	busy     bool                           // copies that are told to end go on running
	sick     map[string]bool                // by host
	lent     map[string]*lentMachine        // hosts that report for themselves
	last     *plan

	empty        bool // all volumes
	processLevel *int // of all placements; nil: that of their hosts
	version      int  // that all reports are about, as those of a place with a volume are
}

func newWorld(t *testing.T) *world {
	return &world{Fleet: apitest.New(t), t: t, now: time.Now(), contacts: map[string]live.Contact{}, off: map[string]bool{},
		volumes: map[string]hostapi.VolumeState{}, earlier: map[string]bool{}, broken: map[int]bool{}, states: map[string]hostapi.State{},
		lent: map[string]*lentMachine{}}
}

func (w *world) host(id string, role state.Role, change func(*state.Host)) {
	h := state.Host{Role: role, State: state.Ready, Arch: "amd64", Offer: hostapi.Offer{CPU: 1, Memory: 1 << 30, Disk: 10 << 30},
		Address: netip.MustParseAddr("203.0.113.9")}
	if change != nil {
		change(&h)
	}
	w.Apply(state.Hosts.Put(id, h, nil))
	w.contacts[id] = live.Contact{From: netip.MustParseAddr(fmt.Sprintf("198.51.100.%d", len(w.contacts)+1))}
}

func (w *world) app(change func(*state.App)) {
	a, _ := state.Apps.Get(w.View(), "shop")
	if a.Version == 0 {
		a = state.App{Version: 1, Fronts: 1, Backs: 1, Arch: "amd64", Port: 80,
			Limits: hostapi.Limits{CPU: 0.5, Memory: 512 << 20, Disk: 1 << 30}}
		a.Limits.Processes, a.Limits.Files = 256, 4096
	}
	change(&a)
	w.Apply(state.Apps.Put("shop", a, nil))
}

func (w *world) snapshot() *live.Snapshot {
	return &live.Snapshot{Catalog: state.ReadAll(w.View()), Contacts: w.contacts, Now: w.now}
}

// pass lets time pass. In each second the hosts report, and the leader makes a plan.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(time.Second) {
		c := state.ReadAll(w.View())
		for id := range c.Hosts {
			if w.off[id] {
				continue
			}
			reports, last := map[string]hostapi.Place{}, w.contacts[id]
			if last.Level = hostapi.Level; w.earlier[id] {
				last.Level = hostapi.MinLevel - 1
			}
			last.Terms = hostapi.Terms{}
			if w.states[id] == hostapi.Paused && !w.earlier[id] {
				last.Terms.Paused = "paused"
			}
			for _, p := range c.OnHost[id] {
				if p.Key == (hostapi.Key{}) {
					copy(p.Key[:], p.ID)
					w.Apply(state.Placements.Put(p.ID, *p, nil))
				}
				state := hostapi.Running
				if !p.Front && (w.broken[p.Version] || w.crashes && p.Version == 3 && w.now.Unix()%4 < 2) {
					state = hostapi.Failed
				}
				if w.states[id] != "" {
					state = w.states[id]
				}
				report := hostapi.Place{ID: p.ID, State: state, Volume: w.volumes[id]}
				report.Level = *cmp.Or(w.processLevel, &last.Level)
				report.Sick, report.Version, report.VolumeUse.Empty = w.sick[id], w.version, w.empty
				if !w.busy && slices.ContainsFunc(assign.ForHost(c, id).Backs, func(b hostapi.Back) bool { return b.ID == p.ID && b.Ending }) {
					report.State, report.Suspended = hostapi.Paused, true
				}
				if p.Once && w.exit != nil {
					report.State, report.Exit = hostapi.Ended, w.exit
				}
				for _, b := range c.OfApp[p.App] {
					if p.Front && !b.Front {
						report.Backs = append(report.Backs, hostapi.BackState{ID: b.ID, Up: true})
					}
				}
				reports[p.ID] = report
			}
			if m := w.lent[id]; m != nil {
				last.Terms, reports = m.follow(w, c, id)
			}
			w.contacts[id] = last.Next(last.From, w.now, reports)
		}
		w.last = &plan{Snapshot: w.snapshot(), network: netip.MustParsePrefix("10.64.0.0/12"), maxCopyBytes: 100,
			seal: func(*state.App, *state.Host, string) ([]byte, error) { return nil, nil }}
		w.last.run()
		for _, group := range slices.Sorted(maps.Keys(w.last.ops)) {
			if r := w.Apply(fsm.Batch{Ops: w.last.ops[group], Atomic: true}); slices.ContainsFunc(r.Items,
				func(r fsm.Result) bool { return r.Err != nil }) {
				w.t.Fatalf("the plan for %s is refused: %+v", group, r.Items)
			}
		}
	}
}

// runs returns where backs run, with their versions.
func (w *world) runs() string {
	var all []string
	for _, p := range state.ReadAll(w.View()).Places {
		if !p.Front {
			all = append(all, fmt.Sprintf("%s:%d", p.Host, p.Version))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func (w *world) want(what, runs, reason string) {
	w.t.Helper()
	if got, why := w.runs(), w.last.reasons["shop"]; got != runs || reason == "" && why != "" || !strings.Contains(why, reason) {
		w.t.Errorf("%s: it runs on %q, and the reason for missing copies is %q, want %q and %q", what, got, why, runs, reason)
	}
}

func TestHostsThatFailAreReplaced(t *testing.T) {
	w := newWorld(t)
	w.app(func(a *state.App) { a.Backs = 2 })
	w.pass(2 * time.Second)
	w.want("without hosts", "", "there is no entry host yet")
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, nil)
	w.host("b", state.AppHost, nil)
	w.pass(5 * time.Second)
	w.want("with hosts", "a:1 b:1", "")

	w.off["a"] = true
	w.host("c", state.AppHost, nil)
	w.pass(2 * time.Minute)
	w.want("a laptop is closed for a moment", "a:1 b:1", "")
	w.pass(2 * time.Minute)
	w.want("and stays closed", "b:1 c:1", "")
	w.off["a"] = false

	w.Apply(state.Hosts.Put("b", state.Host{Role: state.AppHost, State: state.Leaving, Leaving: w.now, Arch: "amd64"}, nil))
	w.pass(2 * time.Second)
	w.want("an owner takes his machine back", "a:1 b:1 c:1", "")
	w.pass(time.Minute)
	w.want("and gets it once another has taken over", "a:1 c:1", "")
	if h, _ := state.Hosts.Get(w.View(), "b"); h.State != state.Gone {
		t.Errorf("the host is %s", h.State)
	}
	w.off["a"], w.off["c"] = true, true
	w.pass(10 * time.Minute)
	w.want("nobody can take over", "a:1 c:1", "2 silent")
}

func TestAHostThatDoesNotRunAnAppIsReplaced(t *testing.T) {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, nil)
	w.app(func(a *state.App) {})
	w.pass(2 * live.StableAfter)
	w.states["a"] = hostapi.Paused
	w.pass(2 * live.StableAfter)
	w.want("the owner of the only host does not want it", "a:1", "1 paused by its owner")
	w.host("b", state.AppHost, nil)
	w.pass(2 * live.StableAfter)
	w.want("there is another host", "b:1", "")

	w.states["a"] = hostapi.Failed
	w.app(func(a *state.App) { a.Backs = 2 })
	w.pass(time.Minute)
	w.want("it fails on one host", "a:1 b:1", "")
	w.pass(failsFor)
	w.want("and goes on failing", "a:1 b:1", "1 on which it fails")
	w.host("c", state.AppHost, nil)
	w.pass(2 * live.StableAfter)
	w.want("a third host comes", "b:1 c:1", "")
	w.states["b"], w.states["c"] = hostapi.Failed, hostapi.Failed
	w.pass(3 * failsFor)
	w.want("it fails everywhere", "b:1 c:1", "")
}

func TestCopiesDoNotShareAnOwnerOrALine(t *testing.T) {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, func(h *state.Host) { h.Owner = "ann" })
	w.host("b", state.AppHost, func(h *state.Host) { h.Owner = "ann" })
	w.app(func(a *state.App) { a.Backs = 3 })
	w.pass(5 * time.Second)
	w.want("one owner", "a:1", "1 of an owner who runs a replica already")
	w.host("c", state.AppHost, nil)
	w.contacts["c"] = live.Contact{From: w.contacts["a"].From}
	w.host("d", state.AppHost, func(h *state.Host) { h.Arch = "arm64" })
	w.host("e", state.AppHost, func(h *state.Host) { h.Offer.Memory = 256 << 20 })
	w.pass(5 * time.Second)
	w.want("one line", "a:1", "1 behind the same public address")
	w.want("another processor", "a:1", "1 with another processor than amd64")
	w.want("a small machine", "a:1", "1 without enough free memory")
}

func TestAnUpdateKeepsTheAppRunning(t *testing.T) {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, nil)
	w.host("b", state.AppHost, nil)
	w.app(func(a *state.App) { a.Backs = 2 })
	w.pass(2 * live.StableAfter)
	w.broken[2] = true
	w.app(func(a *state.App) { a.Version = 2 })
	w.pass(10 * time.Second)
	w.want("a version that does not start yet", "a:1 a:2 b:1 b:2", "")
	w.pass(20 * time.Second)
	w.want("a version that does not start", "a:1 b:1", "")
	a, _ := state.Apps.Get(w.View(), "shop")
	if a.Version != 1 || a.Newest != 2 || a.Failed == nil || a.Failed.Version != 2 || a.Failed.Place == "" {
		t.Errorf("the app is %+v and says %+v", a, a.Failed)
	}
	w.app(func(a *state.App) { a.Version = 3 })
	w.crashes = true
	w.pass(time.Minute)
	w.want("a version that runs for a moment, again and again", "a:1 b:1", "")
	w.crashes = false
	w.app(func(a *state.App) { a.Version = 4 })
	w.pass(5 * time.Minute)
	w.want("one that does", "a:4 b:4", "")

	w.app(func(a *state.App) { a.Version, a.Limits.Memory = 5, 1<<30 }) // no host has room for two
	for range 120 {
		w.pass(time.Second)
		if serves := slices.ContainsFunc(w.last.OfApp["shop"], func(p *state.Placement) bool {
			return !p.Front && p.Drain.IsZero() &&
				w.last.Runs(p)
		}); !serves {
			t.Errorf("for a moment no copy serves: %s", w.runs())
		}
	}
	w.want("without room for both", "a:5 b:5", "")
	w.app(func(a *state.App) { a.Backs = 1 })
	w.pass(time.Minute)
	if got := w.runs(); got != "a:5" && got != "b:5" {
		t.Errorf("one copy runs on %q", got)
	}
}

func (w *world) failure() string {
	a, _ := state.Apps.Get(w.View(), "shop")
	if a.Failed == nil {
		return ""
	}
	return a.Failed.Reason
}

func TestTheLastCopyEndsOnlyIfTheUserSaysSo(t *testing.T) {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, func(h *state.Host) { h.Offer.Memory = 600 << 20 })
	w.app(func(a *state.App) {})
	w.pass(2 * live.StableAfter)
	for _, c := range []struct {
		change        func(*state.App)
		runs, failure string
	}{
		{func(a *state.App) { a.Version, a.Limits.Memory, a.StopFirst = 2, 64<<30, true }, "a:1", "without enough free memory"},
		{func(a *state.App) { a.Version, a.Failed, a.StopFirst = 3, nil, false }, "a:1", "--stop-first"},
		{func(a *state.App) { a.Version, a.Failed, a.StopFirst = 4, nil, true }, "a:4", ""},
	} {
		w.app(c.change)
		w.pass(2 * time.Minute)
		if got := w.failure(); w.runs() != c.runs || !strings.Contains(got, c.failure) || (got == "") != (c.failure == "") {
			t.Errorf("it runs on %q and the failure is %q, want %q and %q", w.runs(), got, c.runs, c.failure)
		}
	}
}

func TestFiveEarlierVersionsAreKept(t *testing.T) {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.host("a", state.AppHost, nil)
	w.broken[6] = true
	for version := 1; version <= 9; version++ {
		w.app(func(a *state.App) { a.Version = version })
		w.pass(time.Minute)
	}
	var got []int
	for _, r := range w.last.Earlier(w.last.Apps["shop"]) {
		got = append(got, r.Version)
	}
	if !slices.Equal(got, []int{8, 7, 5, 4, 3}) || len(w.last.Versions["shop"]) != 5 {
		t.Errorf("the earlier versions are %v, and %d are stored", got, len(w.last.Versions["shop"]))
	}
}
