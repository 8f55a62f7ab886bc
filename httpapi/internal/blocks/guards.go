package blocks

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// ListGuardsInput is the request of GET /v1/guards.
type ListGuardsInput struct {
	api.ReadInput
	api.PageInput
	All string `query:"all" enum:"true,false" doc:"true: also prefixes that are protected because they are reserved, or belong to nodes, each with the reason"`
}

// ListGuards answers GET /v1/guards.
func (s *Resource) ListGuards(ctx context.Context, in *ListGuardsInput) (*api.StateOutput[wire.Page[wire.Guard]], error) {
	after, err := api.DecodeCursor("guard", in.Cursor)
	if err != nil {
		return nil, err
	}
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	p := api.Page[wire.Guard]{Kind: "guard", Limit: in.Limit}
	// There are few guards, so each request goes through all of them. A cursor has the prefix and, if several guards have the same prefix, the
	// reason.
	guards := map[string]wire.Guard{}
	if in.All == "true" {
		for _, g := range v.GuardedPrefixes() {
			text := api.PrefixText(g.Prefix)
			guards[cursorText(text+" "+g.Why)] = wire.Guard{Prefix: text, Why: g.Why}
		}
	}
	for g := range v.Guards() {
		w := api.WireGuard(g)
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
		if compareGuards(id, after) > 0 && !p.Add(id, func() wire.Guard { return guards[id] }) {
			break
		}
	}
	return &api.StateOutput[wire.Page[wire.Guard]]{ReadHeaders: h, Body: p.Wire()}, nil
}

// compareGuards defines the order of the ids in ListGuards: first the prefixes, then the VMs. An empty id comes before all others.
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
	p, _ := api.ParsePrefix("", prefixA)
	q, _ := api.ParsePrefix("", prefixB)
	return cmp.Or(p.Compare(q), cmp.Compare(a, b))
}

// cursorText limits an id to the length that a cursor may have.
func cursorText(s string) string { return s[:min(len(s), fsm.MaxNameBytes)] }

type addGuardInput struct {
	api.WriteInput
	Body wire.GuardRequest
}

func (s *Resource) addGuard(ctx context.Context, in *addGuardInput) (*api.ObjectOutput[wire.Guard], error) {
	in.Body.VM = text.Trim(in.Body.VM)
	fields := api.Fields{"prefix": api.At("body.prefix", in.Body.Prefix), "vm": api.At("body.vm", in.Body.VM), "note": api.At("body.note",
		nil)}
	op := fsm.PutGuard{VM: in.Body.VM, Note: in.Body.Note}
	hasPrefix, hasVM := in.Body.Prefix != "", in.Body.VM != ""
	if hasPrefix == hasVM {
		return nil, api.RefuseField("body", in.Body, "want exactly one of prefix and vm")
	}
	if in.Body.Prefix != "" {
		p, ferr := api.ParsePrefix("prefix", in.Body.Prefix)
		if ferr != nil {
			return nil, api.Refusal(ferr, fields)
		}
		op.Prefix = p
	}
	res, err := s.Propose(ctx, in.WriteInput, op, fields)
	if err != nil {
		return nil, err
	}
	return &api.ObjectOutput[wire.Guard]{WriteHeaders: api.Wrote(res, 0), Body: api.WireGuard(res.Guard)}, nil
}

type removeGuardInput struct {
	api.WriteInput
	api.ForceInput
	api.MatchInput
	Prefix string `path:"prefix" maxLength:"64" example:"192.0.2.0/24"`
}

func (s *Resource) removeGuard(ctx context.Context, in *removeGuardInput) (*api.DeletedOutput, error) {
	fields := api.Fields{"prefix": api.At("path.prefix", in.Prefix)}
	p, ferr := api.ParsePrefix("prefix", strings.TrimSuffix(in.Prefix, "/"))
	if ferr != nil {
		return nil, api.Refusal(ferr, fields)
	}
	return s.deleteGuard(ctx, in.With(in.ForceInput), in.MatchInput, fsm.DeleteGuard{Prefix: p}, fields)
}

type removeVMGuardInput struct {
	api.WriteInput
	api.ForceInput
	api.MatchInput
	VM string `path:"vm" maxLength:"255" doc:"VM id, or a name that only one VM has"`
}

func (s *Resource) removeVMGuard(ctx context.Context, in *removeVMGuardInput) (*api.DeletedOutput, error) {
	op := fsm.DeleteGuard{VM: text.Trim(in.VM)}
	return s.deleteGuard(ctx, in.With(in.ForceInput), in.MatchInput, op, api.Fields{"vm": api.At("path.vm", in.VM)})
}

func (s *Resource) deleteGuard(ctx context.Context, in api.WriteInput, match api.MatchInput, op fsm.DeleteGuard,
	fields api.Fields) (*api.DeletedOutput, error) {
	if match.IfMatch != "" {
		// An ignored condition would be worse than an error.
		return nil, api.RefuseField("header.If-Match", match.IfMatch, "protected prefixes and VMs have no conditional removal; send the request without this header")
	}
	return s.Remove(ctx, in, match, fields, func(uint64) fsm.Op { return op })
}
