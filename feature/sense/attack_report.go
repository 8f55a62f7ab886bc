package sense

import (
	"maps"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/internal/state/incident"
)

// attackReporter publishes the traffic of attacks step by step, so that it is not billed. The zero value publishes nothing.
type attackReporter struct {
	victims func(since time.Time) map[string]bool
	publish func(*feature.Samples)
	now     func() time.Time // the fleet's clock

	ends     [2]round        // of the last two steps, the older first
	attacked map[string]bool // the victims of the last step
}

// step is called at the end of each step, after the detector. It publishes the step before, because an attack may begin there and reach its
// threshold only in this one.
func (r *attackReporter) step(end round, l *layout) {
	if r.victims == nil {
		return
	}
	from, until, earlier := r.ends[0], r.ends[1], r.attacked
	r.ends, r.attacked = [2]round{until, end}, r.victims(until.at)
	if from.of == nil || len(earlier)+len(r.attacked) == 0 {
		return
	}
	attacks := map[string]usage.Attack{}
	for _, victims := range []map[string]bool{earlier, r.attacked} {
		for vm := range victims {
			passed, _, _ := between(l.of[vm], until.of, from.of)
			in, out := detect.Public(passed.In), detect.Public(passed.Out)
			a := detect.SplitAttack(&in, &out)
			if !earlier[vm] && !r.attacked[vm] { // the attack has paused or stopped
				a = usage.Attack{OwnTCP: a.OwnTCP, OwnDatagrams: a.OwnDatagrams}
			}
			attacks[vm] = a
		}
	}
	r.publish(usage.AttackSamples(r.now().Add(-time.Since(from.at)), until.at.Sub(from.at), attacks))
}

// victims returns the VMs that are attacked in an open incident, and for each whether it was flooded after a time.
func (d *detector) victims(since time.Time) map[string]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	victims := map[string]bool{}
	for _, o := range d.open {
		if vm := o.record.VM; !incident.KindOf(o.record.Kind).FromVM {
			victims[vm] = victims[vm] || o.last.After(since)
		}
	}
	maps.Copy(victims, d.bombed)
	return victims
}
