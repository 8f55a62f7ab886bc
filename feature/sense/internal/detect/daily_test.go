package detect

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/palisade/palisade/feature/sense/count"
)

// nights simulates one rule for a VM that is quiet except for its runs.
type nights struct {
	rule  Rule
	habit Habit
}

func newNights(kind string) *nights {
	all := Rules()
	return &nights{rule: all[slices.IndexFunc(all, func(r Rule) bool { return r.ID == kind })]}
}

func (n *nights) judge(rate, steps float64) bool {
	m := Moment{Whole: true}
	udp := count.Direction{Packets: uint64(rate), UDP: uint64(rate), Bytes: uint64(rate) * 150, Remotes: 1}
	if n.rule.FromVM {
		m.Second.Out = udp
	} else {
		m.Second.In = udp
	}
	return len(Judge([]Rule{n.rule}, []float64{n.rule.Threshold}, &n.habit, &m, steps)) > 0
}

// run sends from an hour of a day on, and returns after how many seconds that was an incident, or -1. As on a node, the traffic of the last
// second rises and falls within five readings.
func (n *nights) run(night int, hour, minutes, rate float64) (alarm int) {
	for n.habit.Clock < float64(night)*day+hour*3600 {
		n.judge(20, 60)
	}
	for i := range 5 {
		n.judge(rate*(float64(i)+0.5)/5, 0.2)
	}
	alarm = -1
	for second := range int(minutes * 60) {
		if n.judge(rate, 1) && alarm < 0 {
			alarm = second + 1
		}
	}
	for i := range 5 {
		n.judge(rate*(4.5-float64(i))/5, 0.2)
	}
	return alarm
}

func TestANightlyJobAlarmsOnlyOnItsFirstNights(t *testing.T) {
	for _, rate := range []float64{8_000, 30_000} {
		for _, minutes := range [][2]float64{{5, 5}, {20, 20}, {40, 40}, {5, 40}} {
			n, random := newNights("udp_flood_out"), rand.New(rand.NewPCG(1, 2))
			between := func(low, high float64) float64 { return low + (high-low)*random.Float64() }
			var alarms []int
			for night := range 60 {
				hour := between(3, 3.2) + float64(night/30) // summer time ends
				if night%7 < 5 && n.run(night, hour, between(minutes[0], minutes[1]), rate*between(0.9, 1.1)) >= 0 {
					alarms = append(alarms, night)
				}
			}
			if !slices.Equal(alarms, []int{0, 1, 2}) {
				t.Errorf("%.0f packets a second for %v minutes on weekdays alarm on the nights %v", rate, minutes, alarms)
			}
		}
	}
}

func TestALearnedJobHidesNoAttack(t *testing.T) {
	for name, c := range map[string]struct {
		night               int
		hour, minutes, rate float64
		within              int // seconds
	}{
		"a flood at that hour":       {60, 3, 1, 24_000, 2},
		"the job's rate at noon":     {60, 12, 1, 8_000, 3},
		"the job's rate for an hour": {60, 3, 60, 8_000, 51 * 60},
		"a week after the last run":  {67, 3, 1, 8_000, 3},
	} {
		n := newNights("udp_flood_out")
		for night := range 60 {
			if alarm := n.run(night, 3, 5, 8_000); (alarm >= 0) != (night < jobDays) {
				t.Fatalf("night %d: alarm after %d s", night, alarm)
			}
		}
		if alarm := n.run(c.night, c.hour, c.minutes, c.rate); alarm < 0 || alarm > c.within {
			t.Errorf("%s: alarm after %d s, want at most %d", name, alarm, c.within)
		}
	}
}

func TestRepeatingAnAttackDoesNotTrainTheDetector(t *testing.T) {
	for _, c := range []struct {
		kind string
		rate float64
	}{{"udp_flood", 35_000}, {"udp_flood", 90_000}, {"udp_flood_out", 44_500}, {"udp_flood_out", 200_000}} {
		n := newNights(c.kind)
		for night := range 60 {
			if alarm := n.run(night, 3, 50, c.rate); alarm < 0 || alarm > 10 {
				t.Fatalf("%s of %.0f in night %d: alarm after %d s", c.kind, c.rate, night, alarm)
			}
		}
	}
}

func TestAJobCannotGrowOrMoveUnnoticed(t *testing.T) {
	for name, change := range map[string]struct{ hour, minutes, rate float64 }{
		"faster": {rate: 200}, "later": {hour: 0.1}, "longer": {minutes: 0.5},
	} {
		n, alarms := newNights("udp_flood_out"), 0
		for night := range 30 {
			by := float64(night)
			if n.run(night, 3+by*change.hour, 1+by*change.minutes, 8_000+by*change.rate) >= 0 {
				alarms++
			}
		}
		if alarms <= jobDays {
			t.Errorf("a job that is a little %s each night has only %d alarms", name, alarms)
		}
	}
}
