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

// ListProtectedInput is the request of GET /v1/guards.
type ListProtectedInput struct {
	api.ReadInput
	api.PageInput
	All string `query:"all" enum:"true,false" doc:"true: also prefixes that are protected because they are reserved, or belong to nodes, each with the reason"`
}

// ListProtected answers GET /v1/guards.
func (s *Resource) ListProtected(ctx context.Context, in *ListProtectedInput) (*api.StateOutput[wire.Page[wire.Guard]], error) {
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
		for _, g := range v.ProtectedPrefixes() {
			text := api.PrefixText(g.Prefix)
			guards[cursorText(text+" "+g.Why)] = wire.Guard{Prefix: text, Why: g.Why}
		}
	}
	for g := range v.Guards() {
		w := api.WireProtected(g)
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
	for _, id := range slices.SortedFunc(maps.Keys(guards), compareProtected) {
		// The guard in the cursor may have been removed since the last page.
		if compareProtected(id, after) > 0 && !p.Add(id, func() wire.Guard { return guards[id] }) {
			break
		}
	}
	return &api.StateOutput[wire.Page[wire.Guard]]{ReadHeaders: h, Body: p.Wire()}, nil
}

// compareProtected defines the order of the ids in ListProtected: first the prefixes, then the VMs. An empty id comes before all others.
func compareProtected(a, b string) int {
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

type addProtectedInput struct {
	api.WriteInput
	Body wire.GuardRequest
}

func (s *Resource) addProtected(ctx context.Context, in *addProtectedInput) (*api.ObjectOutput[wire.Guard], error) {
	in.Body.VM = text.Trim(in.Body.VM)
	fields := api.Fields{"prefix": api.At("body.prefix", in.Body.Prefix), "vm": api.At("body.vm", in.Body.VM), "note": api.At("body.note",
		nil)}
	op := fsm.PutProtected{VM: in.Body.VM, Note: in.Body.Note}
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
	return &api.ObjectOutput[wire.Guard]{WriteHeaders: api.Wrote(res, 0), Body: api.WireProtected(res.Guard)}, nil
}

type removeProtectedInput struct {
	api.WriteInput
	api.ForceInput
	api.MatchInput
	Prefix string `path:"prefix" maxLength:"64" example:"192.0.2.0/24"`
}

func (s *Resource) removeProtected(ctx context.Context, in *removeProtectedInput) (*api.DeletedOutput, error) {
	fields := api.Fields{"prefix": api.At("path.prefix", in.Prefix)}
	p, ferr := api.ParsePrefix("prefix", strings.TrimSuffix(in.Prefix, "/"))
	if ferr != nil {
		return nil, api.Refusal(ferr, fields)
	}
	return s.deleteProtected(ctx, in.With(in.ForceInput), in.MatchInput, fsm.DeleteProtected{Prefix: p}, fields)
}

type removeProtectedVMInput struct {
	api.WriteInput
	api.ForceInput
	api.MatchInput
	VM string `path:"vm" maxLength:"255" doc:"VM id, or a name that only one VM has"`
}

func (s *Resource) removeProtectedVM(ctx context.Context, in *removeProtectedVMInput) (*api.DeletedOutput, error) {
	op := fsm.DeleteProtected{VM: text.Trim(in.VM)}
	return s.deleteProtected(ctx, in.With(in.ForceInput), in.MatchInput, op, api.Fields{"vm": api.At("path.vm", in.VM)})
}

func (s *Resource) deleteProtected(ctx context.Context, in api.WriteInput, match api.MatchInput, op fsm.DeleteProtected,
	fields api.Fields) (*api.DeletedOutput, error) {
	if match.IfMatch != "" {
		// An ignored condition would be worse than an error.
		return nil, api.RefuseField("header.If-Match", match.IfMatch, "protected prefixes and VMs have no conditional removal; send the request without this header")
	}
	return s.Remove(ctx, in, match, fields, func(uint64) fsm.Op { return op })
}
