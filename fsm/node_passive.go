package fsm

import (
	"encoding/json"
	"time"
)

// ObjectPassive is the kind of the objects that say where blocks are not enforced. The one with the id PassiveFleet puts all nodes into
// watch-only mode. Each node that has really stopped enforcing writes one of its own, see PassiveNode.
const ObjectPassive = "passive"

// PassiveFleet is the id of the fleet's object of the kind ObjectPassive.
const PassiveFleet = "fleet"

// PassiveNode returns the id of a node's object of the kind ObjectPassive.
func PassiveNode(node string) string { return "node:" + node }

// Passive says that a node enforces nothing.
type Passive struct {
	Bypass bool      `json:"bypass,omitempty"` // root has taken Palisade out of the packet path; otherwise the node only watches
	Since  time.Time `json:"since"`
}

// Why says why the blocks are not in force, as a sentence about the node.
func (p Passive) Why() string {
	if p.Bypass {
		return "Palisade is bypassed there, and touches no packet; to end that: palisade node bypass --undo"
	}
	return "it only watches, and touches no packet"
}

// WatchOnly reports whether the whole fleet is set to watch-only mode.
func (v *View) WatchOnly() bool {
	_, set := v.Object(ObjectPassive, PassiveFleet)
	return set
}

// Passive returns a node's report that it enforces nothing, false if there is none.
func (v *View) Passive(node string) (p Passive, is bool) {
	o, is := v.Object(ObjectPassive, PassiveNode(node))
	return p, is && json.Unmarshal([]byte(o.Data), &p) == nil
}
