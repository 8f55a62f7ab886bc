// Package keys replaces every key that a voter's disk or a backup holds, and lists the secrets that only the admin can change.
// internal/state/sealed/DESIGN.md explains the design.
package keys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/sealed"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "keys", Subcommands: map[string]any{"keys": &commands{}}, New: func(n feature.Node) feature.Parts {
		s := service{&n}
		topic, answer := askStatus.By(s.answer)
		loop := reconcile.Loop{
			Node: &n, Events: func(e *fsm.Event) bool { return e.Fleet != nil }, Reconcile: s.replace,
			Every: time.Minute, While: rotated, // a feature may store its first key just after the rotation, still under the old seal key
		}
		monitor := &rotationMonitor{node: &n}
		return feature.Parts{
			Leading:  []feature.Loop{{Name: "replace", Run: loop.Run}, {Name: "monitor", Run: monitor.run}},
			Problems: []feature.Problem{monitor.problem()},
			Answers:  map[string]fsm.Answerer{topic: answer},
			Routes: []api.Route{
				api.Get("/v1/keys", "keys", "Show how far a rotation of all keys is, and which secrets must be changed", fsm.ScopeAdmin, s.show),
				api.Handle(api.Operation{
					Method: http.MethodPost, Path: "/v1/keys/rotate", ID: "rotate-keys", Scope: fsm.ScopeAdmin,
					Codes:   []wire.Code{wire.CodeUpgrade, wire.CodeConflict},
					Summary: "Begin to replace all keys, unless that is under way",
				}, s.rotate),
			},
		}
	}}
}

type service struct{ node *feature.Node }

func rotated(view *fsm.View) bool {
	f, ok := view.Fleet()
	return ok && f.SealKey.Generation > 0
}

// replace makes new keys for the features whose keys were sealed with an earlier seal key.
func (s service) replace(ctx context.Context) (_ time.Duration, failed error) {
	view := s.node.View()
	if !rotated(view) {
		return reconcile.Idle, nil
	}
	for kind := range sealed.Kinds() {
		op, err := kind.Replacement(view, s.node.Secrets)
		if op != nil && err == nil {
			_, err = s.node.Commit(ctx, "node:"+s.node.ID, op)
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("replace the %s: %w", kind.Title, err))
		}
	}
	return reconcile.Idle, failed
}

type rotateInput struct {
	Body *rotationRequest
}

type rotationRequest struct {
	Again bool `json:"again,omitempty" doc:"Start over, also if a rotation is under way"`
}

type keyRotation struct {
	Generation uint64 `json:"generation" doc:"The number of this rotation"`
	Resumed    bool   `json:"resumed" doc:"It was already under way"`
}

// rotate replaces the seal key, from which all other steps follow. A rotation that is under way begins anew only if a node was retired
// meanwhile, because that node may have the new keys.
func (s service) rotate(ctx context.Context, f api.Fleet, in *rotateInput) (*feature.Output[keyRotation], error) {
	shown, err := s.show(ctx, f, nil)
	if err != nil {
		return nil, err
	}
	status, again := shown.Body, in.Body != nil && in.Body.Again
	out := keyRotation{Generation: status.Generation, Resumed: status.resumes(again)}
	if !out.Resumed {
		out.Generation++
		res, err := f.Repeat(ctx, fsm.ReplaceSealKey{Generation: out.Generation})
		if err != nil {
			return nil, err
		}
		if res.Err != nil {
			return nil, api.Refusal(res.Err, nil)
		}
	}
	return &feature.Output[keyRotation]{Body: out}, nil
}

// resumes reports whether a request to rotate would only continue the rotation that is under way.
func (s *keyStatus) resumes(again bool) bool {
	return s.Generation > 0 && !s.Done && len(s.RetiredSince) == 0 && !again
}

// caPending reports whether a CA from before the last rotation of the seal key is still trusted. The oldest CA comes first.
func caPending(f *fsm.Fleet) bool { return f.CAs[0].Index < f.SealKey.Index }
