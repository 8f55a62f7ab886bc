package sense

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/internal/util/series"
)

// Uplink is the traffic of a NIC or bond that connects a node to its network.
type Uplink struct {
	Name    string  `json:"name" doc:"Of the interface"`
	In      Rates   `json:"in" doc:"To the node and its VMs, each second, in the last step"`
	Out     Rates   `json:"out" doc:"From the node and its VMs"`
	LostIn  float64 `json:"lost_in" doc:"Packets a second that came and were lost, by drops and errors of the interface, on average over the last minute"`
	LostOut float64 `json:"lost_out" doc:"The same of packets that the node sent"`
	Speed   float64 `json:"speed" doc:"How many bytes a second it can carry in each direction; 0 if that is unknown"`
	Curve   Curve   `json:"curve" doc:"Bytes a second in each of the last steps, the oldest first"`
}

// uplinks keeps the traffic of a node's uplinks for two minutes. It is safe for concurrent use.
type uplinks struct {
	limit   int64                                // Mbit/s that each carries at most; 0: the speed of the NIC
	speed   func(name string) float64            // of a NIC, in bytes a second; 0 if unknown
	busiest func(in bool) (name string, b Rates) // the VM with the most traffic

	mu    sync.Mutex
	last  map[string]uplinkReading
	known map[string]*uplink
}

type uplink struct {
	series.Ring[uplinkSample]
	speed float64
	full  [2]bool // in, out
}

type uplinkSample struct {
	count.Counts
	lostIn, lostOut uint64
}

func newUplinks(limit int64) *uplinks {
	return &uplinks{limit: limit, speed: nicSpeed, busiest: func(bool) (string, Rates) { return "", Rates{} }, known: map[string]*uplink{}}
}

// nicSpeed returns the speed of a NIC in bytes a second, or 0 if it is unknown, as in many virtual machines.
func nicSpeed(name string) float64 {
	text, err := os.ReadFile("/sys/class/net/" + name + "/speed")
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || n <= 0 { // -1: unknown
		return 0
	}
	return megabits(n)
}

// megabits returns Mbit/s as bytes a second.
func megabits(n int64) float64 { return float64(n) * 1e6 / 8 }

// take stores the traffic and losses of a step. now has the readings at its end.
func (u *uplinks) take(end time.Time, now map[string]uplinkReading) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for name, reading := range now {
		last, seen := u.last[name]
		passed, same := reading.since(&last.reading)
		if !seen || !same || reading.lostIn < last.lostIn || reading.lostOut < last.lostOut {
			continue
		}
		l := u.known[name]
		if l == nil {
			l = &uplink{Ring: series.Ring[uplinkSample]{Step: step, Size: curveSteps}}
			u.known[name] = l
		}
		l.Add(end, uplinkSample{passed, reading.lostIn - last.lostIn, reading.lostOut - last.lostOut})
		if l.speed = u.speed(name); u.limit > 0 && (l.speed == 0 || l.speed > megabits(u.limit)) {
			l.speed = megabits(u.limit)
		}
	}
	maps.DeleteFunc(u.known, func(name string, _ *uplink) bool { _, still := now[name]; return !still })
	u.last = now
}

// Now returns the traffic of all uplinks in the last step.
func (u *uplinks) Now() []Uplink {
	u.mu.Lock()
	defer u.mu.Unlock()
	out := []Uplink{}
	for _, name := range slices.Sorted(maps.Keys(u.known)) {
		l := u.known[name]
		last := l.Items[len(l.Items)-1]
		shown := Uplink{Name: name, In: ratesOf(last.In), Out: ratesOf(last.Out), Speed: l.speed}
		for i, s := range l.Items {
			shown.Curve.In = append(shown.Curve.In, float32(perSecond(s.In.Bytes)))
			shown.Curve.Out = append(shown.Curve.Out, float32(perSecond(s.Out.Bytes)))
			if i >= len(l.Items)-minuteSteps {
				shown.LostIn, shown.LostOut = shown.LostIn+float64(s.lostIn), shown.LostOut+float64(s.lostOut)
			}
		}
		minute := float64(min(len(l.Items), minuteSteps)) * step.Seconds()
		shown.LostIn, shown.LostOut = shown.LostIn/minute, shown.LostOut/minute
		out = append(out, shown)
	}
	return out
}

const (
	// fullFrom is the part of its speed at which an uplink counts as full. That is below 1, because packets are lost in short bursts before
	// the average over some seconds reaches the full speed.
	fullFrom = 0.9
	// fullUntil is the part of its speed below which a full uplink does not count as full any more.
	fullUntil = 0.8
	// fullSteps is the number of steps over which the traffic is averaged.
	fullSteps = 5
)

// Problem says which uplinks are full, or returns "".
func (u *uplinks) Problem(time.Time) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	var all []string
	for _, name := range slices.Sorted(maps.Keys(u.known)) {
		l := u.known[name]
		var bytes [2]float64
		steps := l.Items[max(0, len(l.Items)-fullSteps):]
		for _, s := range steps {
			bytes[0], bytes[1] = bytes[0]+perSecond(s.In.Bytes)/float64(len(steps)), bytes[1]+perSecond(s.Out.Bytes)/float64(len(steps))
		}
		for way, does := range []string{"receives", "sends"} {
			least := fullFrom
			if l.full[way] {
				least = fullUntil
			}
			if l.full[way] = l.speed > 0 && bytes[way] >= least*l.speed; !l.full[way] {
				continue
			}
			text := fmt.Sprintf("%s %s %s of the %s that it can", name, does, bits(bytes[way]), bits(l.speed))
			if vm, has := u.busiest(way == 0); vm != "" {
				text += fmt.Sprintf(", %s of it for VM %s", bits(has.Bytes), vm)
			}
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}
