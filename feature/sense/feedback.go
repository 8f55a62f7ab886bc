package sense

import (
	"slices"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
)

// Blocks make honest traffic look like an attack: clients retry, handshakes break, and nobody answers. This file removes that from
// the measured values, so that no response keeps its own incident open.

const (
	synTries      = 11 // how often Linux 6.5 and later send a SYN that nobody answers
	datagramTries = 3  // the same for a resolver's query
	mailTries     = 3  // how many times its threshold a mail server may try to connect while it is blocked

	kindSYNFlood = "syn_flood"
)

// withoutRetries returns what blocks have cut off beyond the VM's usual clients and their retries.
func withoutRetries(cut amount, usual detect.Load) amount {
	clients := synTries*usual.Connections + datagramTries*usual.Datagrams
	if cut.packets <= clients {
		return amount{}
	}
	return cut.times(1 - clients/cut.packets)
}

// traffic returns what counts for an incident. Attempts at a silent server count only if a block may be the cause of its silence.
func (o *open) traffic(m *detect.Moment) *detect.Moment {
	if o.hindered {
		return m.WithAttempts()
	}
	return m
}

// goesOnAt returns the lowest value that prolongs an incident behind a block. A clean mail server retries its queue, so it has more
// attempts than it would have connections. A VM that still has half the rate of its abuse gets no such allowance.
func (o *open) goesOnAt() float64 {
	if o.record.Kind != "mail" {
		return o.record.Ceiling
	}
	return max(o.record.Ceiling, min(mailTries*o.record.Ceiling, o.record.Peak/2))
}

// onlyRetries reports whether a finding for an open incident is mail that blocks drop, and within the allowance for retries.
func (o *open) onlyRetries(view *fsm.View, f detect.Finding, m *detect.Moment) bool {
	if o.record.Kind != "mail" || f.Value >= o.goesOnAt() {
		return false
	}
	vm, known := view.VM(o.record.VM)
	return known && getsOut(onAllAddresses(view, vm), o.record.Kind, m, f.Value) < min(f.Value, f.Limit)
}

// limitedIn returns the packets to the VM that rate limits have surely discarded.
func (s *discarded) limitedIn(m *detect.Moment) amount {
	return s.limited.plus(s.limitedBoth.minus(total(&m.Second.Out)))
}

// passed returns the value of a rule for the packets that have reached the VM.
func (s *discarded) passed(r *detect.Rule, m *detect.Moment) float64 {
	arrived, lost := total(&m.Second.In).packets, s.limited.packets+s.limitedBoth.packets
	if r.ID == kindSYNFlood && arrived > 0 && lost > 0 {
		m = detect.BeforeLoss(m, arrived/(arrived+lost))
	}
	return r.Measure(m)
}

// gatedAttack returns the part of what gates have discarded that a rule would have counted.
func (s *discarded) gatedAttack(r *detect.Rule) amount {
	switch {
	case r.ID == kindSYNFlood:
		return s.gated.minus(s.sampled).plus(s.synFlood)
	case r.Whole:
		return s.gated.minus(s.clients)
	}
	return s.gated // a flood of any packets includes those that the VM would answer
}

// causedByBlocks reports whether a rule applies only because of what blocks do to the VM's honest traffic. The caller holds mu.
func (d *detector) causedByBlocks(view *fsm.View, id string, f detect.Finding, m *detect.Moment) bool {
	vm, known := view.VM(id)
	if !known {
		return false
	}
	r, usual, blocks := &d.rules[f.Rule], d.usualLoad(id), view.ApplyingTo(vm.WithoutReported())
	drops := func(b *fsm.Block) bool { return b.CutsOff() || b.SparesReplies() || b.LimitsRate() }
	if !slices.ContainsFunc(blocks, drops) {
		return false
	}
	value := f.Value
	switch r.ID {
	case kindSYNFlood:
		s := d.discarded[id]
		value = s.passed(r, m)
		if slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.CutsOff() && b.Direction == fsm.Out }) {
			value -= synTries * usual.Connections // the VM's SYN/ACKs reach no client
		}
	case "scan", "syn_flood_out":
		value -= usual.ConnectionsOut
	case "udp_flood_out":
		value -= usual.DatagramsOut
	}
	return value < min(f.Value, f.Limit)
}
