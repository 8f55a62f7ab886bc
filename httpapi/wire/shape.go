package wire

// Shape is one of the legal forms of a block: its kind, together with the modifiers that change what the kind does. Later releases may add
// shapes, and a node of an earlier one may give none.
type Shape string

// The shapes.
const (
	ShapeDrop        Shape = "drop"         // drops all packets
	ShapeReject      Shape = "reject"       // drops all packets, and tells the sender
	ShapeRedirect    Shape = "redirect"     // drops all packets, and shows visitors a page
	ShapeNewOnly     Shape = "new_only"     // drops what the addresses of a list send, except possible replies
	ShapePorts       Shape = "ports"        // closes ports
	ShapePublicPorts Shape = "public_ports" // closes ports for public traffic
	ShapeLimit       Shape = "limit"        // limits the rate
	ShapePublicLimit Shape = "public_limit" // limits the rate of public traffic
	ShapeGate        Shape = "gate"         // limits new connections to an attacked VM

	ShapeKeepOut      Shape = "keep_out"       // a filter that drops all packets from its senders
	ShapeKeepOutNew   Shape = "keep_out_new"   // a filter that drops its senders' packets, except possible replies
	ShapeKeepOutPorts Shape = "keep_out_ports" // a filter that closes ports for its senders
	ShapeAllowOnly    Shape = "allow_only"     // a filter that closes ports for all but its senders
)
