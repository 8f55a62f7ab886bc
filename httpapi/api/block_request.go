package api

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/ipproto"
	"github.com/palisade/palisade/internal/util/text"
)

// LongestBlock is the longest duration of a block, far below the longest one that the state can store.
const LongestBlock = 3650 * 24 * time.Hour

// longPast is how far in the past starts_at of a new block may be. So a request that is sent a little late still works, and a wrong date,
// such as last year's, is refused.
const longPast = 24 * time.Hour

// ParseTarget parses a target. location is its place in the request: "body.target", or "query" for parameters. White space around its
// fields is removed.
func ParseTarget(location string, t wire.Target) (fsm.Target, *wire.Problem) {
	for _, f := range []*string{&t.VM, &t.Prefix, &t.Account, &t.List} {
		*f = text.Trim(*f)
	}
	given := 0
	for _, f := range []string{t.VM, t.Prefix, t.Account, t.List} {
		if f != "" {
			given++
		}
	}
	if t.AllVMs {
		given++
	}
	if given != 1 || t.IsIncoming() {
		return fsm.Target{}, RefuseField(location, t, "want exactly one of vm, prefix, account and list")
	}
	out := fsm.Target{VM: t.VM, Account: t.Account, List: t.List, AllVMs: t.AllVMs}
	if t.Prefix != "" {
		p, ferr := ParsePrefix("target.prefix", t.Prefix)
		if ferr != nil {
			return fsm.Target{}, Refusal(ferr, TargetFields(location, t))
		}
		out.Prefix = p
	}
	return out, nil
}

// TargetFields returns the places of a target in the request, for refusals.
func TargetFields(location string, t wire.Target) Fields {
	return Fields{
		"target.vm":         At(location+".vm", t.VM),
		"target.prefix":     At(location+".prefix", t.Prefix),
		"target.account":    At(location+".account", t.Account),
		"target.list":       At(location+".list", t.List),
		"target.to_vm":      At(location+".to_vm", t.ToVM),
		"target.to_account": At(location+".to_account", t.ToAccount),
		"target":            At(location, t.String()),
	}
}

// AddFields returns the places of the fields in the request, for refusals.
func AddFields(b *wire.BlockRequest) Fields {
	out := TargetFields("body.target", b.Target)
	for name, value := range map[string]any{
		"kind": b.Kind, "direction": b.Direction, "rate": b.Rate, "ports": nil, "redirect_to": b.RedirectTo, "reason": b.Reason,
		"note": nil, "starts_at": b.StartsAt, "ends_at": b.EndsAt, "duration": b.Duration, "confirm_within": b.ConfirmWithin,
		"public_only": b.PublicOnly, "public_note": nil, "while_held": b.WhileHeld, "mail_customer": b.MailCustomer, "new_only": b.NewOnly,
		"from": nil, "except_from": nil,
	} {
		out[name] = At("body."+name, value)
	}
	for i, p := range b.Ports {
		field := "ports[" + strconv.Itoa(i) + "]"
		out[field] = At("body."+field, p.String())
	}
	return out
}

// AddOp converts a request to an op.
func AddOp(c *Caller, b *wire.BlockRequest) (op fsm.AddBlock, p *wire.Problem) {
	if b.Force && !Allows(c.Scope, fsm.ScopeAdmin) {
		return op, ProblemAt(wire.CodeForbidden, wire.FieldError{Location: "body.force", Message: "needs the role admin", Value: true},
			"%s; confirm_within does not, within the limit of VMs", TooNarrow(c, "force", Covering(fsm.ScopeAdmin)))
	}
	if b.Target.AllVMs && (c == nil || !Allows(c.Scope, fsm.ScopeAdmin)) {
		return op, ProblemAt(wire.CodeForbidden, wire.FieldError{Location: "body.target.all_vms", Message: "needs the role admin",
			Value: true},
			"a block on all VMs needs the role admin")
	}
	op = fsm.AddBlock{
		Terms:  fsm.Terms{Kind: fsm.Kind(b.Kind), Direction: fsm.Direction(b.Direction), PublicOnly: b.PublicOnly, NewOnly: b.NewOnly},
		Reason: b.Reason, Note: b.Note, PublicNote: b.PublicNote, StartsAt: b.StartsAt, EndsAt: b.EndsAt, Force: b.Force,
		WhileHeld: b.WhileHeld, MailCustomer: b.MailCustomer, BySupport: c != nil && c.Scope == fsm.ScopeSupport,
	}
	if op.Target, p = ParseBlockTarget("body.target", b.Target); p != nil {
		return op, p
	}
	if op.From, p = parseSenders("from", b.From); p != nil {
		return op, p
	}
	if op.ExceptFrom, p = parseSenders("except_from", b.ExceptFrom); p != nil {
		return op, p
	}
	if b.Rate != nil {
		if *b.Rate == (wire.Rate{}) {
			return op, RefuseField("body.rate", nil,
				"lets nothing pass; give bits_per_second or packets_per_second, or leave out the rate to drop everything")
		}
		op.Rate = fsm.Rate{Bits: b.Rate.BitsPerSecond, Packets: b.Rate.PacketsPerSecond}
	}
	if op.Ports, p = parsePorts(b.Ports); p != nil {
		return op, p
	}
	if b.RedirectTo != "" {
		to, err := netip.ParseAddrPort(b.RedirectTo)
		if err != nil {
			return op, RefuseField("body.redirect_to", b.RedirectTo,
				`not the address and port of an HTTP server: want for example "192.0.2.1:80" or "[2001:db8::1]:80"`)
		}
		op.RedirectTo = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	}
	if p = CheckTime("body.starts_at", b.StartsAt); p != nil {
		return op, p
	}
	if ago := time.Since(b.StartsAt); !b.StartsAt.IsZero() && ago > longPast {
		return op, RefuseField("body.starts_at", b.StartsAt.Format(time.RFC3339),
			"it is %d days ago; leave it out to block now", int(ago.Hours()/24))
	}
	if p = CheckTime("body.ends_at", b.EndsAt); p != nil {
		return op, p
	}
	if op.Duration, p = ParseDuration("body.duration", b.Duration); p != nil {
		return op, p
	}
	op.ConfirmWithin, p = ParseDuration("body.confirm_within", b.ConfirmWithin)
	return op, p
}

// ParseDuration parses a duration of at most LongestBlock; "" is 0. location is its place in the request.
func ParseDuration(location, text string) (time.Duration, *wire.Problem) {
	if text == "" {
		return 0, nil
	}
	d, err := wire.ParseDuration(text)
	if err != nil {
		return 0, RefuseDuration(location, text, err)
	}
	if d > LongestBlock {
		return 0, RefuseField(location, text, "at most 3650d is possible; a block without an end is lifted by hand")
	}
	return d, nil
}

// RefuseDuration refuses a text that wire.ParseDuration has not accepted. The field "duration" sets an end, so a negative value there
// comes from a client that has subtracted the present from a time that has passed.
func RefuseDuration(location, text string, cause error) *wire.Problem {
	if d, err := time.ParseDuration(text); err == nil && d < 0 && location == "body.duration" {
		return RefuseField(location, text, "ends in the past; choose a later end")
	}
	return RefuseField(location, text, "%s", cause)
}

func parsePorts(ports []wire.Port) (ranges []fsm.PortRange, _ *wire.Problem) {
	for i, port := range ports {
		r, err := ParsePort(port)
		if err != nil {
			return nil, RefuseField("body.ports["+strconv.Itoa(i)+"]", port.String(), "%s", err)
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

// ParsePort converts a port or a range of a request.
func ParsePort(p wire.Port) (fsm.PortRange, error) {
	number, ok := ipproto.Number(p.Protocol)
	if !ok {
		n, err := strconv.ParseUint(p.Protocol, 10, 8)
		if err != nil || n == 0 {
			return fsm.PortRange{}, fmt.Errorf("the protocol %q is not one of tcp, udp, sctp, icmp, icmpv6, gre, esp, or a number from 1 to 255",
				p.Protocol)
		}
		number = uint8(n)
	}
	p.To = cmp.Or(p.To, p.From)
	const limit = 65_535
	if p.From < 0 || p.To < p.From || p.To > limit || p.From == 0 && p.To != 0 {
		return fsm.PortRange{}, fmt.Errorf("%s: want ports from 1 to %d, the first not after the last", p, limit)
	}
	return fsm.PortRange{Protocol: number, First: uint16(p.From), Last: uint16(p.To)}, nil
}

// BlockOp converts a request into the op that adds the block. It refuses force, and invalid values; the problem names the field of the
// body.
func BlockOp(b *wire.BlockRequest) (fsm.AddBlock, *wire.Problem) {
	if b.Force {
		return fsm.AddBlock{}, RefuseField("body.force", true, "is not possible here")
	}
	op, p := AddOp(nil, b)
	if p != nil {
		return op, p
	}
	if refused := op.CheckTreatment(); refused != nil {
		return op, Refusal(refused, AddFields(b))
	}
	return op, nil
}
