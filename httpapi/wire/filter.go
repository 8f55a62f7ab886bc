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
