package wire

import (
	"strconv"
	"strings"
)

// Peers are the senders that a filter names: exactly one field is set.
type Peers struct {
	Prefixes []string `json:"prefixes,omitempty" nullable:"false" maxItems:"32" doc:"IPv4 and IPv6 addresses or CIDRs"`
	List     string   `json:"list,omitempty" maxLength:"255" doc:"Every prefix of the list with this name, now and later"`
}

// String names the list, or the first prefixes.
func (p *Peers) String() string {
	const named = 3
	switch more := len(p.Prefixes) - named; {
	case p.List != "":
		return "list " + p.List
	case more > 0:
		return strings.Join(p.Prefixes[:named], ", ") + " and " + strconv.Itoa(more) + " more"
	}
	return strings.Join(p.Prefixes, ", ")
}

// Advice is one thing that a filter, or a block of ports, does and its author may not expect.
type Advice struct {
	Code  AdviceCode `json:"code" enum:"tcp_answers,udp_answers,udp_open,no_address,kept_out,replaced,intersects,stays_closed"`
	Text  string     `json:"text"`
	Ports []Port     `json:"ports,omitempty" nullable:"false" doc:"The ports that it is about"`
	Names []string   `json:"names,omitempty" nullable:"false" doc:"The first VMs for no_address and replaced, and otherwise the ids of other filters"`
}

// AdviceCode names a kind of Advice.
type AdviceCode string

// The codes of advice.
const (
	AdviceTCPAnswers  AdviceCode = "tcp_answers"  // answers to the VM's own connections from these ports are dropped
	AdviceUDPAnswers  AdviceCode = "udp_answers"  // the same for UDP
	AdviceUDPOpen     AdviceCode = "udp_open"     // the service also has these UDP ports
	AdviceNoAddress   AdviceCode = "no_address"   // senders that a node translates can't be recognized for these VMs
	AdviceKeptOut     AdviceCode = "kept_out"     // these filters keep out some of the allowed senders
	AdviceReplaced    AdviceCode = "replaced"     // the own filters of these VMs replace their account's
	AdviceIntersects  AdviceCode = "intersects"   // until the upgrade is final, a sender must also pass these filters
	AdviceStaysClosed AdviceCode = "stays_closed" // after an unblock, these filters say who reaches the ports
)

// HasPeers reports whether the block is a filter: it names where packets come from.
func (t Terms) HasPeers() bool { return t.From != nil || t.ExceptFrom != nil }

// IsIncoming reports whether the target is the traffic to a VM or an account.
func (t Target) IsIncoming() bool { return t.ToVM != "" || t.ToAccount != "" }

// Receiver returns the VM or the account to which the traffic of an incoming target goes. It returns other targets as they are.
func (t Target) Receiver() Target {
	if t.IsIncoming() {
		return Target{VM: t.ToVM, Account: t.ToAccount}
	}
	return t
}

// Incoming returns the traffic to a VM or an account, as the target of a filter. It returns other targets as they are.
func (t Target) Incoming() Target {
	if t.VM != "" || t.Account != "" {
		return Target{ToVM: t.VM, ToAccount: t.Account}
	}
	return t
}
