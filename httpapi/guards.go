package httpapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

type listGuardsInput struct {
	ReadInput
	PageInput
	All string `query:"all" enum:"true,false" doc:"true: also prefixes that are protected because they are reserved, or belong to nodes, each with the reason"`
}

func (s *blocksResource) listGuards(ctx context.Context, in *listGuardsInput) (*stateOutput[wire.Page[wire.Guard]], error) {
	after, err := decodeCursor("guard", in.Cursor)
	if err != nil {
		return nil, err
	}
	v, h, err := s.knownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	p := page[wire.Guard]{kind: "guard", limit: in.Limit}
	// There are few guards, so each request goes through all of them. A cursor has the prefix and, if several guards have the same prefix, the
	// reason.
	guards := map[string]wire.Guard{}
	if in.All == "true" {
		for _, g := range v.GuardedPrefixes() {
			text := prefixText(g.Prefix)
			guards[cursorText(text+" "+g.Why)] = wire.Guard{Prefix: text, Why: g.Why}
		}
	}
	for g := range v.Guards() {
		w := wireGuard(g)
		if in.All == "true" {
			if g.VM == "" {
				continue // already among the prefixes
			}
			w.Why = "guard: " + g.Note
		}
		id := w.Prefix
		if g.VM != "" {
			id = cursorText("vm " + g.VM)
		}
		guards[id] = w
	}
	for _, id := range slices.SortedFunc(maps.Keys(guards), compareGuards) {
		// The guard in the cursor may have been removed since the last page.
		if compareGuards(id, after) > 0 && !p.add(id, func() wire.Guard { return guards[id] }) {
			break
		}
	}
	return &stateOutput[wire.Page[wire.Guard]]{h, p.wire()}, nil
}

// compareGuards defines the order of the ids in listGuards: first the prefixes, then the VMs. An empty id comes before all others.
func compareGuards(a, b string) int {
	prefixA, restA, _ := strings.Cut(a, " ")
	prefixB, restB, _ := strings.Cut(b, " ")
	switch {
	case prefixA == prefixB:
		return cmp.Compare(restA, restB)
	case prefixA == "vm":
		return 1
	case prefixB == "vm":
		return -1
	}
	p, _ := ParsePrefix("", prefixA)
	q, _ := ParsePrefix("", prefixB)
	return cmp.Or(p.Compare(q), cmp.Compare(a, b))
}

// cursorText limits an id to the length that a cursor may have.
func cursorText(s string) string { return s[:min(len(s), fsm.MaxNameBytes)] }

type addGuardInput struct {
	WriteInput
	Body wire.GuardRequest
}

func (s *blocksResource) addGuard(ctx context.Context, in *addGuardInput) (*objectOutput[wire.Guard], error) {
	in.Body.VM = text.Trim(in.Body.VM)
	fields := sent{"prefix": at("body.prefix", in.Body.Prefix), "vm": at("body.vm", in.Body.VM), "note": at("body.note", nil)}
	op := fsm.PutGuard{VM: in.Body.VM, Note: in.Body.Note}
	if (in.Body.Prefix == "") == (in.Body.VM == "") {
		return nil, RefuseField("body", in.Body, "want exactly one of prefix and vm")
	}
	if in.Body.Prefix != "" {
		p, ferr := ParsePrefix("prefix", in.Body.Prefix)
		if ferr != nil {
			return nil, Refusal(ferr, fields)
		}
		op.Prefix = p
	}
	res, err := s.propose(ctx, in.WriteInput, op, fields)
	if err != nil {
		return nil, err
	}
	return &objectOutput[wire.Guard]{Wrote(res, 0), wireGuard(res.Guard)}, nil
}

type removeGuardInput struct {
	WriteInput
	ForceInput
	MatchInput
	Prefix string `path:"prefix" maxLength:"64" example:"192.0.2.0/24"`
}

func (s *blocksResource) removeGuard(ctx context.Context, in *removeGuardInput) (*deletedOutput, error) {
	fields := sent{"prefix": at("path.prefix", in.Prefix)}
	p, ferr := ParsePrefix("prefix", strings.TrimSuffix(in.Prefix, "/"))
	if ferr != nil {
		return nil, Refusal(ferr, fields)
	}
	return s.deleteGuard(ctx, in.With(in.ForceInput), in.MatchInput, fsm.DeleteGuard{Prefix: p}, fields)
}

type removeVMGuardInput struct {
	WriteInput
	ForceInput
	MatchInput
	VM string `path:"vm" maxLength:"255" doc:"VM id, or a name that only one VM has"`
}

func (s *blocksResource) removeVMGuard(ctx context.Context, in *removeVMGuardInput) (*deletedOutput, error) {
	op := fsm.DeleteGuard{VM: text.Trim(in.VM)}
	return s.deleteGuard(ctx, in.With(in.ForceInput), in.MatchInput, op, sent{"vm": at("path.vm", in.VM)})
}

func (s *blocksResource) deleteGuard(ctx context.Context, in WriteInput, match MatchInput, op fsm.DeleteGuard,
	fields sent) (*deletedOutput, error) {
	if match.IfMatch != "" {
		// An ignored condition would be worse than an error.
		return nil, RefuseField("header.If-Match", match.IfMatch, "guards have no conditional removal; send it without")
	}
	return s.remove(ctx, in, match, fields, func(uint64) fsm.Op { return op })
}
