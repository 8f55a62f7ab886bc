package health

import (
	"math"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/series"
)

// load is how busy the cores were in a step, in percent. Item 0 is the average of all cores, and item 1+n is core n, or NaN if it was
// offline. load is nil if the step was missed.
type load []float32

// past keeps the load of the last day, with longer steps for the older part. Dropped packets and the VMs' traffic are kept in the same
// steps, so that all plots line up.
type past [2]series.Ring[load]

func newPast() past {
	return past{
		{Step: fsm.DropsFineStep, Size: int(fsm.DropsFineSpan / fsm.DropsFineStep)},
		{Step: fsm.DropsCoarseStep, Size: int(fsm.DropsCoarseSpan / fsm.DropsCoarseStep)},
	}
}

// stepFor returns the length of a step in curves that go back this far.
func stepFor(span time.Duration) time.Duration {
	switch {
	case span <= curveSteps*step:
		return step
	case span <= fsm.DropsFineSpan:
		return fsm.DropsFineStep
	}
	return fsm.DropsCoarseStep
}

// add adds the load of each step that has ended since the last call.
func (p *past) add(readings *series.Ring[*reading]) {
	for i := range p {
		r := &p[i]
		end := readings.End.Truncate(r.Step)
		if end.Equal(r.End) {
			continue
		}
		last := len(readings.Items) - 1
		for at := max(0, last-int(r.Step/readings.Step)); at < last && readings.Time(at).Before(end); at++ {
			if earlier := readings.Items[at]; earlier != nil { // a step in which the agent was started begins with its first reading
				r.Add(end, loadBetween(earlier, readings.Items[last]))
				break
			}
		}
	}
}

// loadBetween returns the load between two readings, or nil if it is unknown.
func loadBetween(from, to *reading) load {
	if from == nil || to == nil {
		return nil
	}
	c := cpuBetween(from.cores, to.cores)
	if c == nil {
		return nil
	}
	out := make(load, 2+c.Cores[len(c.Cores)-1].Core)
	for i := range out {
		out[i] = float32(math.NaN())
	}
	out[0] = c.Busy
	for _, core := range c.Cores {
		out[1+core.Core] = core.Busy
	}
	return out
}

// curve returns the load of a core in each step, or of all together if core is -1.
func curve(steps []load, core int) []*float32 {
	out := make([]*float32, len(steps))
	for i, l := range steps {
		if at := 1 + core; at < len(l) && !math.IsNaN(float64(l[at])) {
			out[i] = &l[at]
		}
	}
	return out
}

// shorten keeps only the last steps of the curves.
func (c *CPU) shorten(to int) {
	newest := func(all []*float32) []*float32 { return all[max(0, len(all)-to):] }
	c.Curve = newest(c.Curve)
	for i := range c.Cores {
		c.Cores[i].Curve = newest(c.Cores[i].Curve)
	}
}
