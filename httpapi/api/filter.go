package api

import (
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// ParseBlockTarget is ParseTarget, but also accepts the targets of filters.
func ParseBlockTarget(location string, t wire.Target) (fsm.Target, *wire.Problem) {
	if !t.IsIncoming() {
		return ParseTarget(location, t)
	}
	out := fsm.Target{ToVM: text.Trim(t.ToVM), ToAccount: text.Trim(t.ToAccount)}
	if t != t.Receiver().Incoming() || (out.ToVM == "") == (out.ToAccount == "") {
		return fsm.Target{}, RefuseField(location, t, "want exactly one of vm, prefix, account, list, to_vm and to_account")
	}
	return out, nil
}

// parseSenders converts the field from or except_from of a request, which may be nil.
func parseSenders(field string, senders *wire.Peers) (*fsm.Senders, *wire.Problem) {
	if senders == nil {
		return nil, nil
	}
	out := &fsm.Senders{List: text.Trim(senders.List)}
	for i, given := range senders.Prefixes {
		p, refused := ParsePrefix(field, text.Trim(given))
		if refused == nil {
			refused = fsm.CheckPrefix(field, p)
		}
		if refused != nil {
			return nil, Refusal(refused, Fields{field: At("body."+field+".prefixes["+strconv.Itoa(i)+"]", given)})
		}
		out.Prefixes = append(out.Prefixes, p)
	}
	return out, nil
}

// EditFilter adds the senders, the ports and the force of a request to an op.
func EditFilter(c *Caller, b *wire.BlockPatch, op *fsm.PatchBlock) (p *wire.Problem) {
	if op.From, p = parseSenders("from", b.From); p != nil {
		return p
	}
	if op.ExceptFrom, p = parseSenders("except_from", b.ExceptFrom); p != nil {
		return p
	}
	if b.Ports != nil {
		if op.Ports, p = parsePorts(*b.Ports); p != nil {
			return p
		}
		op.AllPorts = len(op.Ports) == 0
	}
	op.Force = b.Force
	switch {
	case b.Force && !op.EditsFilter():
		return RefuseField("body.force", true, "is only for new senders or ports of a filter")
	case b.Force && !Allows(c.Scope, fsm.ScopeAdmin):
		return TooNarrow(c, "force", Covering(fsm.ScopeAdmin))
	}
	return nil
}

// ReplacedPorts returns the ports on which a filter that allows senders does not apply to a VM, because narrower filters replace it.
func ReplacedPorts(v *fsm.View, b *fsm.Block, vm *fsm.VM) (ports []fsm.PortRange) {
	if b.Shape() != fsm.ShapeAllowOnly || !v.AllowedSendersAddUp() {
		return nil
	}
	targets := fsm.FilterTargets(vm)
	for _, t := range targets[:max(slices.Index(targets, b.Target), 0)] {
		for own := range v.ActiveOn(t) {
			for _, p := range own.SharedPorts(&b.Terms) {
				if !own.KeepsOutSenders() && !slices.Contains(ports, p) {
					ports = append(ports, p)
				}
			}
		}
	}
	return ports
}

func wireSenders(senders *fsm.Senders) *wire.Peers {
	switch {
	case senders == nil:
		return nil
	case senders.List != "":
		return &wire.Peers{List: senders.List}
	}
	return &wire.Peers{Prefixes: Each(senders.Prefixes, PrefixText)}
}
