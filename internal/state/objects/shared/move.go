package shared

import "github.com/palisade/palisade/internal/state/objects"

// Link connects a VM with its home segment while it runs on a node outside of that.
type Link struct {
	VM       string  `json:"vm"`
	Home     LinkEnd `json:"home"`
	Away     LinkEnd `json:"away"`
	Replaces string  `json:"replaces,omitempty"` // the node from which the home node has taken over
	// Gateway is set if the home node routes the VM's packets.
	Gateway *struct{} `json:"gateway,omitempty"`
	// Second is another address of the VM, in the network of the away node.
	Second struct {
		Address string `json:"address"`
	} `json:"second,omitzero"`
}

// LinkEnd is a node of a link.
type LinkEnd struct {
	Node string `json:"node"`
}

// LinkName is the name of Links.
const LinkName = "link"

// Links have their VXLAN network identifiers as ids. feature/move writes them.
var Links = objects.Declare(objects.Spec[Link]{
	Name:      LinkName,
	Owner:     func(_ string, l *Link) objects.Owner { return objects.Owner{VM: l.VM} },
	Lifecycle: objects.Lifecycle{EndsWithLife: true},
})

// Move records the migrations that Palisade has started for a VM.
type Move struct {
	Second string `json:"second,omitempty"` // the second address to which the VM's DNS name leads
}

// Moves have the ids of their VMs. feature/move writes them.
var Moves = objects.Declare(objects.Spec[Move]{
	Name:  "move",
	Limit: 40_000,
	Owner: func(id string, _ *Move) objects.Owner { return objects.Owner{VM: id} },
})

// TunnelRule says how a fleet treats tunnels that can't be encrypted.
type TunnelRule struct {
	// Strict refuses such tunnels, unless a node's config allows clear text.
	Strict bool `json:"strict"`
}

// TunnelRuleID is the id of the only object in TunnelRules.
const TunnelRuleID = "encryption"

// TunnelRules gets its object when a fleet is formed. feature/move reads it, and adds it to a fleet from a release without
// encryption once no tunnel is in clear text.
var TunnelRules = objects.Declare(objects.Spec[TunnelRule]{Name: "tunnel_rule", Limit: 1})
