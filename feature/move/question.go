package move

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/move/internal/bridgeport"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/links"
)

// Nodes ask each other these questions. Together they tell whether two bridges are in the same segment, and whether a link works.
const (
	askHome fsm.Question[homeQuestion, homeAnswer] = "link_home"
	askSend fsm.Question[sendQuestion, sendAnswer] = "link_send"
	askHear fsm.Question[hearQuestion, hearAnswer] = "link_hear"
)

// homeQuestion goes to the node from which a VM migrates. It asks for the segments to which the VM's interfaces belong.
type homeQuestion struct {
	VM string `json:"vm"`
	// NICs are the interfaces in question, by their MAC addresses, with the name of the bridge on the asking node, if there is one. If the old
	// node does not know the VM's bridge any more, it takes its own bridge of that name.
	NICs map[fsm.MAC]string `json:"nics"`
	// Routed are other interfaces in question: those that the VM's node routes.
	Routed []fsm.MAC `json:"routed,omitempty"`
	// Exact is true if an admin has named the places in NICs. Then they count even if the node knows others.
	Exact bool `json:"exact,omitempty"`
}

type homeAnswer struct {
	Segments []segment  `json:"segments"`
	Address  netip.Addr `json:"address"` // for links
	Port     uint16     `json:"port"`
	Off      bool       `json:"off"` // the node makes no links
	Why      string     `json:"why"` // why the node can't name the segment of each interface; "" if it can
}

// segment is a place with the interfaces of a VM that belong to it. For an interface that the node routes, Bridge is the node's uplink.
type segment struct {
	Bridge string    `json:"bridge"`
	MACs   []fsm.MAC `json:"macs"`
	MTU    int       `json:"mtu"`
	Why    string    `json:"why,omitempty"` // why there can be no link to it
	// Gateway is set for an interface that the node routes.
	Gateway *state.Gateway `json:"gateway,omitempty"`
	// Settings are those of the interfaces' ports. Interfaces with different ones are in different segments.
	Settings bridgeport.Settings `json:"settings,omitzero"`
	Choice   state.Choice        `json:"choice,omitempty"`
	// Managed is true if a platform manages the network of the interfaces.
	Managed bool `json:"managed,omitempty"`
}

// sendQuestion asks a node to broadcast a frame from a bridge.
type sendQuestion struct {
	Bridge string      `json:"bridge"`
	Token  ether.Token `json:"token"`
}

type sendAnswer struct {
	Why string `json:"why"` // why it was not sent
}

// hearQuestion asks a node to listen for a frame, for hearTime at most: in its own segments, or at its end of a link.
type hearQuestion struct {
	Token ether.Token `json:"token"`
	Link  uint32      `json:"link,omitempty"`
}

type hearAnswer struct {
	Bridge  string     `json:"bridge"` // the place that the frame has entered; "" if it has entered none
	Address netip.Addr `json:"address"`
	Wiring  string     `json:"wiring,omitempty"` // of that place
}

// hearTime is how long a node listens for a frame. In a segment it arrives within a millisecond, unless a machine is busy.
const hearTime = 100 * time.Millisecond

// home answers askHome.
func (m *mover) home(ctx context.Context, q homeQuestion) *homeAnswer {
	address, err := m.address(ctx)
	if err != nil {
		return &homeAnswer{Why: err.Error()}
	}
	a := &homeAnswer{Address: address, Port: m.cfg.Port}
	existing, err := m.look()
	if err != nil {
		return &homeAnswer{Why: err.Error()}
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
		i := slices.IndexFunc(a.Segments, func(s segment) bool {
			return s.Bridge == port.place && s.Settings == port.settings && s.Managed == port.managed
		})
		if i < 0 {
			s := segment{Bridge: port.place, Settings: port.settings, Choice: m.cfg.choice(port.place), Managed: port.managed}
			if s.Managed && s.Choice == state.Automatic {
				s.Choice = state.Never // for nodes whose version does not know Managed
			}
			if s.MTU, err = m.kernel.MTU(bridge); err != nil {
				return &homeAnswer{Why: err.Error()}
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
			return &homeAnswer{Why: err.Error()}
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
func (m *mover) classifyNICs(q *homeQuestion, existing topology.Interfaces, nics []fsm.NIC) {
	m.mu.Lock()
	defer m.mu.Unlock()
	bridged := map[fsm.MAC]string{}
	var routed []fsm.MAC
	for _, mac := range slices.AppendSeq(slices.Clone(q.Routed), maps.Keys(q.NICs)) {
		named, askedAsBridged := q.NICs[mac]
		port := existing.PortOfCards(nics, []fsm.MAC{mac})
		_, wasBridged := m.lastPorts[card{q.VM, mac}]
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
func (m *mover) routed(mac fsm.MAC, existing topology.Interfaces) (*segment, error) {
	index, daemon, err := m.kernel.Uplink()
	if err != nil || index == 0 || daemon {
		return nil, err
	}
	s := segment{Bridge: existing.Indexed[index].Name, MACs: []fsm.MAC{mac}}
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

// send answers askSend.
func (m *mover) send(_ context.Context, q sendQuestion) *sendAnswer {
	existing, err := m.lookAtVLANs()
	if !existing.Has(topology.BridgeOf(q.Bridge)) {
		return &sendAnswer{Why: fmt.Sprintf("%s has no interface %q", m.node.ID, q.Bridge)}
	}
	if err == nil {
		tunnels := slices.DeleteFunc(existing.PortsIn(q.Bridge), func(l links.Link) bool { return state.NumberOf(l.Name) == 0 })
		err = existing.SendIn(q.Bridge, append(tunnels, existing.Uplinks(q.Bridge, maps.Collect(m.node.Guests()))...), q.Token.Frame)
	}
	if err != nil {
		return &sendAnswer{Why: err.Error()}
	}
	return &sendAnswer{}
}

// hear answers askHear.
func (m *mover) hear(ctx context.Context, q hearQuestion) *hearAnswer {
	address, err := m.address(ctx)
	if err != nil {
		m.node.Log.Warn("can't answer another node's test of a link", "err", err)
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

func (m *mover) listenFor(q hearQuestion) (*hearAnswer, error) {
	l, err := topology.New(m.node.Links.All()).Listen()
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Close() }()
	if q.Link != 0 {
		end, err := m.await(l, q.Token, endOf(q.Link))
		return &hearAnswer{Bridge: end}, err
	}
	a := &hearAnswer{}
	a.Bridge, err = m.await(l, q.Token, func(existing topology.Interfaces, at ether.Ingress) bool {
		if !ownPlaces(existing, at) {
			return false
		}
		a.Wiring = wiringOf(existing.Uplinks(existing.Entered(at), maps.Collect(m.node.Guests())))
		return true
	})
	return a, err
}
