package sense

import "math"

const (
	// learnSteps is the number of steps after which a VM's usual traffic is known: ten minutes.
	learnSteps = 600
	// unusual is how many times as high as the usual value a value must be to count as a sudden change.
	unusual = 5
	// fadeSteps is the number of steps after which half of a highest value is forgotten: a day. What a VM does each night stays usual.
	fadeSteps = 24 * 3600
	// settleSteps is the least number of steps until an ordinary value counts as usual. When a flood begins, the traffic of the last second
	// rises through ordinary values for a moment. These must not become usual.
	settleSteps = 10
	// adaptSteps sets how fast a lasting change becomes usual: after an hour and a half.
	adaptSteps = 6 * 3600
)

// habit has the values that are usual for a VM, by rule. Until it has seen learnSteps, only ceilings count.
type habit struct {
	steps float64
	usual []float64 // the highest values, which fade
	// excess is how far and how long a value has been above what is usual: a cumulative sum (Page, 1954). It reaches 1 within a step at twice
	// the limit, and within minutes at a little more than the limit.
	excess []float64
	// recent has the highest ordinary values in this period of settleSteps and in the one before. They become usual at the end of the
	// period after theirs.
	recent [2][]float64
	passed float64 // steps of this period
	at     float64 // value of detector.passed when the VM was judged last
}

func (h *habit) prepare(all []rule) {
	if h.usual == nil {
		h.usual, h.excess = make([]float64, len(all)), make([]float64, len(all))
		h.recent = [2][]float64{make([]float64, len(all)), make([]float64, len(all))}
	}
}

// pass advances the time by some steps. At the end of a period, the ordinary values of the period before become usual.
func (h *habit) pass(steps float64) {
	h.steps += steps
	if h.passed += steps; h.passed < settleSteps {
		return
	}
	h.passed = 0
	now, before := h.recent[0], h.recent[1]
	for i, v := range before {
		h.usual[i] = max(h.usual[i], v)
	}
	clear(before)
	h.recent = [2][]float64{before, now}
}

// rest lets steps pass in which the VM had too little traffic to be judged.
func (h *habit) rest(steps float64) {
	if steps <= 0 || h.usual == nil {
		return
	}
	h.pass(steps)
	for i := range h.usual {
		h.usual[i] *= fade(steps)
		h.excess[i] = max(0, h.excess[i]-steps)
	}
}

// fade returns which part of a highest value is left after some steps, nearly 2^(-steps/fadeSteps).
func fade(steps float64) float64 { return 1 - math.Ln2/fadeSteps*steps }

// finding says that a rule applies.
type finding struct {
	rule  int // index in rules()
	value float64
	limit float64 // the value from which on the rule applies: the ceiling, or a lower one if such traffic is unusual for the VM
}

// judge returns which rules apply to the traffic of a VM, and updates h. ceilings are in the order of the rules; passed is the time since
// the last call, in steps. The result depends on nothing else.
func judge(all []rule, ceilings []float64, h *habit, m *moment, passed float64) (found []finding) {
	h.prepare(all)
	h.pass(passed)
	var explained [2]float64 // packets that an earlier rule has explained, by direction
	for i := range all {
		r := &all[i]
		ceiling := ceilings[i]
		if ceiling == 0 || r.whole && !m.whole {
			continue
		}
		value, limit := r.measure(m), ceiling
		exceeded := value >= ceiling
		if r.sudden > 0 && r.sudden < ceiling {
			usual := min(ceiling, max(r.sudden, unusual*h.usual[i]))
			if r.streams != nil && r.streams(m) {
				usual = min(ceiling, 4*usual)
			}
			if h.steps < learnSteps {
				usual = ceiling
			}
			h.excess[i] = min(2, max(0, h.excess[i]+(value/usual-1)*passed))
			if !exceeded && h.excess[i] >= 1 {
				exceeded, limit = true, usual
			}
			h.learn(i, value, value < usual, passed)
		}
		way := 0
		if r.FromVM {
			way = 1
		}
		if !exceeded || explained[way] >= value/2 || r.mbit && explained[way] > 0 {
			continue
		}
		if !r.minute && !r.mbit {
			explained[way] += value
		}
		if r.with != nil {
			explained[way] += r.with(m)
		}
		found = append(found, finding{i, value, limit})
	}
	return found
}

// learn lets a value become usual: soon if it is ordinary, else slowly.
func (h *habit) learn(i int, value float64, ordinary bool, passed float64) {
	if ordinary {
		h.usual[i] *= fade(passed)
		h.recent[0][i] = max(h.recent[0][i], value)
		return
	}
	h.recent[0][i], h.recent[1][i] = 0, 0
	if value > h.usual[i] {
		h.usual[i] += (value - h.usual[i]) * passed / adaptSteps
	}
}
