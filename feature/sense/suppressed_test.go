package sense

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/fsm"
)

func TestWhichBlocksSuppressABaseline(t *testing.T) {
	vm, limit := fsm.Target{VM: "vm-1"}, fsm.Terms{Kind: fsm.Limit, Direction: fsm.Out, Rate: fsm.Rate{Bits: 1e7}}
	forAll := closing(fsm.Target{AllVMs: true}, 25)
	forAll.Duration = time.Hour
	for name, c := range map[string]struct {
		block fsm.AddBlock
		want  bool
	}{
		"a suspended account":  {fsm.AddBlock{Target: fsm.Target{Account: "alice"}}, true},
		"cut off from outside": {fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.In}}, true},
		"a limit for a day":    {fsm.AddBlock{Target: vm, Terms: limit, Duration: 24 * time.Hour}, true},
		"a lasting limit":      {fsm.AddBlock{Target: vm, Terms: limit}, false},
		"a gate":               {fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Gate}, Duration: time.Hour}, false},
		"a rule for all VMs":   {forAll, false},
	} {
		s := newScene(t)
		s.fleet.Apply(c.block)
		if got := isSuppressed(s.fleet.View(), "vm-1"); got != c.want {
			t.Errorf("%s: suppressed is %t", name, got)
		}
	}
}

func TestABlockLeavesTheBaselineAsItWas(t *testing.T) {
	w := watchOneVM(t)
	w.has(t, 30, count.Counts{In: count.Direction{Packets: 500, UDP: 500}, Out: count.Direction{Packets: 900, ICMP: 900}})
	block := w.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}}).Block.ID
	w.has(t, 3*adoptEvery, count.Counts{})
	h := w.detector.habits["vm-1"]
	baseline := func() [3]float64 {
		sum := 0.0
		for _, usual := range h.Usual {
			sum += usual
		}
		return [3]float64{h.Steps, sum, h.Load.Peak.Datagrams}
	}
	before := baseline()
	h.Rest(3600)
	if w.has(t, 60, count.Counts{}); baseline() != before || before[1] == 0 || before[2] == 0 {
		t.Errorf("behind the block, the baseline went from %v to %v", before, baseline())
	}
	w.fleet.Apply(fsm.LiftBlock{ID: block})
	if w.has(t, 60, count.Counts{}); baseline()[1] >= before[1] {
		t.Errorf("after the block, the baseline stays %v", baseline())
	}
}

func TestADayBehindABlockIsNotKnown(t *testing.T) {
	log := activityLog{suppressed: func(vm string) bool { return vm == "blocked" }}
	idle := volume{known: true, whole: true}
	log.add(time.Now().Truncate(fineStep), map[string]volume{"blocked": idle, "free": idle})
	if blocked, free := log.of["blocked"], log.of["free"]; blocked.Days[0].Seconds != 0 || free.Days[0].Seconds == 0 {
		t.Errorf("the days are %+v and %+v", blocked.Days, free.Days)
	}
}
