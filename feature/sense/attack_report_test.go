package sense

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestOnlyTheSecondsOfAnAttackAreReported(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.2")
	d := newDetector(featuretest.Node(fleet, feature.Node{}), nil)
	l := layoutOf(maps.All(map[string][]fsm.NIC{"vm-1": {{Tap: "tap0"}}}))
	var reported []uint64 // pings
	r := attackReporter{victims: d.victims, now: time.Now, publish: func(s *feature.Samples) {
		for _, a := range usage.Attacks(s) {
			if a.Datagrams > 0 {
				reported = append(reported, a.Datagrams/100)
			}
		}
	}}
	at, total := time.Now(), reading{whole: true}
	check := func(pings []uint64, want ...uint64) {
		t.Helper()
		reported = nil
		for _, n := range pings {
			second := count.Direction{Packets: n, ICMP: n, Bytes: 100 * n, DatagramBytes: 100 * n}
			at, total.In = at.Add(step), detect.Plus(total.In, second)
			d.look(at, true, map[string]detect.Moment{"vm-1": {Whole: true, Second: count.Counts{In: second}}})
			r.step(round{at, &readings{map[string]int{"tap0": 0}, []reading{total}}}, l)
		}
		if !slices.Equal(reported, want) {
			t.Errorf("of %v pings a second, %v were reported, want %v", pings, reported, want)
		}
	}
	check([]uint64{1, 2, 3000, 20_000, 20_001, 4000, 5, 6, 7}, 3000, 20_000, 20_001, 4000)
	if !d.underAttack("vm-1") {
		t.Fatal("the incident must still be open")
	}
	clear(d.open)
	small := []uint64{0, 500, 501, 0, 1, 2}
	check(small)
	fleet.Apply(fsmtest.PutObject(incident.Object, "spread", incident.Incident{Network: "192.0.2.0/24", Kind: incident.Spread}, 0))
	check(small, 500, 501)
}
