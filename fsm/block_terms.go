package fsm

import (
	"net/netip"
	"slices"
)

// Terms say what a block does to the packets of its target. Only the senders and ports of a filter can change. A copy of the block has
// the same terms.
//
// Block and AddBlock embed them. Where one of these stores a term under another number, or at another position in the audit log, it has a
// blank field with the tag "for". A new term needs a number that is free in both.
type Terms struct {
	Kind       Kind           `pb:"3,required" audit:"kind"`
	Direction  Direction      `pb:"4,required" audit:"direction"`
	Rate       Rate           `pb:"16/inline,omitzero" audit:"rate"` // of Limit and Gate
	Ports      []PortRange    `pb:"16/3" audit:"ports"`              // of Ports, sorted in a Block
	RedirectTo netip.AddrPort `pb:"16/4" audit:"redirect_to"`        // of Redirect: the HTTP server for visitors; zero: the node's own page
	// PublicOnly is set if a block of kind Limit or Ports spares the private traffic of VMs. A feature enforces it.
	PublicOnly bool `pb:"34,since=7" audit:"public_only"`
	// NewOnly is set if a block on a list, or one with From, lets packets pass that may be replies. On a list, its Direction is Out, which
	// is then AddBlock's default.
	NewOnly bool `pb:"140,since=17" audit:"new_only"`
	// From narrows the block to packets from these senders, and ExceptFrom to those from all others. At most one is set. Direction is then In.
	From       *Senders `pb:"150,since=18" audit:"from"`
	ExceptFrom *Senders `pb:"151,since=18" audit:"except_from"`
}

// SameTerms reports whether two blocks do the same to packets.
func SameTerms(a, b Terms) bool {
	return a.Kind == b.Kind && a.Direction == b.Direction && a.Rate == b.Rate && slices.Equal(a.Ports, b.Ports) &&
		a.RedirectTo == b.RedirectTo && a.PublicOnly == b.PublicOnly && a.NewOnly == b.NewOnly &&
		a.From.equal(b.From) && a.ExceptFrom.equal(b.ExceptFrom)
}
