package nics

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// burstSize is the number of packets in a burst; far more than a limit lets through at once.
const burstSize = 12

// burst is a number of equal packets.
type burst struct {
	packet
	guest   *Guest
	id      uint64
	stopped bool // the restriction must stop it
	arrived int
}

func burstsOf(g *Guest, packets []packet, stopped bool) (bursts []*burst) {
	for _, p := range inBothFamilies(packets) {
		bursts = append(bursts, &burst{packet: p, guest: g, id: rand.Uint64(), stopped: stopped})
	}
	return bursts
}

// Restricted returns an error unless each victim loses the packets that its restriction must stop, and no other packet is lost.
func (pairs Pairs) Restricted() error {
	return pairs.measure(func(p Pair) []*burst { return burstsOf(p.Victim, p.stopped, true) })
}

// Free returns an error if any packet is lost.
func (pairs Pairs) Free() error {
	return pairs.measure(func(p Pair) []*burst { return burstsOf(p.Victim, p.stopped, false) })
}

// Unharmed returns an error if a packet is lost that no restriction applies to.
func (pairs Pairs) Unharmed() error { return pairs.measure(func(Pair) []*burst { return nil }) }

// RestrictedBehind is Restricted for packets with VLAN tags.
func (pairs Pairs) RestrictedBehind(tags string) error {
	return pairs.measure(func(p Pair) []*burst {
		tagged := slices.Clone(p.stopped)
		for i := range tagged {
			tagged[i].tags = tags
		}
		return burstsOf(p.Victim, tagged, true)
	})
}

// measure sends bursts of each victim, between packets that must always arrive. It reports the first wrong count of each pair.
func (pairs Pairs) measure(ofVictim func(Pair) []*burst) (err error) {
	for _, p := range pairs {
		greeting := burstsOf(p.Bystander, []packet{{port: 9}}, false) // or switches would flood the packets for it to all guests
		bursts := slices.Concat(greeting, burstsOf(p.Victim, p.spared, false), ofVictim(p), burstsOf(p.Bystander, p.stopped, false))
		began := time.Now()
		if err := p.send(bursts); err != nil {
			return fmt.Errorf("%s: %w", p.Victim.ID, err)
		}
		allowed := 0
		if p.limited { // a gate has three token buckets for one sender, and all are full again after its rules were rewritten
			allowed = 3 * Rate * (2 + int(time.Since(began).Seconds()))
		}
		for _, b := range bursts {
			if b.stopped && b.arrived > allowed || !b.stopped && b.arrived < burstSize {
				err = errors.Join(err, fmt.Errorf("%s on %s: %d of %d arrived (to be stopped: %t): %#v",
					b.guest.ID, b.guest.Tap, b.arrived, burstSize, b.stopped, b.packet))
				break
			}
		}
	}
	return err
}

// send returns when each packet of the bursts has arrived or was dropped.
func (p Pair) send(bursts []*burst) error {
	drain := func(counted []*burst) {
		for _, g := range []*Guest{p.Bystander, p.Victim, p.Victim.remote} {
			g.drain(counted)
		}
	}
	drain(nil)
	for _, b := range bursts {
		from, _ := b.ends(b.guest)
		frame := b.frame(b.guest, b.id)
		for range burstSize {
			if err := from.write(frame); err != nil {
				return err
			}
		}
		drain(bursts)
		if p.Network != fsm.NetworkOpenVSwitch || b.arrived == burstSize {
			continue // the kernel passes a frame from tap to tap within the call of write
		}
		// The first frames of a flow queue for ovs-vswitchd. A frame from an unknown MAC address always queues behind them.
		last := &burst{packet: packet{port: 9, toVM: true}, guest: p.Bystander, id: rand.Uint64()}
		passed := wait.Poll{Pause: 5 * time.Millisecond}.Reached(func() bool {
			drain(append(slices.Clip(bursts), last))
			if last.arrived > 0 {
				return true
			}
			frame := last.frame(last.guest, last.id)
			binary.BigEndian.PutUint32(frame[8:12], rand.Uint32())
			_ = p.Bystander.remote.write(frame) // it is repeated, because a switch loses frames while it starts
			return false
		})
		if !passed {
			return errors.New("the switch passes nothing to the bystander")
		}
	}
	return nil
}

// Flood sends TCP requests to the victims of the kind Attackers, and their answers, which prove that the source is not forged. Nothing may
// be measured until stop has returned.
func (pairs Pairs) Flood() (stop func()) {
	var bursts []*burst
	for _, p := range pairs.Where(func(p Pair) bool { return p.Name == Attackers }) {
		bursts = append(bursts, burstsOf(p.Victim, slices.Concat(p.spared, slices.Repeat(p.stopped, burstSize)), false)...)
	}
	end := make(chan struct{})
	go func() {
		for {
			for _, b := range bursts {
				from, _ := b.ends(b.guest)
				_ = from.write(b.frame(b.guest, b.id)) // the caller notices if the flood has no effect
			}
			select {
			case <-end:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	return func() { end <- struct{}{} }
}
