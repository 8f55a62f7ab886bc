package capture

import (
	"math"
	"time"
)

const (
	// budget is about how many packets a socket of a Watch keeps, whatever the packet rate is.
	budget = 8_000
	// unsampled is the part of the budget that is used before any sampling, so that a short burst is counted exactly.
	unsampled = budget / 4
	// The packet rate is measured anew after windowPackets or after windowTime, whichever comes first.
	windowPackets = 500
	windowTime    = 250 * time.Millisecond
	// ignoredCost is the share of the budget that a packet takes if it is read, but is not the VM's or was seen before.
	ignoredCost = 0.25
)

// pace chooses the sampling rate of a socket, so that its budget lasts until the end of the capture. The VM's counters can't give that
// rate beforehand: they miss what blocks drop, and a flood can begin at any moment.
type pace struct {
	end   time.Time
	spent float64
	// rates has the sampling rates that packets in the ring may have passed, the oldest first. The last one is in force.
	rates []samplingRate

	windowStart time.Time
	read        int     // packets in the window
	demand      float64 // what the window would have spent without sampling
}

type samplingRate struct {
	since time.Time
	oneOf int
}

func newPace(begin, end time.Time) *pace {
	return &pace{end: end, rates: []samplingRate{{begin, 1}}, windowStart: begin}
}

// oneOf returns the rate that is in force.
func (p *pace) oneOf() int { return p.rates[len(p.rates)-1].oneOf }

// oneOfAt returns the rate at which the kernel sampled a packet. Packets must be given in the order of their times.
func (p *pace) oneOfAt(at time.Time) int {
	for len(p.rates) > 1 && !at.Before(p.rates[1].since) {
		p.rates = p.rates[1:]
	}
	return p.rates[0].oneOf
}

// count records a packet that the kernel has sampled at a rate. Its cost is 1 if it is the VM's.
func (p *pace) count(oneOf int, cost float64) {
	p.read++
	p.demand += cost * float64(oneOf)
	p.spent += cost * min(1, float64(oneOf)/float64(p.oneOf())) // the caller thins out packets from before a change
}

// due reports whether the window has ended.
func (p *pace) due(at time.Time) bool {
	return p.read >= windowPackets || at.Sub(p.windowStart) >= windowTime
}

// measure ends the window, in which some packets were lost too, and returns the rate that fits the rest of the capture.
func (p *pace) measure(at time.Time, lost uint64) int {
	const maxOneOf = 1 << 24
	perSecond := (p.demand + float64(lost)) / max(at.Sub(p.windowStart), time.Microsecond).Seconds()
	p.windowStart, p.read, p.demand = at, 0, 0
	if p.spent < unsampled {
		return 1
	}
	expected := perSecond * max(p.end.Sub(at), windowTime).Seconds()
	return int(min(max(math.Ceil(expected/max(budget-p.spent, windowPackets)), 1), maxOneOf))
}

// set records that the kernel samples at another rate from now on.
func (p *pace) set(now time.Time, oneOf int) { p.rates = append(p.rates, samplingRate{now, oneOf}) }
