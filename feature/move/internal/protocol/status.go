package protocol

import (
	"net/netip"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/fsm"
)

// AskSurvey asks a node what it sees at one of its places. Unlike a test frame, that needs no other node of the segment.
const AskSurvey fsm.Question[SurveyQuestion, Survey] = "link_survey"

// SurveyQuestion names the place to survey, and the routers to look for.
type SurveyQuestion struct {
	Place string `json:"place"`
	// Routers are the hosts to ask by ARP. One with a MAC address is asked there first, which spares the segment a broadcast.
	Routers []ether.Neighbour `json:"routers"`
	// Search also asks the node's own gateway, and the hosts that are usually the gateways of these addresses of a VM.
	Search    bool         `json:"search,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// Survey is what a node sees at a place.
type Survey struct {
	Exists  bool              `json:"exists"`
	Wiring  string            `json:"wiring"`  // the names of the place's uplinks
	Uplink  bool              `json:"uplink"`  // one of the uplinks has a carrier
	Own     []netip.Prefix    `json:"own"`     // the node's IPv4 addresses there
	Routers []ether.Neighbour `json:"routers"` // those that answered
	Why     string            `json:"why"`     // why there is no survey
}

// AskLinks asks the node where a VM runs for the state of the VM's links. The question is the VM's id.
const AskLinks fsm.Question[string, map[string]LinkState] = "links"

// LinkState is what only the away node knows of a link.
type LinkState struct {
	Delay   time.Duration `json:"delay"` // 0 if not known
	Packets uint64        `json:"packets"`
	Bytes   uint64        `json:"bytes"`
	Why     string        `json:"why,omitempty"`
	// Encrypted is true if both directions are, by Palisade's WireGuard or by the hoster's.
	Encrypted bool `json:"encrypted,omitempty"`
}

// AskPorts asks the node of a VM through which links its NICs are connected. The question is the VM's id.
const AskPorts fsm.Question[string, PortStates] = "link_ports"

// PortStates is the answer to AskPorts.
type PortStates struct {
	Links map[fsm.MAC]uint32 `json:"links"` // by NIC: the link in whose bridge it is
	Why   string             `json:"why"`   // why the last attempt to connect the VM has failed
}

// AskTracked asks for the conntrack entries of a VM's connections. It is sent to a node where the VM runs or ran.
const AskTracked fsm.Question[string, Tracked] = "link_connections"

// Tracked is the answer to AskTracked: entries as feature.Connections returns them.
type Tracked struct {
	Entries [][]byte `json:"entries"`
}

// AskCapacity asks a node for its capacity.
const AskCapacity fsm.Question[struct{}, Capacity] = "move_capacity"

// Capacity says what a node can offer to another VM.
type Capacity struct {
	Memory uint64 `json:"memory"` // free memory, in bytes
	Uplink int    `json:"uplink"` // load of the uplink, in percent; 0 if its speed is unknown
	Second int    `json:"second"` // number of unused addresses in the pool of second addresses
}
