package blocks

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// longestBlock is the longest duration of a block, far below the longest one that the state can store.
const longestBlock = 3650 * 24 * time.Hour

// longPast is how far in the past starts_at of a new block may be. So a request that is sent a little late still works, and a wrong date,
// such as last year's, is refused.
const longPast = 24 * time.Hour

// targetOf parses a target. location is its place in the request: "body.target", or "query" for parameters. White space around its fields
// is removed.
func targetOf(location string, t wire.Target) (fsm.Target, *wire.Problem) {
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
	if given != 1 {
		return fsm.Target{}, api.RefuseField(location, t, "want exactly one of vm, prefix, account and list")
	}
	out := fsm.Target{VM: t.VM, Account: t.Account, List: t.List, AllVMs: t.AllVMs}
	if t.Prefix != "" {
		p, ferr := api.ParsePrefix("target.prefix", t.Prefix)
		if ferr != nil {
			return fsm.Target{}, api.Refusal(ferr, targetFields(location, t))
		}
		out.Prefix = p
	}
	return out, nil
}

// targetFields returns the places of a target in the request, for refusals.
func targetFields(location string, t wire.Target) api.Fields {
	return api.Fields{
		"target.vm":      api.At(location+".vm", t.VM),
		"target.prefix":  api.At(location+".prefix", t.Prefix),
		"target.account": api.At(location+".account", t.Account),
		"target.list":    api.At(location+".list", t.List),
		"target":         api.At(location, t.String()),
	}
}

// AddFields returns the places of the fields in the request, for refusals.
func AddFields(b *wire.BlockRequest) api.Fields {
	out := targetFields("body.target", b.Target)
	for name, value := range map[string]any{
		"kind": b.Kind, "direction": b.Direction, "rate": b.Rate, "ports": nil, "redirect_to": b.RedirectTo, "reason": b.Reason,
		"note": nil, "starts_at": b.StartsAt, "ends_at": b.EndsAt, "duration": b.Duration, "confirm_within": b.ConfirmWithin,
		"public_only": b.PublicOnly, "public_note": nil, "while_held": b.WhileHeld, "mail_customer": b.MailCustomer, "new_only": b.NewOnly,
	} {
		out[name] = api.At("body."+name, value)
	}
	for i, p := range b.Ports {
		field := "ports[" + strconv.Itoa(i) + "]"
		out[field] = api.At("body."+field, p.String())
	}
	return out
}

// AddOp converts a request to an op.
func AddOp(c *api.Caller, b *wire.BlockRequest) (op fsm.AddBlock, p *wire.Problem) {
	if b.Force && !api.Allows(c.Scope, api.ScopeAdmin) {
		return op, api.ProblemAt(wire.CodeForbidden, wire.FieldError{Location: "body.force", Message: "needs the role admin", Value: true},
			"%s, confirm_within does not", api.TooNarrow(c, "force", api.Covering(api.ScopeAdmin)))
	}
	if b.Target.AllVMs && (c == nil || !api.Allows(c.Scope, api.ScopeAdmin)) {
		return op, api.ProblemAt(wire.CodeForbidden, wire.FieldError{Location: "body.target.all_vms", Message: "needs the role admin",
			Value: true},
			"a block on all VMs needs the role admin")
	}
	op = fsm.AddBlock{
		Kind: fsm.Kind(b.Kind), Direction: fsm.Direction(b.Direction), Reason: b.Reason, Note: b.Note, PublicNote: b.PublicNote,
		StartsAt: b.StartsAt, EndsAt: b.EndsAt, Force: b.Force, PublicOnly: b.PublicOnly, WhileHeld: b.WhileHeld,
		MailCustomer: b.MailCustomer, NewOnly: b.NewOnly,
	}
	if op.Target, p = targetOf("body.target", b.Target); p != nil {
		return op, p
	}
	if b.Rate != nil {
		if *b.Rate == (wire.Rate{}) {
			return op, api.RefuseField("body.rate", nil,
				"lets nothing pass; give bits_per_second or packets_per_second, or leave out the rate to drop everything")
		}
		op.Rate = fsm.Rate{Bits: b.Rate.BitsPerSecond, Packets: b.Rate.PacketsPerSecond}
	}
	for i, port := range b.Ports {
		r, err := portRange(port)
		if err != nil {
			return op, api.RefuseField("body.ports["+strconv.Itoa(i)+"]", port.String(), "%s", err)
		}
		op.Ports = append(op.Ports, r)
	}
	if b.RedirectTo != "" {
		to, err := netip.ParseAddrPort(b.RedirectTo)
		if err != nil {
			return op, api.RefuseField("body.redirect_to", b.RedirectTo,
				`not the address and port of an HTTP server: want for example "192.0.2.1:80" or "[2001:db8::1]:80"`)
		}
		op.RedirectTo = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	}
	if p = api.CheckTime("body.starts_at", b.StartsAt); p != nil {
		return op, p
	}
	if ago := time.Since(b.StartsAt); !b.StartsAt.IsZero() && ago > longPast {
		return op, api.RefuseField("body.starts_at", b.StartsAt.Format(time.RFC3339),
			"it is %d days ago; leave it out to block now", int(ago.Hours()/24))
	}
	if p = api.CheckTime("body.ends_at", b.EndsAt); p != nil {
		return op, p
	}
	if op.Duration, p = duration("body.duration", b.Duration); p != nil {
		return op, p
	}
	op.ConfirmWithin, p = duration("body.confirm_within", b.ConfirmWithin)
	return op, p
}

func duration(location, text string) (time.Duration, *wire.Problem) {
	if text == "" {
		return 0, nil
	}
	d, err := wire.ParseDuration(text)
	if err != nil {
		return 0, api.RefuseField(location, text, "%s", err)
	}
	if d > longestBlock {
		return 0, api.RefuseField(location, text, "at most 3650d is possible; a block without an end is lifted by hand")
	}
	return d, nil
}

func portRange(p wire.Port) (fsm.PortRange, error) {
	number, ok := api.ProtocolNames()[p.Protocol]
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

// patchOp converts a merge patch to an op.
func patchOp(id string, revision uint64, b *wire.BlockPatch) (fsm.PatchBlock, *wire.Problem) {
	op := fsm.PatchBlock{ID: id, IfRevision: revision, Confirm: b.Confirm}
	if b.StartsAt.Set {
		op.StartsAt = &b.StartsAt.Value
	}
	if b.EndsAt.Set {
		op.EndsAt = &b.EndsAt.Value
	}
	if b.Note.Set {
		op.Note = &b.Note.Value
	}
	if b.PublicNote.Set {
		op.PublicNote = &b.PublicNote.Value
	}
	if p := api.CheckTime("body.starts_at", b.StartsAt.Value); p != nil {
		return op, p
	}
	if p := api.CheckTime("body.ends_at", b.EndsAt.Value); p != nil {
		return op, p
	}
	if op.StartsAt == nil && op.EndsAt == nil && op.Note == nil && op.PublicNote == nil && !op.Confirm {
		return op, api.RefuseField("body", nil, "nothing to change: give starts_at, ends_at, note, public_note or confirm")
	}
	return op, nil
}

// patchFields returns the places of the fields in a patch, for refusals.
func patchFields(id string, b *wire.BlockPatch) api.Fields {
	return api.Fields{
		"id":          api.At("path.id", id),
		"starts_at":   api.At("body.starts_at", b.StartsAt.Value),
		"ends_at":     api.At("body.ends_at", b.EndsAt.Value),
		"note":        api.At("body.note", nil),
		"public_note": api.At("body.public_note", nil),
	}
}
