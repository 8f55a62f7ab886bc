package sense

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestSlowAFloodOfIncidentsDoesNotFillTheLog attacks all VMs of a node at once.
func TestSlowAFloodOfIncidentsDoesNotFillTheLog(t *testing.T) {
	fleet := apitest.New(t)
	const vms = 200
	attacked, quietly := map[string]detect.Moment{}, map[string]detect.Moment{}
	for i := range vms {
		vm := fmt.Sprintf("vm-%03d", i)
		fleet.RunVM(vm, vm, "n1", fmt.Sprintf("10.0.0.%d", i+1))
		attacked[vm], quietly[vm] = detect.Moment{Whole: true, Second: count.Counts{In: count.Direction{Packets: 50_000, ICMP: 50_000}}},
			detect.Moment{Whole: true}
	}
	d := newDetector(featuretest.Node(fleet, feature.Node{}), make(chan look, 1))
	now := time.Unix(1_700_000_000, 0)
	begin := now
	pass := func(seconds int, traffic map[string]detect.Moment) {
		for range seconds {
			now = now.Add(step)
			d.look(now, true, traffic)
			if err := d.write(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	before := fleet.View().Index()
	pass(10, attacked)
	if all := newestFirst(fleet.View(), ""); len(all) < maxWrites || len(all) > maxWrites+10*writesPerMinute/60 {
		t.Errorf("after 10 s %d incidents are written", len(all))
	}
	pass(9*60, attacked)
	if wrote, all := fleet.View().Index()-before, newestFirst(fleet.View(), ""); len(all) != vms || wrote > vms {
		t.Errorf("after 10 minutes: %d of %d incidents, by %d log entries", len(all), vms, wrote)
	}
	pass(10*60, quietly)
	for _, i := range newestFirst(fleet.View(), "") {
		if i.Ended == nil || !i.Began.Equal(begin.Add(step)) || i.Ended.Sub(begin) != 550*time.Second {
			t.Fatalf("an incident that had to wait has the wrong times: %+v", i)
		}
	}
}

// TestResetsRestartsAndMovesAreNoIncident: an interface that is new or gone, or whose counters begin at zero, has no traffic.
func TestResetsRestartsAndMovesAreNoIncident(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	lots := count.Direction{Packets: 1 << 50, Bytes: 1 << 60, TCPNew: 1 << 40, Unanswered: 1 << 40, UDP: 1 << 49, ICMP: 1 << 40,
		Fragments: 1 << 40, MailNew: 1 << 40, LoginNew: 1 << 40, Reflected: 1 << 40}
	w.guests["vm-1"] = []string{"tap0"}
	for _, r := range []reading{
		{index: 1, whole: true, Counts: count.Counts{In: lots, Out: lots}}, // what another node counted, or an earlier agent
		{index: 1, whole: true}, // a reset
		{index: 2, whole: true, Counts: count.Counts{In: lots, Out: lots}}, // the guest was started anew
		{index: 2, Counts: count.Counts{In: lots, Out: lots}},              // only packets and bytes can be read now
		{index: 2, whole: true, Counts: count.Counts{In: lots, Out: lots}},
	} {
		w.counts["tap0"] = r
		for range 3 {
			w.pass(nil)
		}
	}
	delete(w.counts, "tap0")
	w.pass(nil)
	w.counts["tap0"] = reading{index: 3, whole: true, Counts: count.Counts{In: lots, Out: lots}}
	w.pass(nil)
	w.pass(nil)
	if got := w.kinds(); got != "" {
		t.Errorf("counters that were reset or are new began the incident %s", got)
	}
}

// BenchmarkLook judges 500 busy VMs once, as a node does five times a second.
func BenchmarkLook(b *testing.B) {
	d := newDetector(feature.Node{ID: "n1", View: fsm.NewStore().View}, make(chan look, 1))
	traffic := map[string]detect.Moment{}
	for i := range 500 {
		traffic[fmt.Sprint("vm-", i)] = detect.Moment{Whole: true, Second: website(uint64(i))}
	}
	now := time.Unix(1_700_000_000, 0)
	for b.Loop() {
		now = now.Add(tick)
		d.look(now, now.Truncate(step).Equal(now), traffic)
	}
}

// TestAnIncidentEndsWhileThereIsNoRoomForOthers: when the leader refuses new incidents, the detector still writes the changes of known ones
// in the same pass.
func TestAnIncidentEndsWhileThereIsNoRoomForOthers(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "10.0.0.1")
	fleet.RunVM("vm-2", "mail", "n1", "10.0.0.2")
	attacked := detect.Moment{Whole: true, Second: count.Counts{In: count.Direction{Packets: 50_000, ICMP: 50_000}}}
	d := newDetector(featuretest.Node(fleet, feature.Node{}), make(chan look, 1))
	now := time.Unix(1_700_000_000, 0)
	pass := func(seconds int, traffic map[string]detect.Moment) {
		for range seconds {
			now = now.Add(step)
			d.look(now, true, traffic)
			if err := d.write(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	pass(10, map[string]detect.Moment{"vm-1": attacked, "vm-2": {Whole: true}})
	refused := 0
	fleet.Set(func() {
		fleet.Screen = func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
			why := fleet.View().CheckRoom(op.(fsm.PutObject), 1)
			if why != nil {
				refused++
			}
			return nil, why, nil
		}
	})
	pass(10*60, map[string]detect.Moment{"vm-1": {Whole: true}, "vm-2": attacked})
	if all := newestFirst(fleet.View(), ""); len(all) != 1 || all[0].VM != "vm-1" || all[0].Ended == nil || refused == 0 {
		t.Errorf("%d refused, and the incidents are %+v", refused, all)
	}
	fleet.Set(func() { fleet.Screen = nil })
	pass(1, map[string]detect.Moment{"vm-1": {Whole: true}, "vm-2": attacked})
	if all := newestFirst(fleet.View(), ""); len(all) != 2 {
		t.Errorf("once there is room: %+v", all)
	}
}
