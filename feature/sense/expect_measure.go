package sense

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

// A block that comes within a second keeps an incident's peak far below the rate that the VM would have reached. So when staff mark such
// an incident as expected without giving a rate, the VM's node lets that traffic pass, measures it, and then raises the exemption's rate.

const (
	// measuringFormat is the first data format with incident.ExpectedTraffic.MeasuringUntil.
	measuringFormat = 20
	// measuringWait is how long a node waits for the traffic to return. Mail servers retry their queues at least once in about an hour.
	measuringWait = 70 * time.Minute
	// measuringTime is how long it measures then. The values of some kinds cover a minute.
	measuringTime = 2 * time.Minute
)

// measurement is the expected traffic of one VM and kind, whose rate this node is measuring.
type measurement struct {
	incidentID string
	remote     netip.Prefix // invalid: any
	ceiling    float64      // the traffic has returned when it reaches this value
	returned   bool
	endsAt     time.Time
	highest    float64
}

// peakIsUnreliable reports whether the traffic of an incident may be above its peak. lifted is the number of blocks that the mark lifts.
func (r *Record) peakIsUnreliable(lifted int) bool {
	if lifted > 0 || len(r.Blocks) > 0 {
		return true
	}
	stillRising := r.Ended == nil && r.Sustained < int(time.Minute.Seconds())
	return stillRising && slices.ContainsFunc(detect.Rules(), func(rule detect.Rule) bool { return rule.ID == r.Kind && rule.Minute })
}

// provisionalExemption returns the exemption whose rate is to be measured, or nil if there is none or staff have changed its rate.
func provisionalExemption(view *fsm.View, i *incident.Incident) *fsm.Exemption {
	if i.Expected == nil || i.Expected.MeasuringUntil.IsZero() {
		return nil
	}
	remote, _ := netip.ParsePrefix(i.Expected.Destination) // invalid if there is none
	for _, e := range view.ExemptionsOn(fsm.Target{VM: i.VM}) {
		if e.From.Incident == i.Kind && e.From.Remote == remote && float64(e.From.Rate) == i.Expected.Rate {
			return e
		}
	}
	return nil
}

// adoptMeasurement starts to measure the traffic of an incident, if its mark asks for that. The caller holds mu.
func (d *detector) adoptMeasurement(view *fsm.View, id string, i *incident.Incident) {
	key := [2]string{i.VM, i.Kind}
	e := provisionalExemption(view, i)
	if e == nil || d.measurements[key] != nil {
		return
	}
	d.measurements[key] = &measurement{incidentID: id, remote: e.From.Remote, ceiling: i.Ceiling, endsAt: i.Expected.MeasuringUntil}
}

// whileMeasuring returns a VM's rules so that they expect any rate of the traffic that is being measured. The caller holds mu.
func (d *detector) whileMeasuring(vm string, rules []detect.Rule) []detect.Rule {
	for key, m := range d.measurements {
		if key[0] == vm {
			rules = adjusted(rules, nil, map[string][]detect.Expected{key[1]: {{Remote: m.remote}}})
		}
	}
	return rules
}

// measureExpected adds the last step to the measurements, and drops those that are stored or no longer needed. view must be the one from
// which the profiles were read, so that a raised rate applies as soon as its measurement is gone. The caller holds mu.
func (d *detector) measureExpected(view *fsm.View, now time.Time, traffic map[string]detect.Moment) {
	for key, m := range d.measurements {
		moment, here := traffic[key[0]]
		stored, _ := shared.Incidents.Get(view, m.incidentID)
		i := slices.IndexFunc(d.rules, func(r detect.Rule) bool { return r.ID == key[1] })
		switch {
		case !here, i < 0, provisionalExemption(view, &stored) == nil:
			delete(d.measurements, key)
		case now.After(m.endsAt):
			loop.Wake(d.wake)
		default:
			m.add(now, &d.rules[i], moment.With(m.remote))
		}
	}
}

func (m *measurement) add(now time.Time, r *detect.Rule, traffic *detect.Moment) {
	value := r.Measure(traffic)
	m.highest = max(m.highest, value)
	if !m.returned && value >= m.ceiling && r.KeepsPace(traffic, m.ceiling) {
		m.returned, m.endsAt = true, now.Add(measuringTime)
	}
}

// writeMeasurements stores the results of the measurements that have ended.
func (d *detector) writeMeasurements(ctx context.Context) error {
	var ended []measurement
	d.mu.Lock()
	for _, m := range d.measurements {
		if d.last.After(m.endsAt) {
			ended = append(ended, *m)
		}
	}
	d.mu.Unlock()
	var failed []error
	for i := range ended {
		if ops := ended[i].result(d.node.View()); len(ops) > 0 {
			_, err := d.node.Commit(ctx, "node:"+d.node.ID, ops...)
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}

// result returns the ops that end a measurement, and raise the exemption's rate if the traffic needs that.
func (m *measurement) result(view *fsm.View) (ops []fsm.Op) {
	stored, _ := kindRecord.Object(view, m.incidentID)
	record, _ := kindRecord.Decode(stored)
	e := provisionalExemption(view, &record.Incident)
	if e == nil {
		return nil
	}
	raised := *e
	raised.From.Rate = max(e.From.Rate, rateFor(m.highest))
	if raised.From.Rate > e.From.Rate {
		// A grant would make this node the exemption's author. The empty change is a compare-and-set, which a restore lacks.
		ops = append(ops, fsm.ChangeExemption{ID: e.ID, IfRevision: e.Revision}, fsm.RestoreExemption{Exemption: raised})
	}
	expected := *record.Expected
	expected.Rate, expected.MeasuringUntil = float64(raised.From.Rate), time.Time{}
	record.Expected = &expected
	return append(ops, kindRecord.Put(m.incidentID, record, stored))
}

// rateFor returns the default rate of expected traffic whose highest value is known.
func rateFor(highest float64) uint64 { return uint64(max(1, math.Ceil(headroom*highest))) }
