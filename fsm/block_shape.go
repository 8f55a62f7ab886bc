package fsm

// Shape is one of the legal forms of a block: its kind, together with the modifiers that change what the kind does.
//
// Code outside this package does not read the kind or the modifiers. It calls the methods of Terms, or it switches over all shapes without
// a default case. So the linter names each place that must decide about a new shape.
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

// Shapes returns all shapes.
func Shapes() []Shape {
	return []Shape{
		ShapeDrop, ShapeReject, ShapeRedirect, ShapeNewOnly, ShapePorts, ShapePublicPorts, ShapeLimit, ShapePublicLimit, ShapeGate,
		ShapeKeepOut, ShapeKeepOutNew, ShapeKeepOutPorts, ShapeAllowOnly,
	}
}

// Shape returns the shape of a block, or of the block that a request would add.
func (t *Terms) Shape() Shape {
	switch {
	case t.ExceptFrom != nil:
		return ShapeAllowOnly
	case t.From != nil && t.Kind == Ports:
		return ShapeKeepOutPorts
	case t.From != nil && t.NewOnly:
		return ShapeKeepOutNew
	case t.From != nil:
		return ShapeKeepOut
	case t.NewOnly:
		return ShapeNewOnly
	case t.Kind == Ports && t.PublicOnly:
		return ShapePublicPorts
	case t.Kind == Ports:
		return ShapePorts
	case t.Kind == Limit && t.PublicOnly:
		return ShapePublicLimit
	case t.Kind == Limit:
		return ShapeLimit
	case t.Kind == Gate:
		return ShapeGate
	case t.Kind == Reject:
		return ShapeReject
	case t.Kind == Redirect:
		return ShapeRedirect
	}
	return ShapeDrop
}

// traits define a shape. The other answers about a block follow from them.
type traits struct {
	action   action
	senders  senderRule
	byPorts  bool // it matches only Terms.Ports
	public   bool // it matches only public traffic
	newOnly  bool // it does not match possible replies
	protects bool // it stops strangers on their way to a customer, and does not restrict the customer
}

// action is what a block does with the packets that it matches.
type action uint8

const (
	discardsAll action = iota
	discardsExcess
	discardsExcessNew // the excess of packets that belong to no answered connection
)

// senderRule says whose packets a block matches.
type senderRule uint8

const (
	anySender senderRule = iota
	namedSenders
	otherSenders
)

func (s Shape) traits() traits {
	switch s {
	case ShapeDrop, ShapeReject, ShapeRedirect:
		return traits{}
	case ShapeNewOnly:
		return traits{newOnly: true}
	case ShapePorts:
		return traits{byPorts: true}
	case ShapePublicPorts:
		return traits{byPorts: true, public: true}
	case ShapeLimit:
		return traits{action: discardsExcess}
	case ShapePublicLimit:
		return traits{action: discardsExcess, public: true}
	case ShapeGate:
		return traits{action: discardsExcessNew, protects: true}
	case ShapeKeepOut:
		return traits{senders: namedSenders, protects: true}
	case ShapeKeepOutNew:
		return traits{senders: namedSenders, newOnly: true, protects: true}
	case ShapeKeepOutPorts:
		return traits{senders: namedSenders, byPorts: true, protects: true}
	case ShapeAllowOnly:
		return traits{senders: otherSenders, byPorts: true, protects: true}
	}
	return traits{}
}

func (t *Terms) traits() traits { return t.Shape().traits() }

// Protects reports whether the block shields its customer from others, as gates and filters do. Any other block restricts its target.
func (t *Terms) Protects() bool { return t.traits().protects }

// IsFilter reports whether the block depends on who sends a packet.
func (t *Terms) IsFilter() bool { return t.traits().senders != anySender }

// KeepsOutSenders reports whether the block is a filter that drops the packets of the senders that it names.
func (t *Terms) KeepsOutSenders() bool { return t.traits().senders == namedSenders }

// IsGate reports whether the block limits only the packets of new connections.
func (t *Terms) IsGate() bool { return t.traits().action == discardsExcessNew }

// LimitsRate reports whether the block lets packets pass up to Rate. It is false for a gate.
func (t *Terms) LimitsRate() bool { return t.traits().action == discardsExcess }

// ClosesPorts reports whether the block drops packets to Ports, whoever sends them.
func (t *Terms) ClosesPorts() bool { return t.traits().byPorts && !t.IsFilter() }

// ShowsPage reports whether visitors get the suspension page, or that of RedirectTo.
func (t *Terms) ShowsPage() bool { return t.Shape() == ShapeRedirect }

// SparesPrivateTraffic reports whether the block applies only to public traffic.
func (t *Terms) SparesPrivateTraffic() bool { return t.traits().public }

// SparesReplies reports whether the block lets all packets pass that look like replies.
func (t *Terms) SparesReplies() bool { return t.traits().newOnly }

// CutsOff reports whether the block drops all packets of its target, at least in one direction.
func (t *Terms) CutsOff() bool { return t.traits() == traits{} }

// ActsOn reports whether the block acts on packets in a direction, seen from its target. For Both, it must act on both.
func (t *Terms) ActsOn(d Direction) bool { return t.flow() == Both || t.flow() == d }

// flow returns the direction of the packets that the block acts on. A gate is stored with Both, and a request may give none.
func (t *Terms) flow() Direction {
	if t.Protects() {
		return In
	}
	return t.direction()
}

// Enforcer names the code that writes a block into the kernel, and gives its receipts.
type Enforcer uint8

// The enforcers. All but the first are features with their own nftables tables.
const (
	EnforcerCore     Enforcer = iota // package enforce
	EnforcerAllVMs                   // feature/allvms
	EnforcerMetering                 // feature/quota, whose tables tell public traffic from private
	EnforcerGate                     // feature/gate
	EnforcerFilters                  // feature/filters
)

// Enforcer returns who enforces the block.
func (b *Block) Enforcer() Enforcer {
	enforcer := EnforcerCore
	switch b.Shape() {
	case ShapeDrop, ShapeReject, ShapeRedirect, ShapeNewOnly, ShapePorts, ShapeLimit:
	case ShapePublicPorts, ShapePublicLimit:
		enforcer = EnforcerMetering
	case ShapeGate:
		return EnforcerGate
	case ShapeKeepOut, ShapeKeepOutNew, ShapeKeepOutPorts, ShapeAllowOnly:
		return EnforcerFilters
	}
	if b.Target.AllVMs {
		return EnforcerAllVMs
	}
	return enforcer
}
