package fleet

import (
	"context"
	"errors"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func noFleet() error {
	return api.Refuse(wire.CodeNotFound, "this node does not know of a fleet yet")
}

func (s *Resource) getFleet(ctx context.Context, in *api.ReadInput) (*api.RevisionOutput[wire.Fleet], error) {
	v, h, err := s.View(ctx, *in)
	if err != nil {
		return nil, err
	}
	f, ok := v.Fleet()
	if !ok {
		return nil, noFleet()
	}
	return &api.RevisionOutput[wire.Fleet]{ReadHeaders: h, ETag: api.ETag(f.Revision), Body: api.WireFleet(v, f)}, nil
}

// rotate returns the handler that begins a rotation and answers with the fleet in this node's state.
func (s *Resource) rotate(begin func(r api.Rotations, ctx context.Context, actor, from string) error) func(context.Context,
	*struct{}) (*api.BodyOutput[wire.Fleet], error) {
	return func(ctx context.Context, _ *struct{}) (*api.BodyOutput[wire.Fleet], error) {
		ctx, cancel := context.WithTimeout(ctx, s.Opts.ProposeTimeout)
		defer cancel()
		c := api.CallerOf(ctx)
		if err := begin(s.Opts.Backend, ctx, c.Actor, c.From); err != nil {
			return nil, s.rotationProblem(err)
		}
		v := s.Opts.Backend.View()
		f, ok := v.Fleet()
		if !ok {
			return nil, noFleet()
		}
		return &api.BodyOutput[wire.Fleet]{Body: api.WireFleet(v, f)}, nil
	}
}

// rotationProblem is OutcomeProblem for rotations. They need no idempotency key, because there is only one at a time.
func (s *Resource) rotationProblem(err error) error {
	if refused, ok := errors.AsType[*fsm.Error](err); ok {
		return api.Refusal(refused, nil)
	}
	if errors.Is(err, fsm.ErrUnknown) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return api.Refuse(wire.CodeUnknownOutcome, "%s; /v1/ca shows whether the rotation began, and a second one is refused while one is under way",
			err)
	}
	return s.OutcomeProblem(err, "", false)
}
