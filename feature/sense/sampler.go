package sense

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/series"
)

const (
	// step is the length of the samples that are kept.
	step = time.Second
	// tick is the interval between two readings of the counters, so that an attack is seen before a step has ended.
	tick = step / 5
	// curveSteps is the number of steps that are kept: two minutes.
	curveSteps = 120
	// minuteSteps is the number of steps in a minute, over which mail connections are added up.
	minuteSteps = int(time.Minute / step)
)

// sampler reads the counters of all VMs on this node, and keeps the traffic of each step of the last two minutes.
type sampler struct {
	guests func() iter.Seq2[string, []fsm.NIC]
	// judge is called after each tick with the traffic of the last second, without mu held. stepped says that a step has ended. Then now has
	// all VMs. Otherwise it has only those with at least as many packets as the last call returned.
	judge   func(end time.Time, stepped bool, now map[string]detect.Moment) (least uint64)
	uplinks *uplinks
	remotes func() map[string][]netip.Prefix // see layout.split

	attacks attackReporter
	minute  minute
	recent  []round // the last readings, the oldest first: none but the first is older than a step
	layout  *layout // as it was when the last step ended
	least   uint64  // what judge has returned

	mu     sync.Mutex
	end    time.Time // of the last step
	before *readings // at its end
	known  map[string]*history
	left   map[string]*history // of VMs that have left in the last two minutes, for the handover to their new nodes
	blind  map[string]string   // VMs that can't be counted, with the reason
	total  count.Counts        // traffic of all VMs since the start; it does not fall when a VM leaves
}

// counterReader is the part of a meter that the sampler uses. The simulation of large fleets has one without a kernel.
type counterReader interface {
	Read(l *layout) (*readings, error)
	ReadWithin(l *layout) (*readings, error)
	Uplinks(now time.Time, guests map[string]detect.Spot) (map[string]uplinkReading, error)
	Close()
}

// history has the samples of a VM.
type history struct {
	series.Ring[detect.Sample]
	mail, logins uint64 // connections that it began in the last minute
	unanswered   uint64 // the same to any port, if nobody answered
	smtp         uint64 // the share of port 25 in mail
	tried        detect.Tried

	parts map[netip.Prefix]*history // see layout.parts
}

// record adds the sample of a step.
func (h *history) record(end time.Time, passed *detect.Sample) {
	h.Add(end, *passed)
	if h.mail+h.logins+passed.Out.MailNew+passed.Out.LoginNew > 0 || h.tried.Plus(&passed.Out) != (detect.Tried{}) {
		h.addUp()
	}
}

// addUp counts the connections of the last minute.
func (h *history) addUp() {
	h.mail, h.logins, h.unanswered, h.smtp, h.tried = 0, 0, 0, 0, detect.Tried{}
	for _, s := range h.Items[max(0, len(h.Items)-minuteSteps):] {
		h.mail, h.logins, h.unanswered = h.mail+s.Out.MailNew, h.logins+s.Out.LoginNew, h.unanswered+s.Out.Unanswered
		h.smtp += s.Out.SMTPNew
		h.tried = h.tried.Plus(&s.Out)
	}
}

// round is a reading of all spots.
type round struct {
	at time.Time
	of *readings
}

func newSampler(guests func() iter.Seq2[string, []fsm.NIC], u *uplinks) *sampler {
	return &sampler{
		guests: guests, uplinks: u, before: &readings{}, known: map[string]*history{}, left: map[string]*history{},
		judge: func(time.Time, bool, map[string]detect.Moment) uint64 { return 0 }, minute: minute{publish: func(*feature.Samples) {}},
		remotes: func() map[string][]netip.Prefix { return nil },
	}
}

// Run reads the counters at the end of each tick until ctx ends.
func (s *sampler) Run(ctx context.Context, n *feature.Node, m counterReader) error {
	defer m.Close()
	round := func(context.Context) (time.Duration, error) {
		at := time.Now()
		read := m.ReadWithin
		stepped := !stepOf(at).Equal(s.end)
		if stepped {
			if now := layoutOf(s.guests()).split(s.remotes()); s.layout == nil || !now.same(s.layout) {
				s.layout = now
			}
			read = m.Read
		}
		now, err := read(s.layout)
		if err == nil && stepped {
			var nics map[string]uplinkReading
			if nics, err = m.Uplinks(at, s.layout.spots); err == nil {
				s.uplinks.take(stepOf(at), nics)
			}
		}
		if err == nil && now != nil {
			s.note(at, stepped, now)
		}
		period := tick
		if len(s.layout.spots) == 0 { // nothing is counted, and new VMs are found only at the end of a step
			period = step
		}
		return loop.UntilTick(period), err
	}
	return reconcile.Loop{Node: n, Reconcile: round}.Run(ctx)
}

// stepOf returns the end of the last step.
func stepOf(at time.Time) time.Time { return at.Round(tick).Truncate(step) }

// note records a reading, and calls judge with the traffic since the reading one step earlier.
func (s *sampler) note(at time.Time, stepped bool, now *readings) {
	if stepped {
		s.take(stepOf(at), now)
	}
	for len(s.recent) > 1 && at.Sub(s.recent[1].at) >= step-tick/2 {
		s.recent = s.recent[1:]
	}
	if len(s.recent) > 0 && at.After(s.recent[0].at) {
		s.least = s.judge(at, stepped, s.moments(at, stepped, now))
	} else {
		s.recent = nil // the clock was set back
	}
	if stepped {
		s.attacks.step(round{at, now}, s.layout)
	}
	s.recent = append(s.recent, round{at, now})
}

// moments returns the traffic since the oldest recent reading: for all VMs if a step has ended, else only for VMs with enough packets
// to be judged.
func (s *sampler) moments(at time.Time, stepped bool, now *readings) map[string]detect.Moment {
	earlier := s.recent[0]
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string]detect.Moment{}
	for id, spots := range s.layout.of {
		if !stepped && packetsOf(spots, now, earlier.of) < s.least {
			continue
		}
		h := s.known[id]
		if h == nil {
			continue // new here, or not counted
		}
		m, seen := s.moment(round{at, now}, spots, h)
		if !seen {
			continue
		}
		for remote, past := range h.parts {
			if len(past.Items) == 0 {
				break // the last second has traffic from before the split
			}
			part, _ := s.moment(round{at, now}, s.layout.parts[id][remote], past)
			m.Parts = append(m.Parts, detect.Part{Remote: remote, Moment: part})
		}
		out[id] = m
	}
	return out
}

// moment returns the traffic at some spots, whose history is h. The caller holds mu.
func (s *sampler) moment(now round, spots []string, h *history) (m detect.Moment, seen bool) {
	earlier := s.recent[0]
	passed, main, seen := between(spots, now.of, earlier.of)
	// On a busy machine a reading may be late, so the traffic is scaled down to one step. It is never scaled up after an early reading.
	late := max(1, now.at.Sub(earlier.at).Seconds()/step.Seconds())
	begun, _, _ := between(spots, now.of, s.before) // since the last step
	public := count.Counts{In: shrink(detect.Public(passed.In), late), Out: shrink(detect.Public(passed.Out), late)}
	return detect.Moment{
		Whole: passed.Whole, At: s.layout.spots[main], Second: public, SMTP: h.smtp + begun.Out.SMTPNew,
		Mail: h.mail + begun.Out.MailNew, Logins: h.logins + begun.Out.LoginNew, Unanswered: h.unanswered + begun.Out.Unanswered,
		Tried: h.tried.Plus(&begun.Out),
	}, seen
}

// packetsOf returns how many packets a VM has had between two readings of its spots.
func packetsOf(spots []string, now, before *readings) (n uint64) {
	for _, key := range spots {
		if latest, earlier := now.of(key), before.of(key); latest != nil && earlier != nil && latest.index == earlier.index {
			n += latest.In.Packets - earlier.In.Packets + latest.Out.Packets - earlier.Out.Packets
		}
	}
	return n
}

// between returns the traffic of a VM between two readings of its spots, and the key of the spot with the most packets. A new spot has
// no earlier reading and is left out.
func between(spots []string, now, before *readings) (passed detect.Sample, main string, seen bool) {
	passed.Whole = true
	var highest uint64
	for _, key := range spots {
		latest, earlier := now.of(key), before.of(key)
		if latest == nil || earlier == nil || latest.blind != "" {
			continue
		}
		c, _ := latest.since(earlier)
		seen, passed.Whole = true, passed.Whole && latest.whole
		if n := c.In.Packets + c.Out.Packets; n >= highest {
			highest, main = n, key
		}
		passed.In, passed.Out = detect.Plus(passed.In, c.In), detect.Plus(passed.Out, c.Out)
	}
	return passed, main, seen
}

// take computes the traffic of a step from the readings at its end.
func (s *sampler) take(end time.Time, now *readings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end.Equal(s.end) {
		return
	}
	before := s.before
	s.end, s.before, s.blind = end, now, maps.Clone(s.layout.blind)
	s.minute.enter(end)
	for id, spots := range s.layout.of {
		for _, key := range spots {
			if latest := now.of(key); latest != nil && latest.blind != "" {
				s.blind[id] = latest.blind
			}
		}
		passed, _, seen := between(spots, now, before)
		if !seen {
			continue
		}
		s.minute.add(id, &passed)
		s.total.In, s.total.Out = detect.Plus(s.total.In, passed.In), detect.Plus(s.total.Out, passed.Out)
		h := s.known[id]
		if h == nil {
			h = &history{Ring: series.Ring[detect.Sample]{Step: step, Size: curveSteps}}
			s.known[id] = h
		}
		h.record(end, &passed)
		h.addParts(end, s.layout.parts[id], now, before)
	}
	for id, h := range s.known {
		if _, here := s.layout.of[id]; !here {
			s.left[id] = h
			delete(s.known, id)
		}
	}
	maps.DeleteFunc(s.left, func(_ string, h *history) bool { return end.Sub(h.End).Abs() > curveSteps*step })
}

// Top answers a topQuery.
func (s *sampler) Top(_ context.Context, q topQuery) *topAnswer {
	var nics []Uplink
	if q.VM == "" {
		// Now locks uplinks.mu, so it must not be called while s.mu is locked: uplinks.Problem locks uplinks.mu first and then s.mu, and each
		// would wait for the other.
		nics = s.uplinks.Now()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	out := &topAnswer{End: s.end, All: len(s.known), Blind: s.blind, Partly: map[string]bool{}, Uplinks: nics}
	for id := range s.blind {
		if s.known[id] != nil {
			out.Partly[id] = true
		}
	}
	for id, h := range s.known {
		if h.End.Equal(s.end) && (q.VM == "" || q.VM == id) { // else it was not counted in the last step
			out.Guests = append(out.Guests, guestOf(id, h))
		}
	}
	out.Guests = busiest(out.Guests, q.Order, q.Most)
	for i := range out.Guests {
		curve := &out.Guests[i].Curve
		for _, p := range s.known[out.Guests[i].VM].Items {
			curve.In, curve.Out = append(curve.In, float32(perSecond(p.In.Bytes))), append(curve.Out, float32(perSecond(p.Out.Bytes)))
		}
	}
	return out
}

// busiest returns the VM with the most bytes to it, or from it, in the last step.
func (s *sampler) busiest(in bool) (vm string, highest Rates) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, h := range s.known {
		if !h.End.Equal(s.end) {
			continue
		}
		guest := guestOf(id, h)
		rates := guest.Out
		if in {
			rates = guest.In
		}
		if rates.Bytes > highest.Bytes {
			vm, highest = id, rates
		}
	}
	return vm, highest
}

func guestOf(id string, h *history) Guest {
	last := h.Items[len(h.Items)-1]
	g := Guest{VM: id, In: ratesOf(last.In), Out: ratesOf(last.Out)}
	if last.Whole {
		mail := h.mail
		g.Mail = &mail
	}
	return g
}

func ratesOf(d count.Direction) Rates {
	return Rates{Bytes: perSecond(d.Bytes), Packets: perSecond(d.Packets), Connections: perSecond(d.TCPNew)}
}

func perSecond(n uint64) float64 { return float64(n) / step.Seconds() }
