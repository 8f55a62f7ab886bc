package metering

import (
	"context"
	"maps"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/fsm"
)

// withConfirmedClock returns a node whose Now is the confirmed time as soon as there is one. Before that, the meter writes nothing.
func withConfirmedClock(n feature.Node) feature.Node {
	unconfirmed, clock := n.Now, feature.Find[feature.Clock](n.Extras)
	n.Now = func() time.Time {
		if now, confirmed := clock.ConfirmedNow(); confirmed {
			return now
		}
		return unconfirmed()
	}
	return n
}

func (m *Meter) clockConfirmed() bool {
	_, confirmed := feature.Find[feature.Clock](m.node.Extras).ConfirmedNow()
	return confirmed
}

// backlog remembers what happened to the kernel's counters before the clock was confirmed. The tables can't wait for the clock, because
// they also enforce limits. Both maps are by element.
type backlog struct {
	ended   map[string]map[ledger.Class]uint64 // the last counters of the readings that must end; nil if they were lost
	created map[string]createdCounters
}

// createdCounters have counted from zero for one VM and owner.
type createdCounters struct {
	vm, owner string
	at        time.Time // only its monotonic reading is used
}

// noteBacklog takes the place of endReadings until the clock is confirmed. It does not change the ledger.
func (m *Meter) noteBacklog(ctx context.Context, p *plan, nics map[string]countedNIC) error {
	if m.backlog == nil {
		m.backlog = &backlog{ended: map[string]map[ledger.Class]uint64{}, created: map[string]createdCounters{}}
	}
	counters, err := m.allCounters(ctx, nics)
	if err != nil {
		return err
	}
	for element, r := range m.ledger.Open.Readings {
		goesOn := complete(counters[element]) && keepsCounters(r, nics[element])
		if !goesOn && !m.backlog.hasEnded(element) {
			m.backlog.ended[element] = counters[element]
		}
	}
	for element, c := range nics {
		if counters[element] == nil && p.View != nil {
			m.backlog.created[element] = createdCounters{vm: c.vm, owner: ownerOf(p.View, c.vm), at: time.Now()}
		}
	}
	return nil
}

func ownerOf(view *fsm.View, id string) string {
	if vm, known := view.VM(id); known {
		return vm.ConfirmedOwner()
	}
	return ""
}

func (b *backlog) hasEnded(element string) bool {
	if b == nil {
		return false
	}
	_, ended := b.ended[element]
	return ended
}

// lastCounters returns the kernel's counters, with the last values of the ended readings in place of the present ones.
func (b *backlog) lastCounters(present map[string]map[ledger.Class]uint64) map[string]map[ledger.Class]uint64 {
	counters := maps.Clone(present)
	if b != nil {
		maps.Copy(counters, b.ended)
	}
	return counters
}

// countedFor returns the age of a NIC's counters, if they were created for its present VM and owner before the clock was confirmed.
func (b *backlog) countedFor(view *fsm.View, c countedNIC) (time.Duration, bool) {
	if b == nil {
		return 0, false
	}
	created := b.created[c.Element]
	return time.Since(created.at), created.vm == c.vm && created.owner == ownerOf(view, c.vm)
}
