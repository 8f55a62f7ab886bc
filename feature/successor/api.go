package successor

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Successors is the body of GET /v1/successors.
type Successors struct {
	Follow
	Items []Successor `json:"items" nullable:"false" doc:"Open questions with blocks first, then the newest"`
}

// Successor is a VM that has replaced one that is gone.
type Successor struct {
	VM       string    `json:"vm" doc:"Id of the new VM"`
	Name     string    `json:"name" doc:"Name of the new VM"`
	Gone     string    `json:"gone" doc:"Id of the old VM, which is gone, or was left behind by a change of id. Equal to vm if the id was reused: then the old blocks and settings apply until somebody declines"`
	Same     []string  `json:"same" nullable:"false" enum:"name,mac,address" doc:"What both have in common"`
	Since    time.Time `json:"since" doc:"When the successor was found"`
	State    string    `json:"state" enum:"asked,following,followed,declined" doc:"asked: somebody has to accept or decline. following, followed: blocks, owner and settings are being transferred, or were"`
	Blocks   []string  `json:"blocks" nullable:"false" doc:"Ids of the open blocks on the old VM"`
	Owner    string    `json:"owner,omitempty" doc:"Owner of the old VM, if the new one has none"`
	Settings []string  `json:"settings,omitempty" nullable:"false" doc:"Settings of the old VM that the new one lacks" example:"[\"ceilings\"]"`
	By       string    `json:"by,omitempty" doc:"Who accepted or declined, or the billing system whose service has passed to the new VM; missing if the setting decided"`
	Why      string    `json:"why,omitempty" hide:"quotes" doc:"Why a block, the owner or a setting can't be transferred"`
}

// text describes what the old VM had and the new one lacks.
func (s *Successor) text() string {
	name := cmp.Or(s.Name, s.VM)
	if name != s.VM {
		name += " (" + s.VM + ")"
	}
	if s.reusesID() {
		return s.reuseText(name)
	}
	var lacks []string
	if len(s.Blocks) > 0 {
		lacks = append(lacks, "is not blocked by "+strings.Join(s.Blocks, ", "))
	}
	if s.Owner != "" {
		lacks = append(lacks, "has no owner (before: "+s.Owner+")")
	}
	if len(s.Settings) > 0 {
		lacks = append(lacks, "lacks its settings ("+strings.Join(s.Settings, ", ")+")")
	}
	relation := "has replaced"
	if strings.HasPrefix(s.Gone, s.VM+":") {
		relation = "has the id of the archived"
	}
	text := fmt.Sprintf("VM %s %s %s, but %s", name, relation, s.Gone, strings.Join(lacks, " and "))
	if s.Why != "" {
		text += " (" + s.Why + ")"
	}
	return text
}

// successors returns the VMs that have replaced others, the most urgent first. If nobody has accepted or declined yet, a VM is only
// included while it lacks something of the old VM.
func successors(b *belongings, now time.Time) []Successor {
	view, out := b.view, append([]Successor{}, reusedIDs(b, now)...)
	for o, f := range kindFormer.All(view) {
		gone, _ := view.VM(o.ID)
		vm, known := view.VM(f.VM)
		if f.State == stateAlone || gone == nil || !known || !isThere(vm) {
			continue
		}
		lacks := b.missing(gone, vm)
		if f.State == stateAsked && (!lacks.any() || f.Service == "" && startsAfresh(view, gone, vm)) {
			continue
		}
		s := Successor{
			VM: vm.ID, Name: vm.Name, Gone: o.ID, Same: append([]string{}, f.Same...), Since: f.Since, State: f.State,
			Blocks: []string{}, Owner: lacks.owner, Settings: lacks.settings, By: f.By, Why: f.Why,
		}
		for _, block := range lacks.blocks {
			s.Blocks = append(s.Blocks, block.ID)
		}
		out = append(out, s)
	}
	slices.SortStableFunc(out, func(a, b Successor) int { return cmp.Or(b.urgency()-a.urgency(), b.Since.Compare(a.Since)) })
	return out
}

// urgency is highest for a question about a VM that may be cut off for another customer, and 0 if no block depends on an answer.
func (s *Successor) urgency() int {
	switch {
	case s.State != stateAsked || len(s.Blocks) == 0:
		return 0
	case s.reusesID():
		return 2
	}
	return 1
}

type output = feature.Output[Successors]

func (w *worker) show(view *fsm.View) *output {
	return &output{Body: Successors{Follow: Follow{followOf(view)}, Items: successors(&belongings{view: view}, w.node.Now())}}
}

func (w *worker) routes() []api.Route {
	return []api.Route{
		api.Get("/v1/successors", "list-successors", "List VMs that have replaced others", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*output, error) { return w.show(f.View()), nil }),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: "/v1/successors", ID: "put-successors", Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
			Summary: "Set when blocks, owner and settings of a VM are transferred to its successor without asking",
		}, w.putFollow),
		w.decision("accept", stateFollows, "Transfer the blocks, the owner and the settings of the old VM to the new one"),
		w.decision("decline", stateDeclined, "Decide that the new VM has nothing to do with the old one"),
	}
}

type followInput struct {
	api.WriteInput
	Body Follow
}

func (w *worker) putFollow(ctx context.Context, f api.Fleet, in *followInput) (*output, error) {
	slices.Sort(in.Body.Follow)
	in.Body.Follow = slices.Compact(in.Body.Follow)
	if _, err := f.Propose(ctx, in.WriteInput, kindFollow.Put(ofFleet, in.Body, nil), api.Fields{}); err != nil {
		return nil, err
	}
	return w.show(f.View()), nil
}

type decisionInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"255" doc:"The new or the old VM: its id, or a name that only one VM has"`
}

// decision returns the route by which somebody accepts or declines that all of an old VM is transferred to a new one.
func (w *worker) decision(verb, state, summary string) api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPost, Path: "/v1/successors/{id}/" + verb, ID: verb + "-successor", Summary: summary, Scope: fsm.ScopeOperator,
		Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade},
	}, func(ctx context.Context, f api.Fleet, in *decisionInput) (*output, error) {
		vm, refused := f.View().ResolveVM("id", in.ID)
		if refused != nil {
			return nil, api.Refusal(refused, api.Fields{"id": {Location: "path.id", Value: in.ID}})
		}
		var ops []fsm.Op
		by, retried := f.Caller(ctx), f.Answered(ctx, in.Key) // retried: the caller has decided the same before, so it succeeds again
		reused := vm.Predecessor != nil && isThere(vm)        // other questions about the VM depend on this one, so they stay open
		if reused {
			ops = append(ops, decideReuse(vm, state))
		}
		for _, s := range successors(&belongings{view: f.View()}, w.node.Now()) {
			if reused || s.VM != vm.ID && s.Gone != vm.ID {
				continue
			}
			o, _ := kindFormer.Object(f.View(), s.Gone)
			predecessor, ok := kindFormer.Decode(o)
			retried = retried || predecessor.By == by && (predecessor.State == stateDeclined) == (state == stateDeclined)
			if !ok || predecessor.State != stateAsked {
				continue
			}
			predecessor.State, predecessor.By, predecessor.Why = state, by, ""
			ops = append(ops, kindFormer.Put(s.Gone, predecessor, o))
		}
		switch {
		case len(ops) == 0 && !retried:
			return nil, api.Refuse(wire.CodeNotFound, "there is no open question about VM %s; see palisade successor ls", vm.ID)
		case len(ops) > 0:
			res, err := f.Propose(ctx, in.WriteInput, fsm.Batch{Ops: ops, Atomic: true}, api.Fields{})
			if err != nil {
				return nil, err
			}
			for _, item := range res.Items {
				if item.Err != nil && item.Err.Code != fsm.CodeAborted {
					return nil, api.Refusal(item.Err, api.Fields{})
				}
			}
		}
		return w.show(f.View()), nil
	})
}
