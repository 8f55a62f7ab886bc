package harms

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/harm"
)

const listPath, dismissPath = "/v1/harm", "/v1/harm/dismiss"

type harmList struct {
	Items []harmCase `json:"items" nullable:"false" doc:"The latest first"`
}

type harmCase struct {
	ID       string    `json:"id" example:"h3f2a9c01de"`
	Since    time.Time `json:"since" doc:"When it was recorded"`
	VM       string    `json:"vm,omitempty" doc:"The id of the affected VM"`
	Accounts []string  `json:"accounts,omitempty" doc:"The affected customers"`
	Text     string    `json:"text" doc:"Who is affected, and how"`
	Command  string    `json:"command,omitempty" doc:"The command line that helps"`
}

type harmDismissal struct {
	IDs []string `json:"ids" nullable:"false" minItems:"1" maxItems:"250"`
}

// maxDismissed is maxItems of harmDismissal.IDs.
const maxDismissed = 250

type dismissInput struct {
	api.WriteInput
	Body harmDismissal
}

type output = feature.Output[harmList]

func (s *service) routes() []api.Route {
	return []api.Route{
		api.Get(listPath, "list-harm", "List the known harm that is neither gone nor dismissed", fsm.ScopeViewer,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*output, error) {
				return s.list(f.View(), nil), nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: dismissPath, ID: "dismiss-harm", Scope: fsm.ScopeAdmin,
			Codes: []wire.Code{wire.CodeRevision}, Summary: "Stop reporting cases of known harm, and list the remaining ones",
		}, s.dismiss),
	}
}

func (s *service) list(view *fsm.View, except []string) *output {
	out := &output{Body: harmList{Items: []harmCase{}}}
	for _, e := range harm.Open(view, s.node.Now()) {
		if !slices.Contains(except, e.ID) {
			out.Body.Items = append(out.Body.Items, harmCase{
				ID: e.ID, Since: e.Since, VM: e.Target.VM, Accounts: e.Accounts(view), Text: e.Describe(view), Command: e.Command,
			})
		}
	}
	return out
}

func (s *service) dismiss(ctx context.Context, f api.Fleet, in *dismissInput) (*output, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	var ops []fsm.Op
	for _, id := range slices.Compact(slices.Sorted(slices.Values(in.Body.IDs))) {
		o, _ := harm.Records.Object(view, id)
		h, known := harm.Records.Decode(o)
		if !known {
			return nil, api.RefuseField("body.ids", id, "no such case: %q. It may be resolved already; nothing was dismissed", id)
		}
		h.Dismissed = true
		ops = append(ops, harm.Records.Put(id, h, o))
	}
	res, err := f.Propose(ctx, in.WriteInput, fsm.Batch{Ops: ops, Atomic: true}, api.Fields{})
	if err != nil {
		return nil, err
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return nil, api.Refusal(item.Err, api.Fields{})
		}
	}
	return s.list(view, in.Body.IDs), nil
}
