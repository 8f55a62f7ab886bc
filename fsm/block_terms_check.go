package fsm

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// MaxConfirmWithin is the longest time that a block waits for its confirmation.
const MaxConfirmWithin = 30 * 24 * time.Hour

// The lowest and highest rate of a block of kind Limit, per second. The lowest is 1000 bytes, which is less than one full packet.
const (
	MinRateBits    = 8_000
	MaxRateBits    = 1_000_000_000_000
	MaxRatePackets = 1_000_000_000
)

// direction returns Direction, or its default if a request gives none.
func (t *Terms) direction() Direction {
	if t.IsFilter() {
		return cmp.Or(t.Direction, In)
	}
	if t.NewOnly {
		return cmp.Or(t.Direction, Out)
	}
	return cmp.Or(t.Direction, Both)
}

// terms returns the terms of the block that op adds, with their defaults. Its ports are those that checkParameters returns.
func (op AddBlock) terms() Terms {
	t := op.Terms
	t.Kind, t.Direction, t.Ports = cmp.Or(op.Kind, Drop), op.direction(), nil
	t.From, t.ExceptFrom = op.From.sorted(), op.ExceptFrom.sorted()
	return t
}

// CheckTreatment returns the refusal of op for its kind, direction and parameters, nil if a block can have them.
func (op AddBlock) CheckTreatment() *Error {
	b := &Block{Terms: op.terms()}
	b.NewOnly = false // it depends on the target, which is not checked here
	_, refused := checkParameters(b, op.Ports, false)
	return refused
}

// checkParameters refuses a kind with missing parameters, or with those of another kind. It returns the ports in normalized form.
// oldPublicOnly selects the old behaviour publicOnlyForLimits.
func checkParameters(b *Block, ports []PortRange, oldPublicOnly bool) ([]PortRange, *Error) {
	wrong := func(field string, belongs Kind) *Error {
		return &Error{CodeInvalid, field, fmt.Sprintf("belongs to kind %s, the block is of kind %s", belongs, b.Kind)}
	}
	switch {
	case b.Target.List != "" && b.Kind != Drop:
		return nil, &Error{CodeInvalid, "kind", "a list can only have blocks of kind drop; other kinds are for a VM, a prefix or an account"}
	case b.NewOnly && b.Target.List == "" && b.From == nil:
		return nil, &Error{CodeInvalid, "new_only", "belongs to a block on a list; leave it out for any other target"}
	case b.NewOnly && b.Direction != Out && b.From == nil:
		return nil, &Error{CodeInvalid, "direction", "with new_only, only packets from listed addresses are dropped: give out, or no direction"}
	case b.PublicOnly && oldPublicOnly && (b.Kind != Limit || b.Target.VM == "" && b.Target.Account == ""):
		return nil, &Error{CodeInvalid, "public_only", "belongs to a limit of a VM or an account"}
	case b.PublicOnly && (b.Kind != Limit && b.Kind != Ports || b.Target.Prefix.IsValid()):
		return nil, &Error{CodeInvalid, "public_only", "belongs to a block of kind ports or limit on a VM, an account or all VMs"}
	case b.Kind != Limit && b.Kind != Gate && b.Rate != Rate{}:
		return nil, wrong("rate", Limit)
	case b.Kind != Ports && len(ports) > 0:
		return nil, wrong("ports", Ports)
	case b.Kind != Redirect && b.RedirectTo.IsValid():
		return nil, wrong("redirect_to", Redirect)
	case b.Kind == Redirect && b.Direction != Both:
		return nil, &Error{CodeInvalid, "direction", "a redirect always applies to both directions"}
	case b.Kind == Redirect && b.RedirectTo.IsValid() && !serverAddress(b.RedirectTo):
		return nil, &Error{CodeInvalid, "redirect_to", `is not the address and port of an HTTP server, such as "192.0.2.1:80"`}
	case b.Kind == Gate:
		return nil, checkGate(b)
	case b.Kind == Limit:
		return nil, checkRate(b.Rate)
	case b.Kind == Ports:
		return checkPorts(ports)
	}
	return nil, nil
}

// MaxGateRate is the highest rate of a block of kind Gate, in packets a second. A block without a rate has DefaultGateRate.
const (
	DefaultGateRate = 100
	MaxGateRate     = 10_000
)

func checkGate(b *Block) *Error {
	switch {
	case b.Target.Prefix.IsValid():
		return &Error{CodeInvalid, "kind", "a gate protects a VM or the VMs of an account, not addresses"}
	case b.Direction != Both:
		return &Error{CodeInvalid, "direction", "a gate has no direction: it only affects packets to the VM"}
	case b.Rate.Bits != 0:
		return &Error{CodeInvalid, "rate", "a gate limits packets of new connections: give a rate in packets, such as 200pps"}
	case b.Rate.Packets > MaxGateRate:
		return &Error{CodeInvalid, "rate", fmt.Sprintf("is %d packets/s; a gate allows at most %d", b.Rate.Packets, MaxGateRate)}
	}
	return nil
}

// serverAddress reports whether a redirect may go to an address. Addresses that only the node itself reaches, such as its loopback or a
// metadata service, are refused: anyone who may block could otherwise open them to all visitors.
func serverAddress(to netip.AddrPort) bool {
	a := to.Addr()
	return to.Port() != 0 && a.Zone() == "" && a.Unmap().IsGlobalUnicast()
}

func checkRate(r Rate) *Error {
	switch {
	case (r.Bits == 0) == (r.Packets == 0):
		return &Error{CodeInvalid, "rate", "a limit needs a rate, in either bits or packets a second"}
	case r.Bits != 0 && (r.Bits < MinRateBits || r.Bits > MaxRateBits):
		return &Error{CodeInvalid, "rate", fmt.Sprintf("is %d bit/s; from %d to %d is possible", r.Bits, MinRateBits, uint64(MaxRateBits))}
	case r.Packets > MaxRatePackets:
		return &Error{CodeInvalid, "rate", fmt.Sprintf("is %d packets/s; at most %d is possible", r.Packets, MaxRatePackets)}
	}
	return nil
}

func checkPorts(ports []PortRange) ([]PortRange, *Error) {
	if len(ports) == 0 {
		return nil, &Error{CodeInvalid, "ports", `is missing; kind ports needs at least one, for example "tcp/25"`}
	}
	if refused := checkCount("ports", len(ports), MaxPortRanges); refused != nil {
		return nil, refused
	}
	for i, p := range ports {
		field := fmt.Sprintf("ports[%d]", i)
		switch {
		case p.Protocol == 0:
			return nil, &Error{CodeInvalid, field, "has no protocol"}
		case p.First > p.Last:
			return nil, &Error{CodeInvalid, field, fmt.Sprintf("begins at %d, after its end %d", p.First, p.Last)}
		case p.Last != 0 && !HasPorts(p.Protocol):
			return nil, &Error{CodeInvalid, field, fmt.Sprintf("protocol %d has no ports", p.Protocol)}
		case p.First == 0 && p.Last != 0:
			return nil, &Error{CodeInvalid, field, "begins at port 0, which does not exist"}
		}
	}
	return sortedSet(ports, comparePorts), nil
}

// HasPorts reports whether packets of the IP protocol carry ports that a PortRange can name.
func HasPorts(protocol uint8) bool {
	return slices.Contains([]uint8{6, 17, 132}, protocol)
}

func comparePorts(a, b PortRange) int {
	return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.First, b.First), cmp.Compare(a.Last, b.Last))
}
