// Package protocol has the questions that nodes ask each other about links, and their answers. Nodes of different versions exchange them
// as JSON.
package protocol

import (
	"errors"
	"net/netip"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/bridgeport"
)

// Nodes ask each other these questions. Together they tell whether two bridges are in the same segment, and whether a link works.
const (
	AskHome fsm.Question[HomeQuestion, HomeAnswer] = "link_home"
	AskSend fsm.Question[SendQuestion, SendAnswer] = "link_send"
	AskHear fsm.Question[HearQuestion, HearAnswer] = "link_hear"
)

// ErrUnknownQuestion means that a node was reached, but gave no answer to the question. Its text follows the node's name.
var ErrUnknownQuestion = errors.New("can't make tunnels: they are switched off there")

// HomeQuestion goes to the node from which a VM migrates. It asks for the segments to which the VM's interfaces belong.
type HomeQuestion struct {
	VM string `json:"vm"`
	// NICs are the interfaces in question, by their MAC addresses, with the name of the bridge on the asking node, if there is one. If the old
	// node does not know the VM's bridge any more, it takes its own bridge of that name.
	NICs map[fsm.MAC]string `json:"nics"`
	// Routed are other interfaces in question: those that the VM's node routes.
	Routed []fsm.MAC `json:"routed,omitempty"`
	// Exact is true if an admin has named the places in NICs. Then they count even if the node knows others.
	Exact bool `json:"exact,omitempty"`
}

// HomeAnswer is the answer to AskHome.
type HomeAnswer struct {
	Segments []Segment  `json:"segments"`
	Address  netip.Addr `json:"address"` // for links
	Port     uint16     `json:"port"`
	Off      bool       `json:"off"` // the node makes no links
	Why      string     `json:"why"` // why the node can't name the segment of each interface; "" if it can

	Encryption Encryption `json:"encryption"`
}

// Encryption says whether a node can encrypt links.
type Encryption struct {
	Why             string `json:"why,omitempty"` // why it can't
	AllowsClearText bool   `json:"allows_clear_text,omitempty"`
	// Problem is set if the node's VMs may need a link that can't be encrypted, and no admin has allowed clear text.
	Problem string `json:"problem,omitempty"`
}

// LinkTo returns a link without an away node to a segment of the node that has answered.
func (a *HomeAnswer) LinkTo(view *fsm.View, vm, node string, s *Segment) state.Link {
	return state.Link{
		VM: vm, MACs: s.MACs, Home: state.Home{End: state.End{Node: node, Address: a.Address}, Bridge: s.Bridge}, Port: a.Port, MTU: s.MTU,
		Gateway: s.Gateway, Addresses: state.AddressesOf(view, vm, s.MACs), Settings: s.Settings, Wanted: s.Choice == state.Always,
	}
}

// Segment is a place with the interfaces of a VM that belong to it. For an interface that the node routes, Bridge is the node's uplink.
type Segment struct {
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

// SendQuestion asks a node to broadcast a frame from a bridge.
type SendQuestion struct {
	Bridge string      `json:"bridge"`
	Token  ether.Token `json:"token"`
}

// SendAnswer is the answer to AskSend.
type SendAnswer struct {
	Why string `json:"why"` // why it was not sent
}

// HearQuestion asks a node to listen for a frame, for HearTime at most: in its own segments, or at its end of a link.
type HearQuestion struct {
	Token ether.Token `json:"token"`
	Link  uint32      `json:"link,omitempty"`
}

// HearAnswer is the answer to AskHear.
type HearAnswer struct {
	Bridge  string     `json:"bridge"` // the place that the frame has entered; "" if it has entered none
	Address netip.Addr `json:"address"`
	Wiring  string     `json:"wiring,omitempty"` // of that place
}

// HearTime is how long a node listens for a frame. In a segment it arrives within a millisecond, unless a machine is busy.
const HearTime = 100 * time.Millisecond

// ArriveTime limits one attempt to connect a guest on a LAN.
const ArriveTime = 5 * time.Second
