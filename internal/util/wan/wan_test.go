package wan

import (
	"testing"
	"time"
)

func TestTimeoutsGrowWithTheDistanceUpToTheBound(t *testing.T) {
	const ms, lan = time.Millisecond, 300 * time.Millisecond
	atBound := [3]time.Duration{DialTimeout, CallTimeout, lan + ArrivalTimeout}
	for roundTrip, want := range map[time.Duration][3]time.Duration{
		0:            {lan, lan, lan},
		2 * ms:       {lan, lan, lan},
		20 * ms:      {1220 * ms, 1340 * ms, 2040 * ms},
		MaxRoundTrip: atBound,
		time.Minute:  atBound,
	} {
		d := Distance(func() time.Duration { return roundTrip })
		if got := [3]time.Duration{d.Dial(lan), d.Call(lan), d.Sequence(lan, ArrivalRoundTrips)}; got != want {
			t.Errorf("at %v: %v, want %v", roundTrip, got, want)
		}
	}
}
