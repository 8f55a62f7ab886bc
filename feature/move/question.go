package move

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// home answers protocol.AskHome.
func (m *mover) home(ctx context.Context, q protocol.HomeQuestion) *protocol.HomeAnswer {
	address, err := m.address(ctx)
	if err != nil {
		return &protocol.HomeAnswer{Why: err.Error()}
	}
	a := &protocol.HomeAnswer{Address: address, Port: m.cfg.Port}
	a.Encryption = protocol.Encryption{Why: m.whyNoKey(), AllowsClearText: m.cfg.AllowClearText, Problem: m.cannotEncrypt(time.Now())}
	existing, err := m.look()
	if err != nil {
		return &protocol.HomeAnswer{Why: err.Error()}
	}
	guests := maps.Collect(m.node.Guests())
	m.remember(existing, guests)
	m.classifyNICs(&q, existing, guests[q.VM])
	for mac, named := range q.NICs {
		port := m.portOf(q.VM, mac)
		if port.place == "" || q.Exact && named != "" {
			port.place = named
		}
		bridge := topology.BridgeOf(port.place)
		if existing.Named[bridge].Kind != "bridge" || state.NumberOf(bridge) != 0 || q.Exact && !existing.HasPlace(port.place) {
			a.Why = fmt.Sprintf("%s does not know in which bridge interface %v of the VM was", m.node.ID, mac)
			continue
		}
		i := slices.IndexFunc(a.Segments, func(s protocol.Segment) bool {
			return s.Bridge == port.place && s.Settings == port.settings && s.Managed == port.managed
		})
		if i < 0 {
			s := protocol.Segment{Bridge: port.place, Settings: port.settings, Choice: m.cfg.choice(port.place), Managed: port.managed}
			if s.Managed && s.Choice == state.Automatic {
				s.Choice = state.Never // for nodes whose version does not know Managed
			}
			if s.MTU, err = m.kernel.MTU(bridge); err != nil {
				return &protocol.HomeAnswer{Why: err.Error()}
			}
			if !existing.HasPlace(port.place) {
				s.Why = bridge + " filters VLANs, and the VM's port has no VLAN for untagged frames"
			}
			i, a.Segments = len(a.Segments), append(a.Segments, s)
		}
		a.Segments[i].MACs = append(a.Segments[i].MACs, mac)
	}
	for _, mac := range q.Routed {
		s, err := m.routed(mac, existing)
		if err != nil {
			return &protocol.HomeAnswer{Why: err.Error()}
		}
		if s != nil {
			s.Choice = m.cfg.choice(s.Bridge)
			a.Segments = append(a.Segments, *s)
		}
	}
	return a
}

// classifyNICs sorts the interfaces of a question into bridged and routed ones by what this node has seen itself. The asking node has only
// the replicated state, which may date from a moment at which a tap had neither its bridge nor its routes.
func (m *mover) classifyNICs(q *protocol.HomeQuestion, existing topology.Interfaces, nics []fsm.NIC) {
	m.mu.Lock()
	defer m.mu.Unlock()
	bridged := map[fsm.MAC]string{}
	var routed []fsm.MAC
	for _, mac := range slices.AppendSeq(slices.Clone(q.Routed), maps.Keys(q.NICs)) {
		named, askedAsBridged := q.NICs[mac]
		port := existing.PortOfNICs(nics, []fsm.MAC{mac})
		_, wasBridged := m.lastPorts[nic{q.VM, mac}]
		_, wasRouted := m.routes[mac]
		standalone := existing.Has(port) && existing.Named[port].Master == 0
		switch {
		case wasBridged, existing.PlaceOf(port) != "", q.Exact && named != "":
			bridged[mac] = named
		case wasRouted, standalone, !askedAsBridged:
			routed = append(routed, mac)
		default:
			bridged[mac] = named
		}
	}
	q.NICs, q.Routed = bridged, routed
}

// routed returns the segment of a VM's interface that this node routes. It is nil if packets to the VM need not pass this node.
func (m *mover) routed(mac fsm.MAC, existing topology.Interfaces) (*protocol.Segment, error) {
	index, daemon, err := m.kernel.Uplink()
	if err != nil || index == 0 || daemon {
		return nil, err
	}
	s := protocol.Segment{Bridge: existing.Indexed[index].Name, MACs: []fsm.MAC{mac}}
	for _, nics := range m.node.Guests() {
		for _, n := range nics {
			if n.MAC == mac && existing.Has(n.Tap) && existing.Named[n.Tap].Master == 0 {
				if s.Gateway, s.MTU, err = m.kernel.Gateway(n.Tap); err != nil {
					return nil, err
				}
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.Gateway != nil {
		m.routes[mac] = s // the VM may have left when the other node asks again
	} else if known, found := m.routes[mac]; found {
		s = known
	} else {
		s.Why = fmt.Sprintf("%s does not know any more how it routed interface %v of the VM", m.node.ID, mac)
	}
	if s.Gateway != nil && len(s.Gateway.Routes) == 0 {
		return nil, nil
	}
	return &s, nil
}

// send answers protocol.AskSend.
func (m *mover) send(_ context.Context, q protocol.SendQuestion) *protocol.SendAnswer {
	existing, err := m.lookAtVLANs()
	if !existing.Has(topology.BridgeOf(q.Bridge)) {
		return &protocol.SendAnswer{Why: fmt.Sprintf("%s has no interface %q", m.node.ID, q.Bridge)}
	}
	if err == nil {
		tunnels := slices.DeleteFunc(existing.PortsIn(q.Bridge), func(l links.Link) bool { return state.NumberOf(l.Name) == 0 })
		err = existing.SendIn(q.Bridge, append(tunnels, existing.Uplinks(q.Bridge, maps.Collect(m.node.Guests()))...), q.Token.Frame)
	}
	if err != nil {
		return &protocol.SendAnswer{Why: err.Error()}
	}
	return &protocol.SendAnswer{}
}

// hear answers protocol.AskHear.
func (m *mover) hear(ctx context.Context, q protocol.HearQuestion) *protocol.HearAnswer {
	address, err := m.address(ctx)
	if err != nil {
		m.node.Log.Warn("can't answer another node's test of a tunnel", "err", err)
		return nil // an answer would mean that no frame has arrived
	}
	a, err := m.listenFor(q)
	if err != nil {
		m.node.Log.Warn("can't listen for frames of other nodes", "err", err)
		return nil
	}
	a.Address = address
	return a
}

func (m *mover) listenFor(q protocol.HearQuestion) (*protocol.HearAnswer, error) {
	l, err := topology.New(m.node.Links.All()).Listen()
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Close() }()
	if q.Link != 0 {
		end, err := m.await(l, q.Token, endOf(q.Link))
		return &protocol.HearAnswer{Bridge: end}, err
	}
	a := &protocol.HearAnswer{}
	a.Bridge, err = m.await(l, q.Token, func(existing topology.Interfaces, at ether.Ingress) bool {
		if !ownPlaces(existing, at) {
			return false
		}
		a.Wiring = wiringOf(existing.Uplinks(existing.Entered(at), maps.Collect(m.node.Guests())))
		return true
	})
	return a, err
}

// states answers protocol.AskLinks, by the ids of the links.
func (m *mover) states(_ context.Context, vm string) *map[string]protocol.LinkState {
	out := map[string]protocol.LinkState{}
	for _, l := range inUse(m.node.ID, state.Links(m.node.View()), topology.New(m.node.Links.All())) {
		if l.VM != vm {
			continue
		}
		s := protocol.LinkState{Delay: m.delay(l.Home.Node), Why: cmp.Or(m.tasks.Failure(taskTakeOver+l.ID()), m.brokenPath(l.Home),
			m.firewallProblem())}
		s.Encrypted = l.Encrypted.Both() || m.usesOtherWireGuard(&l)
		s.Packets, s.Bytes, _ = m.kernel.Carried(l.TunnelName()) // nothing if the link is being removed
		out[l.ID()] = s
	}
	return &out
}

// portStates answers protocol.AskPorts.
func (m *mover) portStates(_ context.Context, vm string) *protocol.PortStates {
	existing := topology.New(m.node.Links.All())
	s := &protocol.PortStates{Links: map[fsm.MAC]uint32{}, Why: m.tasks.Failure(taskArrive + vm)}
	for _, n := range maps.Collect(m.node.Guests())[vm] {
		s.Links[n.MAC] = state.NumberOf(existing.Master(existing.Port(n.Tap)))
	}
	return s
}
