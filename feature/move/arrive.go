package move

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
)

// The name of a task is one of these prefixes, followed by the id of a VM or link.
const (
	taskArrive, taskTakeOver, taskSpares, taskMeasure, taskCorrect, taskRemove = "arrive ", "take over ", "spares ",
		"measure ", "correct ", "remove "
	taskRecord, taskReplug, taskAmend = "record ", "replug ", "amend "
	taskSecond, taskDNS               = "second ", "DNS " // these are in mover.extras

	// minHearTime is the least time that a node gets to send its test frames, before another node is asked instead.
	minHearTime = 1500 * time.Millisecond
)

// Arriving implements feature.Tunnels.Arriving: it returns nil once the guest can reach its home segments from this node.
func (m *mover) Arriving(ctx context.Context, g feature.Guest) error {
	if vm, known := m.node.View().VM(g.ID); g.From == "" && known && state.Runs(vm) && vm.Node != m.node.ID {
		g.From = vm.Node // this node's state was behind when it first saw the guest
	}
	err := m.arrive(ctx, g)
	// Not every platform stops a migration after an error. If it goes on, receive tries again, so that the tunnel still comes first.
	if _, known := m.outcome(g.ID); err == nil && g.From == "" || err != nil && !known {
		m.setOutcome(g.ID, outcome{at: time.Now(), waits: true})
	}
	if err == nil {
		m.copyFirst(ctx, g)
	}
	if errors.Is(err, errUnsure) {
		return nil // receive tries again
	}
	return err
}

// outcome is what arrive has decided about the NICs of a guest.
type outcome struct {
	at       time.Time
	waits    bool      // nothing is decided until the guest's ports are in their bridges, and its old node is known
	nics     []fsm.MAC // those with a home segment
	unlinked bool      // a NIC that had a link or a kept home has no link here
	ended    []fsm.MAC // NICs whose home ends
	offers   []state.Offer
	recorded bool // the outcome is in the replicated state
	// heard has the bridges whose uplinks have received each NIC's frames, if the guest's old node does not answer.
	heard map[fsm.MAC][]string
}

var (
	// errUnsure means that a guest is probably in its home segment, but that can't be confirmed now.
	errUnsure = errors.New("it is not known now whether the VM needs a tunnel")
	// errSilentNeighbour means that the VM has had no tunnel, and comes from a node of this subnet that may be dead.
	errSilentNeighbour = fmt.Errorf("%w: its old node is in this subnet, but does not answer", errUnsure)
	// errNoPort means that the VM's VLAN arrives here, and its hypervisor may yet make a bridge for it.
	errNoPort = fmt.Errorf("%w: it has no port in a bridge yet", errUnsure)
)

// arrive returns nil once a guest can reach its home segments from this node, or it is decided that it gets no link to them.
func (m *mover) arrive(ctx context.Context, g feature.Guest) error {
	defer m.alone(g.ID)()
	var o outcome
	homes, unknown := m.homes(ctx, g, &o)
	o.at = time.Now()
	for i := range homes {
		o.nics = append(o.nics, homes[i].MACs...)
		err := m.join(ctx, &homes[i], g, &o)
		if errors.Is(err, errNoPort) {
			m.setOutcome(g.ID, outcome{at: o.at, waits: true})
		}
		if err != nil {
			return fmt.Errorf("the VM has no tunnel to its home segment, %s of %s: %w", homes[i].Home.Bridge, homes[i].Home.Node, err)
		}
	}
	if unknown != nil {
		return fmt.Errorf("it is not known whether the VM needs a tunnel to its home segment: %w", unknown)
	}
	m.setOutcome(g.ID, o)
	return nil
}

// join connects a guest with one of its home segments, unless this node is in that segment or there is an objection.
func (m *mover) join(ctx context.Context, l *state.StoredLink, g feature.Guest, o *outcome) error {
	if l.LeadsHome(m.node.ID) {
		o.noLink(l, nil)
		return nil
	}
	if l.Away.Node == m.node.ID {
		return m.connect(ctx, l)
	}
	existing, err := m.lookAtVLANs()
	if err != nil {
		return err
	}
	port := existing.PortOfNICs(g.NICs, l.MACs)
	place := existing.PlaceOf(port)
	if (g.From == "" || l.Kept) && existing.Has(topology.BridgeOf(l.Plugged)) && existing.Replugged(&l.Link, port) != "" {
		l.Kept = true // an admin has given the VM another bridge or VLAN while it was stopped
		o.noLink(l, nil)
		return nil
	}
	if state.NumberOf(existing.Master(port)) == 0 {
		l.Plugged = ""
	}
	here, err := m.inSegmentOf(ctx, l, place)
	var against *state.Objection
	switch {
	case err != nil:
		return err
	case here:
		o.noLink(l, nil)
		return nil
	case l.Impossible != "" && state.Network(m.node.View(), g.ID, fsm.NIC{MAC: l.MACs[0]}) == fsm.NetworkRouted:
		return errors.New(l.Impossible)
	case l.Impossible != "":
		against = &state.Objection{Why: l.Impossible, Doubt: !m.isNear(m.node.View(), l.Home.Node)}
	default:
		if against, err = m.weigh(ctx, l, place); err != nil {
			return err
		}
	}
	if against != nil {
		m.node.Log.Info("a VM gets no tunnel to its old segment", "vm", g.ID, "why", against.Why)
		o.noLink(l, against)
		return nil
	}
	return m.connect(ctx, l)
}

// noLink records that the NICs of a link get none here. against is nil if they need none.
func (o *outcome) noLink(l *state.StoredLink, against *state.Objection) {
	o.unlinked = o.unlinked || !l.First || l.Former != nil
	if l.Kept {
		o.ended = append(o.ended, l.MACs...)
	}
	if against == nil {
		return
	}
	made := state.Offer{Objection: *against, MACs: l.MACs}
	if l.Impossible == "" {
		made.Home, made.Place = l.Home.Node, l.Home.Bridge
	}
	o.offers = append(o.offers, made)
}

// inSegmentOf reports whether a place of this node is in the segment of a link; if place is "", any place counts. If the home node does not
// answer, the first spare that is proven takes its place in the link.
func (m *mover) inSegmentOf(ctx context.Context, l *state.StoredLink, place string) (here bool, err error) {
	tagged := false
	on := func(existing topology.Interfaces, at ether.Ingress) bool {
		entered := existing.Entered(at)
		tagged = tagged || entered == "" && at.Tagged
		// A guest that its home node routes need not be in a bridge, nor does one that can have no link.
		fits := existing.HasPlace(entered) || entered != "" && state.NumberOf(entered) == 0 && (l.Gateway != nil || l.Impossible != "")
		return fits && (place == "" || topology.BridgeOf(entered) == topology.BridgeOf(place))
	}
	if l.Former != nil {
		if l.Former.Node == m.node.ID {
			return true, nil
		}
		limited, cancel := context.WithTimeout(ctx, shareOf(ctx, 8, m.node.Distance.Call(2*protocol.HearTime)))
		here, _ = m.hears(limited, 1, *l.Former, on) // that node may be gone by now
		cancel()
		if here {
			return true, nil
		}
	}
	here, err = m.hearsSegment(ctx, l, on)
	if err == nil && !here && tagged && place == "" && !topology.New(m.node.Links.All()).Has(topology.BridgeOf(l.Home.Bridge)) {
		return false, errNoPort
	}
	return here, err
}

// hearsSegment asks the home node of a link for test frames, and then its spares. Each gets only a share of the time, so that a dead node
// leaves time to ask the next. If no spare can replace the home node, that node gets all the remaining time: it may only be busy.
func (m *mover) hearsSegment(ctx context.Context, l *state.StoredLink, on frameFilter) (bool, error) {
	if len(l.Spares) == 0 {
		return m.hears(ctx, rounds, l.Home, on)
	}
	try := func(home state.Home) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, shareOf(ctx, maxSpares+1, m.node.Distance.Call(minHearTime)))
		defer cancel()
		if home != l.Home {
			if err := m.prove(ctx, l, home, false); err != nil {
				return false, err
			}
		}
		return m.hears(ctx, rounds, home, on)
	}
	var spareErr error
	for _, home := range append([]state.Home{l.Home}, l.Spares...) {
		here, err := try(home)
		if err == nil {
			l.SetHome(home)
			return here, nil
		}
		spareErr = err
	}
	here, err := m.hears(ctx, rounds, l.Home, on)
	if err != nil {
		return false, fmt.Errorf("%w, and no spare can take over: %w", err, spareErr)
	}
	return here, nil
}

// shareOf divides the time until the deadline of ctx into parts, and returns one of them, but not less than minimum. The steps of an
// arrival take their limits from it, so that a longer hook_timeout helps on busy nodes.
func shareOf(ctx context.Context, parts int, minimum time.Duration) time.Duration {
	if deadline, limited := ctx.Deadline(); limited {
		return max(minimum, time.Until(deadline)/time.Duration(parts))
	}
	return minimum
}

// isNear reports whether this node reaches another one without a router. Then both are probably in the same segments.
func (m *mover) isNear(view *fsm.View, node string) bool {
	n, known := view.Node(node)
	return known && slices.ContainsFunc(n.Addresses, m.kernel.Near)
}
