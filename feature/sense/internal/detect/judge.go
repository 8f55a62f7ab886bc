// Package detect decides whether the traffic of a VM is an incident. It does no I/O.
package detect

import "math"

const (
	// LearnSteps is the number of steps after which a VM's usual traffic is known: ten minutes.
	LearnSteps = 600
	// unusual is the multiple of the usual value at which a value counts as a sudden change.
	unusual = 5
	// fadeSteps is the half-life of a remembered peak, in steps: a day.
	fadeSteps = 24 * 3600
	// settleSteps is the least number of steps until an ordinary value counts as usual. When a flood begins, the traffic of the last second
	// rises through ordinary values for a moment. These must not become usual.
	settleSteps = 10
	// ebbSteps is how long that traffic falls through ordinary values when a flood ends. These must not become usual either.
	ebbSteps = 2
	// adaptSteps sets how fast a lasting change becomes usual: after an hour and a half.
	adaptSteps = 6 * 3600
)

// Habit has the values that are usual for a VM, by rule. Until it has seen LearnSteps, only thresholds count.
type Habit struct {
	Steps float64
	Usual []float64 // the highest values, which fade
	// excess is how far and how long a value has been above what is usual: a cumulative sum (Page, 1954). It reaches 1 within a step at twice
	// the limit, and within minutes at a little more than the limit.
	excess []float64
	// recent has the highest ordinary values in this period of settleSteps and in the one before. They become usual at the end of the
	// period after theirs.
	recent [2][]float64
	passed float64 // steps of this period
	At     float64 // value of detector.passed when the VM was judged last

	Load UsualLoad
	// Frozen is set while blocks keep the VM's traffic low. Usual values are then neither learned nor forgotten.
	Frozen bool

	Unusual []Unusual
	Clock   float64 // in steps; it advances with them, and callers may set it to the Unix time
	Owner   string  // of the VM, when the jobs in Unusual were learned
}

// Prepare makes room for the state of each rule.
func (h *Habit) Prepare(all []Rule) {
	if h.Usual == nil {
		h.Unusual = make([]Unusual, len(all))
		h.Usual, h.excess = make([]float64, len(all)), make([]float64, len(all))
		h.recent = [2][]float64{make([]float64, len(all)), make([]float64, len(all))}
	}
}

// pass advances the time by some steps. At the end of a period, the ordinary values of the period before become usual.
func (h *Habit) pass(steps float64) {
	if !h.Frozen {
		h.Steps += steps
	}
	h.Clock += steps
	if h.passed += steps; h.passed < settleSteps {
		return
	}
	h.passed = 0
	now, before := h.recent[0], h.recent[1]
	for i, v := range before {
		h.Usual[i] = max(h.Usual[i], v)
	}
	clear(before)
	h.recent = [2][]float64{before, now}
}

// Rest lets steps pass in which the VM had too little traffic to be judged.
func (h *Habit) Rest(steps float64) {
	if steps <= 0 || h.Usual == nil {
		return
	}
	h.pass(steps)
	for i := range h.Usual {
		if !h.Frozen {
			h.Usual[i] *= Fade(steps)
			h.Unusual[i].Adapted *= Fade(steps)
		}
		h.excess[i] = max(0, h.excess[i]-steps)
	}
}

// Fade returns the fraction of a remembered peak that is left after some steps, nearly 2^(-steps/fadeSteps).
func Fade(steps float64) float64 { return 1 - math.Ln2/fadeSteps*steps }

// Finding says that a rule applies.
type Finding struct {
	Rule  int // index in Rules()
	Value float64
	Limit float64 // the lowest value at which the rule applies: the threshold, or a lower one if such traffic is unusual for the VM
}

// Judge returns which rules apply to the traffic of a VM, and updates h. thresholds are in the order of the rules; passed is the time since
// the last call, in steps. The result depends on nothing else.
func Judge(all []Rule, thresholds []float64, h *Habit, m *Moment, passed float64) (found []Finding) {
	h.Prepare(all)
	h.pass(passed)
	var explained [2]float64 // packets that an earlier rule has explained, by direction
	for i := range all {
		r := &all[i]
		threshold := thresholds[i]
		if threshold == 0 || r.Whole && !m.Whole {
			continue
		}
		value, limit := r.Value(m), threshold
		if value > 0 {
			value = r.without(all[:i], m, value)
		}
		exceeded := value >= threshold
		if r.Sudden > 0 && r.Sudden < threshold {
			u := &h.Unusual[i]
			u.expire(h.Clock)
			usual := min(threshold, max(r.Sudden, unusual*max(h.Usual[i], u.Adapted)))
			if r.streams != nil && r.streams(m) {
				usual = min(threshold, 4*usual)
			}
			if h.Steps < LearnSteps {
				usual = threshold
			}
			h.learn(i, value, value < usual, passed)
			if value >= usual {
				usual = min(threshold, max(usual, u.observe(r, h.Clock, value)))
			}
			h.excess[i] = min(2, max(0, h.excess[i]+(value/usual-1)*passed))
			if !exceeded && h.excess[i] >= 1 && value > 0 {
				exceeded, limit = true, usual
			}
			u.reported = u.reported || exceeded
		}
		way := 0
		if r.FromVM {
			way = 1
		}
		if !exceeded || explained[way] >= value/2 || r.Mbit && explained[way] > 0 {
			continue
		}
		if !r.Minute && !r.Mbit {
			explained[way] += value
		}
		if r.with != nil {
			explained[way] += r.with(m)
		}
		found = append(found, Finding{i, value, limit})
	}
	return found
}

// learn lets a value become usual: soon if it is ordinary, else slowly.
func (h *Habit) learn(i int, value float64, ordinary bool, passed float64) {
	if h.Frozen {
		return
	}
	u := &h.Unusual[i]
	if ordinary {
		h.Usual[i] *= Fade(passed)
		u.Adapted *= Fade(passed)
		if math.Abs(h.Clock-u.Last) > ebbSteps {
			h.recent[0][i] = max(h.recent[0][i], value)
		}
		return
	}
	h.recent[0][i], h.recent[1][i] = 0, 0
	if baseline := max(h.Usual[i], u.Adapted); value > baseline {
		u.Adapted = baseline + (value-baseline)*passed/adaptSteps
	}
}
