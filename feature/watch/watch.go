// Package watch lets an admin tell all nodes to only watch: blocks are accepted and shown, and no packet is touched. The agent of each node
// does the rest; see fsm.ObjectPassive.
package watch

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

const path = "/v1/watch-only"

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "watch", Commands: &commands{}, New: func(feature.Node) feature.Parts {
		return feature.Parts{Routes: []api.Route{
			api.Get(path, "get-watch-only", "Show whether the fleet only watches, and which nodes enforce", fsm.ScopeViewer,
				func(_ context.Context, f api.Fleet, _ *struct{}) (*output, error) { return show(f.View()), nil }),
			api.Handle(api.Operation{
				Method: http.MethodPut, Path: path, ID: "put-watch-only", Scope: fsm.ScopeAdmin,
				Summary: "Make all nodes only watch, or enforce again; they follow within a second",
			}, set),
		}}
	}}
}

// watchOnly has the fleet's setting, and the mode that each node is actually in.
type watchOnly struct {
	On        bool     `json:"on" doc:"All nodes are to only watch"`
	Enforcing []string `json:"enforcing" nullable:"false" doc:"Nodes that enforce blocks, or have not reported otherwise"`
	Watching  []string `json:"watching" nullable:"false" doc:"Nodes that only watch, by this setting or by their config"`
	Bypassed  []string `json:"bypassed" nullable:"false" doc:"Nodes on which root has taken Palisade out of the packet path"`
}

type watchOnlyRequest struct {
	On bool `json:"on" doc:"true: no node touches a packet. false: all blocks come into force"`
}

type input struct {
	api.WriteInput
	Body watchOnlyRequest
}

type output struct{ Body watchOnly }

func show(view *fsm.View) *output {
	out := watchOnly{On: view.WatchOnly(), Enforcing: []string{}, Watching: []string{}, Bypassed: []string{}}
	for n := range view.Members() {
		switch p, passive := view.Passive(n.ID); {
		case !passive:
			out.Enforcing = append(out.Enforcing, n.ID)
		case p.Bypass:
			out.Bypassed = append(out.Bypassed, n.ID)
		default:
			out.Watching = append(out.Watching, n.ID)
		}
	}
	return &output{out}
}

func set(ctx context.Context, f api.Fleet, in *input) (*output, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	if view.WatchOnly() == in.Body.On {
		return show(view), nil
	}
	var op fsm.Op = fsm.DeleteObject{Kind: fsm.ObjectPassive, ID: fsm.PassiveFleet}
	if in.Body.On {
		op = fsm.PutObject{Kind: fsm.ObjectPassive, ID: fsm.PassiveFleet, Data: `{"watch_only":true}`}
	}
	if _, err := f.Propose(ctx, in.WriteInput, op, api.Fields{}); err != nil {
		return nil, err
	}
	return show(f.View()), nil
}
