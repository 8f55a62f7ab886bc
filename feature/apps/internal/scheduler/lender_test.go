package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// lenderEvent is something that the owner of the machine "a" does.
type lenderEvent struct {
	name        string
	do          func(w *world)
	idles       bool // the machine must be idle within 30 seconds
	keepsVolume bool // a volume stays on the machine
}

var lenderEvents = []lenderEvent{
	{name: "pause", idles: true, keepsVolume: true, do: func(w *world) { w.lent["a"].settings.Paused = true }},
	{name: "month", idles: true, keepsVolume: true, do: func(w *world) { w.lent["a"].settings.Month, w.lent["a"].traffic = 1, 2 }},
	{name: "limit", idles: true, do: func(w *world) { w.lent["a"].settings.Offer = hostapi.Offer{CPU: 0.1, Memory: 4 << 30, Disk: 1 << 30} }},
	{name: "refuse", idles: true, do: func(w *world) { w.lent["a"].settings.Refused = []string{"shop"} }},
	{name: "leave", do: func(w *world) { w.leave("a") }},
	{name: "shutdown", keepsVolume: true, do: func(w *world) { w.off["a"] = true }},
}

// customerEvent is something that the customer does with the app.
type customerEvent struct {
	name        string
	do          func(w *world)
	needsVolume bool
	bringsData  bool // the app no longer needs the data that a machine has
}

var customerEvents = []customerEvent{
	{name: "run", bringsData: true},
	{name: "update", do: func(w *world) { w.app(func(a *state.App) { a.Version++ }) }},
	{name: "copy", needsVolume: true, do: func(w *world) { w.askVolume(func(v *state.Volume, job *state.VolumeJob) { v.Copies.Job = job }) }},
	{name: "save", needsVolume: true, do: func(w *world) { w.askVolume(func(v *state.Volume, job *state.VolumeJob) { v.Job = job }) }},
	{name: "restore", needsVolume: true, bringsData: true, do: func(w *world) { w.askLoad(true) }},
	{name: "remove", do: func(w *world) { w.removeShop() }},
	{name: "stop", needsVolume: true, do: func(w *world) { w.stopShop() }},
}

func (w *world) leave(id string) {
	h, _ := state.Hosts.Get(w.View(), id)
	h.State, h.Leaving = state.Leaving, w.now
	w.Apply(state.Hosts.Put(id, h, nil))
}

// askVolume starts a job, unless one is under way: the API refuses that.
func (w *world) askVolume(start func(*state.Volume, *state.VolumeJob)) {
	if v := state.ReadAll(w.View()).Volumes["shop"]; v.Job == nil {
		start(v, &state.VolumeJob{ID: state.NewID("j"), Asked: w.now})
		w.Apply(v.Put("shop"))
	}
}

func (w *world) askLoad(restore bool) {
	w.askVolume(func(v *state.Volume, job *state.VolumeJob) {
		job.Archive, job.Restore = hostapi.Image{Digest: "sha256:copy", Size: 1}, restore
		v.Job = job
	})
}

func (w *world) removeShop() {
	p := w.snapshot()
	w.Apply(fsm.Batch{Ops: EndOps(p, p.Apps["shop"], EndOptions{DeleteVolumes: true}), Atomic: true})
}

// withLenders returns a world in which the fleet prefers the machine "a" to "b". On "a", apps take their whole stop timeout.
func withLenders(t *testing.T) *world {
	w := newWorld(t)
	w.host("f", state.EntryHost, nil)
	w.lend("a", 4<<30).stubborn = true
	w.lend("b", 2<<30)
	w.pass(time.Second)
	return w
}

func (w *world) runShop(volume bool) {
	w.app(func(a *state.App) {
		a.Account, a.StopTimeout = "ann", 3600
		if volume {
			a.Volume = state.VolumeSpec{Path: "/data", Size: 1 << 30}
		}
	})
}

func (w *world) shopIsUp() bool { return w.last.isUp(w.last.Apps["shop"]) }

// stride lets time pass in long steps, between which hosts don't count as silent.
func (w *world) stride(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(19 * time.Second) {
		w.pass(time.Second)
	}
}

func TestEveryPairOfALendersAndACustomersEvents(t *testing.T) {
	for _, byLender := range lenderEvents {
		for _, byCustomer := range customerEvents {
			for _, volume := range []bool{false, true} {
				if byCustomer.needsVolume && !volume {
					continue
				}
				for _, delay := range []time.Duration{-3 * time.Second, 0, 3 * time.Second} {
					t.Run(fmt.Sprintf("%s/%s/volume=%t/customer%+.0fs", byLender.name, byCustomer.name, volume, delay.Seconds()), func(t *testing.T) {
						playPair(withLenders(t), byLender, byCustomer, volume, delay)
					})
				}
			}
		}
	}
}

// playPair lets the customer act delay after the lender, and checks what both were promised.
func playPair(w *world, byLender lenderEvent, byCustomer customerEvent, volume bool, delay time.Duration) {
	if byCustomer.do == nil {
		byCustomer.do = func(w *world) { w.runShop(volume) }
	} else {
		w.runShop(volume)
		w.pass(10 * time.Second)
		w.want("at first", "a:1", "")
	}
	if delay < 0 {
		byCustomer.do(w)
		w.pass(-delay)
	}
	byLender.do(w)
	lenderActed, earlier := w.now, w.snapshot().Places
	if delay >= 0 {
		w.pass(delay)
		byCustomer.do(w)
	}
	for w.now.Sub(lenderActed) < 30*time.Second {
		w.pass(time.Second)
		isNew := func(place *state.Placement) bool { return earlier[place.ID] == nil }
		if !w.off["a"] && slices.ContainsFunc(w.last.OnHost["a"], isNew) {
			w.t.Fatal("the machine is chosen although it has said that it takes nothing")
		}
	}
	for end := w.now.Add(8 * time.Minute); w.now.Before(end); w.stride(time.Second) {
		for id, r := range w.lent["a"].replicas {
			if byLender.idles && (r.running || r.busy) {
				w.t.Fatalf("after %v, the machine is not idle: %s is %+v", w.now.Sub(lenderActed), id, r)
			}
		}
	}

	if left := w.last.OnHost["a"]; !byLender.keepsVolume && len(left) > 0 {
		w.t.Errorf("the machine still has %+v", left[0])
	}
	if h := w.last.Hosts["a"]; h.State == state.Leaving {
		w.t.Errorf("the machine has not left: %v", w.last.summary().departures)
	}
	for _, r := range w.lent["b"].replicas {
		if r.wasCreated && byCustomer.name != "run" {
			w.t.Error("the app has got an empty volume")
		}
	}
	mayHaveData := byLender.name == "shutdown" && volume && delay < 0 // it has reported the place, and then nothing
	if byCustomer.name == "run" && (len(w.last.Kept) > 0) != mayHaveData {
		w.t.Errorf("%d volumes of the new app are kept", len(w.last.Kept))
	}
	switch a := w.last.Apps["shop"]; {
	case a == nil:
		if backs := w.assigned("b").Backs; len(backs) > 0 || (len(w.last.Kept) > 0) != (byCustomer.name == "stop") {
			w.t.Errorf("the other machine is assigned %+v, and %d volumes are kept", backs, len(w.last.Kept))
		}
	case volume && byLender.keepsVolume && !byCustomer.bringsData:
		if w.runs() != fmt.Sprintf("a:%d", a.Version) || !strings.Contains(w.last.reasons["shop"], "no replica, because") {
			w.t.Errorf("the app is on %q, and staff is told %q", w.runs(), w.last.reasons["shop"])
		}
	default:
		serving := w.last.serving(a)
		if len(serving) != 1 || serving[0].Host != "b" || serving[0].Version != a.Version || a.Failed != nil {
			w.t.Errorf("the app is on %q, staff is told %q, and it has failed with %+v", w.runs(), w.last.reasons["shop"], a.Failed)
		}
	}
}

// withLentVolume returns withLenders, and the app runs with a volume on "a".
func withLentVolume(t *testing.T) *world {
	w := withLenders(t)
	w.runShop(true)
	w.pass(10 * time.Second)
	return w
}

func TestABlockCutsAStopTimeoutShort(t *testing.T) {
	for _, event := range customerEvents[1:] {
		w := withLentVolume(t)
		event.do(w)
		w.pass(5 * time.Second)
		w.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Terms: fsm.Terms{Kind: fsm.Drop}, Reason: fsm.ReasonAbuse})
		w.pass(30 * time.Second)
		for _, b := range w.assigned("a").Backs {
			if w.lent["a"].replicas[b.ID].running || b.StopTimeout > 30 {
				t.Errorf("%s: the app still runs, or has a stop timeout of %d s", event.name, b.StopTimeout)
			}
		}
	}
}

func TestSaveAndLoadMoveAnAppOffAPausedMachine(t *testing.T) {
	w := withLentVolume(t)
	w.lent["a"].settings.Paused = true
	w.askVolume(func(v *state.Volume, job *state.VolumeJob) { v.Job = job })
	w.stride(3 * time.Minute)
	if v := w.last.Volumes["shop"]; v.Saved.Digest == "" || !strings.Contains(w.last.reasons["shop"], "app volume save") {
		t.Fatalf("the save has ended with %+v, and the owner is told %q", v.Last, w.last.reasons["shop"])
	}
	w.askLoad(false)
	w.stride(3 * time.Minute)
	if !w.shopIsUp() || len(w.last.Kept) != 1 {
		t.Errorf("the app is on %q, and %d volumes are kept", w.runs(), len(w.last.Kept))
	}
}

func TestAnUpdateDuringAPauseIsNotRolledBack(t *testing.T) {
	w := withLentVolume(t)
	w.lent["a"].settings.Paused = true
	w.app(func(a *state.App) { a.Version++ })
	w.stride(time.Hour + 2*startsFor)
	delete(w.lent, "a")
	w.contacts["a"] = live.Contact{Places: w.contacts["a"].Places, Started: w.contacts["a"].Started}
	w.states["a"], w.version = hostapi.Starting, 2
	w.pass(5 * time.Second)
	w.want("after the pause", "a:2", "")
}

func TestANewVolumeLeavesAHostThatDoesNotCreateIt(t *testing.T) {
	for _, reported := range []hostapi.State{hostapi.Failed, hostapi.Paused} {
		w := newWorld(t)
		w.host("f", state.EntryHost, nil)
		w.host("a", state.AppHost, nil)
		w.states["a"] = hostapi.Starting
		w.runShop(true)
		w.pass(5 * time.Second)
		w.host("b", state.AppHost, func(h *state.Host) { h.Offer.Memory = 600 << 20 })
		w.pass(2 * time.Second)
		w.want("at first", "a:1", w.last.reasons["shop"])
		w.states["a"] = reported
		w.stride(failsFor + time.Minute)
		w.want(string(reported), "b:1", "")
	}
}

func TestASmallerVersionFitsALoweredOffer(t *testing.T) {
	w := withLenders(t)
	w.off["b"] = true
	w.runShop(false)
	w.pass(10 * time.Second)
	w.lent["a"].settings.Offer = hostapi.Offer{CPU: 1, Memory: 256 << 20, Disk: 10 << 30}
	w.stride(time.Minute)
	w.app(func(a *state.App) { a.Version, a.Limits.Memory = 2, 256<<20 })
	w.pass(30 * time.Second)
	w.want("after the update", "a:2", "")
}

func TestADepartureSaysWhatItWaitsFor(t *testing.T) {
	w := withLentVolume(t)
	check := func(reason string, stuck bool) {
		t.Helper()
		s := w.last.summary()
		if !slices.Equal(s.departures["a"], []string{reason}) || (len(s.stuckHosts) > 0) != stuck {
			t.Errorf("the machine waits for %q, and staff is told %q; want %q", s.departures["a"], s.stuckHosts, reason)
		}
	}
	w.lent["b"].settings.Paused = true
	w.leave("a")
	w.pass(2 * time.Second)
	check("the volume of shop can't move: no other app host can take it: 1 leaving, 1 paused by its owner", true)
	w.lent["b"].settings.Paused = false
	w.pass(2 * time.Second)
	check("the volume of shop is being moved", false)
	w.lent["b"].settings.Paused = true
	w.stride(2 * time.Minute)
	check("the volume of shop can't move: the last attempt has failed: no other app host has room for it any more", true)
	w.off["a"] = true
	w.stride(4 * time.Minute)
	check("the volume of shop can't move while this machine is unreachable", true)
}

func TestALoadEndsIfItsHostPausesAndNoOtherHasRoom(t *testing.T) {
	for fault, begin := range map[string]func(*world){
		noHostForMove: func(w *world) { w.leave("a") },
		noHostForData: func(w *world) { w.lent["a"].settings.Paused = true; w.askLoad(true) },
	} {
		w := withLentVolume(t)
		begin(w)
		for end := w.now.Add(5 * time.Minute); w.now.Before(end) && len(w.lent["b"].replicas) == 0; {
			w.pass(time.Second)
		}
		w.lent["b"].settings.Paused = true
		w.pass(3 * time.Second)
		if got := w.last.Volumes["shop"].Last.Fault; got != fault || w.runs() != "a:1" {
			t.Errorf("the volume is on %q after %q, want %q", w.runs(), got, fault)
		}
	}
}

func TestALoadThatEndsWithAPauseIsNotRepeated(t *testing.T) {
	w := withLentVolume(t)
	w.askLoad(false)
	v := w.snapshot().Volumes["shop"]
	w.lent["a"].replicas[v.Place].report.Volume.Job, w.lent["a"].settings.Paused = v.Job.ID, true
	w.pass(3 * time.Second)
	if last := w.last.Volumes["shop"].Last; last.Job != v.Job.ID || last.Fault != "" || w.runs() != "a:1" {
		t.Errorf("the app is on %q, and the last job is %+v", w.runs(), last)
	}
}

func TestASavedVolumeIsNotReusedOnAPausedMachine(t *testing.T) {
	w := withLentVolume(t)
	place := w.snapshot().Volumes["shop"].Place
	w.stopShop()
	kept := w.snapshot().Kept[place]
	kept.Saved, w.lent["a"].settings.Paused = hostapi.Image{Digest: "sha256:saved", Size: 1}, true
	w.Apply(kept.Put(state.KeptID(place)))
	w.runShop(true)
	w.app(func(a *state.App) { a.Reuses = place })
	w.stride(4 * time.Minute)
	w.want("with the archive of its kept volume", "b:1", "")
}

// forgetReports leaves a leader that has heard the machine call, but has none of its reports.
func (w *world) forgetReports(id string) {
	w.off[id], w.contacts[id] = true, live.Contact{Heard: w.now, From: w.contacts[id].From}
}

func TestANewLeaderPrefersMachinesThatHaveReported(t *testing.T) {
	w := withLenders(t)
	w.lent["a"].settings.Paused = true
	w.forgetReports("a")
	w.runShop(false)
	w.pass(10 * time.Second)
	w.want("beside a machine that may be paused", "b:1", "")
}

func TestANewLeaderDoesNotJudgeAnUpdateByAnOutdatedOffer(t *testing.T) {
	w := withLentVolume(t)
	w.lent["a"].settings.Offer = hostapi.Offer{CPU: 2, Memory: 8 << 30, Disk: 10 << 30}
	w.forgetReports("a")
	w.app(func(a *state.App) { a.Version, a.Limits.Memory = 2, 6<<30 })
	w.pass(5 * time.Second)
	w.off["a"] = false
	w.pass(2 * time.Second)
	w.want("after the first report", "a:2", "")
}

func TestAnEvictedVolumeWaitsForRoomAndSaysWhy(t *testing.T) {
	w := withLentVolume(t)
	w.lent["b"].settings.Refused = []string{"shop"}
	w.lent["a"].settings.Offer = hostapi.Offer{CPU: 1, Memory: 256 << 20, Disk: 64 << 20}
	w.stride(20 * time.Minute)
	w.want("without room", "a:1", "no replica, because the owner of its app host has stopped it; a volume on an app host that it must leave: "+
		"no other app host can take it: 1 whose owner now lends too little for it, 1 whose owner refuses it")
	w.lent["a"].settings.Offer = hostapi.Offer{}
	w.pass(10 * time.Second)
	if !w.shopIsUp() || len(w.lent["b"].replicas) > 0 {
		t.Errorf("with the old offer, the app is on %q, and staff is told %q", w.runs(), w.last.reasons["shop"])
	}
}

func TestAMoveGoesOnToAThirdMachineIfItsTargetPauses(t *testing.T) {
	w := withLentVolume(t)
	third := w.lend("c", 1<<30)
	w.lent["a"].settings.Refused = []string{"shop"}
	for end := w.now.Add(5 * time.Minute); w.now.Before(end) && len(w.lent["b"].replicas) == 0; {
		w.pass(time.Second)
	}
	w.lent["b"].settings.Paused = true
	w.pass(5 * time.Second)
	if len(w.lent["a"].replicas) != 1 || len(third.replicas) != 1 {
		t.Fatalf("during the load, the volume is on %q", w.runs())
	}
	w.stride(2 * time.Minute)
	w.want("after the move", "c:1", "")
	if third.replicas[w.last.Volumes["shop"].Place].wasCreated {
		t.Error("the app has got an empty volume")
	}
}
