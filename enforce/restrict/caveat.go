package restrict

import (
	"net/netip"

	"github.com/palisade/palisade/fsm"
)

// AskSource asks a node's anti-spoofing about packets with a source address. There is no answer if it has nothing to add.
const AskSource fsm.Question[netip.Addr, Caveat] = "source_caveat"

// Caveat describes a restriction that depends on more than an fsm.Packet has, such as the sending NIC.
type Caveat struct {
	Text    string
	MayDrop bool // some packets that fit the description are dropped
}

// Amend adds the caveat to an explanation, unless a block stops the packet anyway.
func (c *Caveat) Amend(e *fsm.Explanation) {
	switch e.Verdict {
	case fsm.VerdictPass, fsm.VerdictLimit, fsm.VerdictUnknown:
		if c.MayDrop {
			e.Verdict, e.Why = fsm.VerdictUnknown, c.Text+"; otherwise: "+e.Why
		} else {
			e.Why += "; " + c.Text
		}
	default:
	}
}
