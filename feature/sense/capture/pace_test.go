package capture

import (
	"math"
	"testing"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
)

// TestTheBudgetLastsAtAnyRate simulates a kernel that samples, and a reader that learns of a window's end 2 ms late.
func TestTheBudgetLastsAtAnyRate(t *testing.T) {
	const length, lag = 10 * time.Second, 2 * time.Millisecond
	data := frame(t, ethernet(layers.EthernetTypeIPv4), v4(layers.IPProtocolUDP), &layers.UDP{})
	between := func(from, to time.Duration, inside, outside float64) func(time.Duration) float64 {
		return func(at time.Duration) float64 {
			if from <= at && at < to {
				return inside
			}
			return outside
		}
	}
	for name, c := range map[string]struct {
		perSecond func(time.Duration) float64
		exact     bool
	}{
		"ordinary traffic":         {between(0, 0, 0, 600), true},
		"a short burst":            {between(0, time.Millisecond, 1.5e6, 10), true},
		"a flood":                  {between(0, 0, 0, 5e6), false},
		"a flood that begins late": {between(7*time.Second, length, 2e6, 100), false},
		"a flood that ends early":  {between(0, 3*time.Second, 2e6, 100), false},
	} {
		begin := time.Unix(1_800_000_000, 0)
		s, p := &socket{}, newPace(begin, begin.Add(length))
		sent, owed := 0.0, 0.0
		for tick := time.Duration(0); tick < length; tick += 100 * time.Microsecond {
			at, packets := begin.Add(tick), c.perSecond(tick)/10_000
			sent += packets
			for owed += packets / float64(p.oneOfAt(at)); owed >= 1; owed-- {
				s.take(data, gopacket.CaptureInfo{Timestamp: at}, p)
			}
			if !p.due(at) {
				continue
			}
			if oneOf := p.measure(at, 0); oneOf != p.oneOf() {
				p.set(at.Add(lag), oneOf)
			}
		}
		estimate := 0.0
		for _, sample := range s.samples {
			estimate += float64(sample.Weight)
		}
		t.Logf("%s: %d samples stand for %.0f of %.0f packets", name, len(s.samples), estimate, sent)
		if len(s.samples) > budget*5/4 || s.lost > 0 || math.Abs(estimate-sent) > sent/20 || c.exact && estimate != float64(len(s.samples)) {
			t.Errorf("%s: %d samples stand for %.0f of %.0f packets, and %d are lost", name, len(s.samples), estimate, sent, s.lost)
		}
	}
}
