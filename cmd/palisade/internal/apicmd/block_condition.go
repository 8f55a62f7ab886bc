package apicmd

import (
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// What a block makes of its VMs. Each completes "web is".
const (
	isCutOff     = "cut off"
	isRestricted = "restricted"
	isProtected  = "protected"
	isAffected   = "affected" // true of every block, also if a node of another release gives no shape, or an unknown one
)

// condition returns what a block makes of its VMs.
func condition(b *client.Block) string {
	switch b.Shape {
	case wire.ShapeDrop, wire.ShapeReject, wire.ShapeRedirect:
		if b.Direction == "both" {
			return isCutOff
		}
		return isRestricted
	case wire.ShapeNewOnly, wire.ShapePorts, wire.ShapePublicPorts, wire.ShapeLimit, wire.ShapePublicLimit:
		return isRestricted
	case wire.ShapeGate, wire.ShapeKeepOut, wire.ShapeKeepOutNew, wire.ShapeKeepOutPorts, wire.ShapeAllowOnly:
		return isProtected
	}
	return isAffected
}

// restricts reports whether a block is known to be no protection.
func restricts(b *client.Block) bool { return b.Shape != "" && !b.Protects }

// briefCondition is like condition, but calls all that is cut off or restricted "blocked".
func briefCondition(b *client.Block) string {
	if restricts(b) {
		return "blocked"
	}
	return condition(b)
}
