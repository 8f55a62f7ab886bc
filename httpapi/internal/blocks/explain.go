package blocks

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/ipproto"
)

// ExplainInput is the request of GET /v1/explain.
type ExplainInput struct {
	api.ReadInput
	VM       string `query:"vm" maxLength:"255" doc:"Instead of a packet: a VM, by id or unique name"`
	Src      string `query:"src" maxLength:"255" doc:"Source address, or a VM by id or unique name"`
	Dst      string `query:"dst" maxLength:"255" doc:"Destination address, or a VM by id or unique name"`
	Protocol string `query:"proto" maxLength:"16" doc:"tcp, udp, icmp, icmpv6, sctp, or a protocol number; tcp if a port is given" example:"tcp"`
	Port     int    `query:"port" minimum:"0" maximum:"65535" doc:"Destination port"`
	SrcPort  int    `query:"sport" minimum:"0" maximum:"65535" doc:"Source port"`
	Node     string `query:"node" maxLength:"255" doc:"Ask only this node"`
}

// Explain answers GET /v1/explain.
func (s *Resource) Explain(ctx context.Context, in *ExplainInput) (*api.StateOutput[wire.Explanation], error) {
	v, h, err := s.View(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	out := &api.StateOutput[wire.Explanation]{ReadHeaders: h}
	if in.VM != "" {
		if in.Src != "" || in.Dst != "" || in.Protocol != "" || in.Port != 0 || in.SrcPort != 0 || in.Node != "" {
			return nil, api.RefuseField("query.vm", in.VM, "goes alone: either a VM or a packet is explained")
		}
		out.Body, err = s.explainVM(ctx, v, in.VM)
		return out, err
	}
	src, dst, err := in.ends(v)
	if err != nil {
		return nil, err
	}
	p, err := in.packet(src, dst)
	if err != nil {
		return nil, err
	}
	if in.Node != "" && len(s.Tracker.Member(in.Node)) == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "there is no node %s", api.Echo(in.Node))
	}
	out.Body = s.explainPacket(ctx, v, p, src, dst, in.Node)
	return out, nil
}

func (in *ExplainInput) packet(src, dst packetEnd) (fsm.Packet, error) {
	p := fsm.Packet{Src: src.addr, Dst: dst.addr, SrcPort: uint16(in.SrcPort), DstPort: uint16(in.Port)}
	protocol := in.Protocol
	if protocol == "" && (in.Port != 0 || in.SrcPort != 0) {
		protocol = "tcp"
	}
	if protocol == "" {
		return p, nil
	}
	number, known := ipproto.Number(protocol)
	if !known {
		n, err := strconv.ParseUint(protocol, 10, 8)
		if err != nil {
			return p, api.RefuseField("query.proto", protocol, "want tcp, udp, icmp, icmpv6, sctp, or a protocol number")
		}
		number = uint8(n)
	}
	p.Protocol = number
	return p, nil
}

func wireNodeExplanation(v *fsm.View, r *fsm.Report, p fsm.Packet, node string) wire.NodeExplanation {
	e := fsm.AskExplain.Answer(r)
	out := wire.NodeExplanation{
		Node: node, Verdict: string(e.Verdict), Why: e.Why, Applied: r.Applied, Enforced: r.Enforced,
		Holds: []wire.ExplainedHold{},
	}
	for _, g := range e.Guards {
		if vm, note, found := strings.Cut(g, ": "); found && strings.HasPrefix(vm, "VM ") && note != "guard" {
			g = vm + ": guard: " + note // the same form as for prefixes, where the note follows the word guard
		}
		out.Guards = append(out.Guards, g)
	}
	for i, h := range e.Holds {
		w := wire.ExplainedHold{
			Block: h.Block, Kind: string(h.Kind), Direction: string(h.Direction), By: h.By, Treats: h.Treats, Decides: i == 0 && h.Treats,
			Started: h.Started, Since: h.Since, Counters: wire.Counters{Packets: h.Packets, Bytes: h.Bytes},
		}
		if b, ok := v.Block(h.Block); ok { // this node may be behind
			w.Target, w.Reason, w.Shape, w.NewOnly = api.WireTarget(b.Target), b.Reason, wire.Shape(b.Shape()), b.SparesReplies()
			w.DependsOnSender = dependsOnSender(v, b, p, node)
		}
		out.Holds = append(out.Holds, w)
	}
	return out
}

// explainVM returns the blocks that apply to a VM.
func (s *Resource) explainVM(ctx context.Context, v *fsm.View, ref string) (wire.Explanation, error) {
	if err := api.StateMissing(v); err != nil {
		return wire.Explanation{}, err
	}
	vm, refused := v.ResolveVM("vm", ref)
	if refused != nil {
		return wire.Explanation{}, api.Refusal(refused, api.Fields{"vm": api.At("query.vm", ref)})
	}
	shown := s.WireVM(v, vm, api.CallerOf(ctx).Scope, s.Tracker.Unasked())
	s.Detail(ctx, vm, &shown)
	q := api.Question{View: v, Target: fsm.Target{VM: vm.ID}, Scope: api.CallerOf(ctx).Scope}
	shown.Restriction.Details = q.Details(shown.Restriction.Verdict)
	out := wire.Explanation{VM: vm.ID, GuardedSource: shown.GuardedSource, SynProxy: shown.SynProxy, Details: shown.Details,
		Restriction: &shown.Restriction, NotInForce: shown.Restriction.NotInForce, NotLifted: shown.Restriction.NotLifted}
	note, guarded := v.ProtectedVMs()[vm.ID]
	if guarded {
		out.Guards = append(out.Guards, strings.TrimSuffix("VM "+vm.ID+": guard: "+note, ": "))
	}
	for _, g := range v.ProtectedPrefixes() {
		for _, p := range vm.AllAddresses() {
			if !guarded && g.Prefix.Overlaps(p) {
				out.Guards = append(out.Guards, api.PrefixText(g.Prefix)+": "+g.Why)
				break
			}
		}
	}
	out.Exemptions = exemptionsOfVM(v, vm)
	blocks := v.ApplyingTo(vm)
	counters := map[string]wire.Counters{}
	if asked := blocks[:min(len(blocks), fsm.MaxQueryBlocks)]; len(asked) > 0 {
		for _, r := range s.askBlocks(ctx, api.Each(asked, blockID)) {
			for id, b := range r.Report.Blocks {
				c := counters[id]
				counters[id] = wire.Counters{Packets: c.Packets + b.Packets, Bytes: c.Bytes + b.Bytes}
			}
			if !r.Ok {
				out.Silent = append(out.Silent, wire.SilentNode{Node: r.Member.ID, Why: "its counters are missing: it did not answer"})
			}
		}
	}
	for _, b := range blocks {
		out.Holds = append(out.Holds, wire.ExplainedHold{
			Block: b.ID, Target: api.WireTarget(b.Target), Reason: b.Reason, Kind: string(b.Kind), Direction: string(b.Direction),
			By: appliesBy(vm, b), Treats: !guarded, Since: b.Since(), Counters: counters[b.ID],
			Shape: wire.Shape(b.Shape()), NewOnly: b.SparesReplies(),
		})
	}
	shown.Restriction.KeptOutBy = q.KeptOutBy()
	return out, nil
}

// exemptionsOfVM describes the exemptions of a VM, its account and its addresses, and those that pause a wider block on it.
func exemptionsOfVM(v *fsm.View, vm *fsm.VM) []wire.Exemption {
	all := append(v.ExemptionsOf(vm), v.ExemptionsOn(fsm.Target{AllVMs: true})...)
	for _, address := range vm.HeldAddresses() {
		all = append(all, v.ExemptionsAt(address)...)
	}
	for b := range v.OpenOnLists() {
		if len(addressesIn(v, vm, b.Target)) > 0 {
			all = append(all, v.ExemptionsOn(b.Target)...)
		}
	}
	slices.SortFunc(all, func(a, b *fsm.Exemption) int { return compareIDs(a.ID, b.ID) })
	return api.Each(slices.Compact(all), func(e *fsm.Exemption) wire.Exemption { return describeExemption(v, e) })
}

// appliesBy returns why a block applies to a VM. A block on another VM or account applies if both VMs have the same address or hardware
// address.
func appliesBy(vm *fsm.VM, b *fsm.Block) string {
	switch t := b.Target; {
	case t.VM == vm.ID:
		return "the VM itself"
	case t.VM != "":
		return "an address that VM " + t.VM + " has too"
	case t.Account != "" && t.Account == vm.Owner:
		return "its account"
	case t.Account != "":
		return "an address that a VM of account " + t.Account + " has too"
	case t.List != "":
		return "an address in list " + t.List
	case t.Prefix.IsSingleIP():
		return "its address " + api.PrefixText(t.Prefix)
	default:
		return "an address in " + api.PrefixText(t.Prefix)
	}
}
