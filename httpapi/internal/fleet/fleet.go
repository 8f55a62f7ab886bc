package fleet

import (
	"context"
	"crypto/x509"
	"errors"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/pki"
)

func (s *Resource) listJoinTokens(ctx context.Context, in *api.ListInput) (*api.StateOutput[wire.Page[wire.JoinToken]], error) {
	v, h, err := s.View(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	id := func(t *fsm.JoinToken) string { return t.ID }
	p, err := api.Paginate(in.PageInput, "join-token", api.Behind(v.JoinTokens(), id), id,
		func(t *fsm.JoinToken) wire.JoinToken { return api.WireJoinToken(t, s.Clock()) })
	return &api.StateOutput[wire.Page[wire.JoinToken]]{ReadHeaders: h, Body: p}, err
}

const defaultJoinTokenTTL = 15 * time.Minute

// createJoinTokenInput has no Idempotency-Key, because the secret is not stored, so the first answer could not be repeated.
type createJoinTokenInput struct{ Body wire.JoinTokenRequest }

func (s *Resource) createJoinToken(ctx context.Context, in *createJoinTokenInput) (*api.ObjectOutput[wire.NewJoinToken], error) {
	ttl := defaultJoinTokenTTL
	if in.Body.TTL != "" {
		var err error
		if ttl, err = wire.ParseDuration(in.Body.TTL); err != nil {
			return nil, api.RefuseField("body.ttl", in.Body.TTL, `is not a valid duration, which looks like "15m" or "2h"`)
		}
	}
	token, err := s.newJoinToken()
	if err != nil {
		return nil, err
	}
	op := fsm.CreateJoinToken{ID: token.ID(), Hash: token.SecretHash(), Node: in.Body.Node, Zone: in.Body.Zone, TTL: ttl, Again: in.Body.Again}
	res, err := s.Propose(ctx, api.WriteInput{}, op, api.Fields{
		"node": api.At("body.node", in.Body.Node), "zone": api.At("body.zone", in.Body.Zone), "ttl": api.At("body.ttl", in.Body.TTL),
	})
	if err != nil {
		return nil, err
	}
	out := &api.ObjectOutput[wire.NewJoinToken]{
		WriteHeaders: api.WriteHeaders{Index: res.Index}, Body: wire.NewJoinToken{JoinToken: api.WireJoinToken(res.JoinToken, s.Clock()),
			Token: token.Text()},
	}
	if self, ok := s.Opts.Backend.View().Node(s.Opts.Backend.Status().Node); ok {
		out.Body.Address = self.Address
	}
	return out, nil
}

// newJoinToken returns a token with the hash of the authority that is current on this node. A newer authority that this node does not know
// yet does no harm, because members present all trusted ones.
func (s *Resource) newJoinToken() (pki.JoinToken, error) {
	f, ok := s.Opts.Backend.View().Fleet()
	if !ok {
		return pki.JoinToken{}, noFleet()
	}
	ca, _ := f.CurrentCA()
	cert, err := x509.ParseCertificate(ca.Certificate)
	if err != nil {
		return pki.JoinToken{}, api.Refuse(wire.CodeInternal, "the fleet's authority can't be read")
	}
	return pki.NewJoinToken(pki.KeyHash(cert)), nil
}

func noFleet() error {
	return api.Refuse(wire.CodeNotFound, "this node does not know of a fleet yet")
}

func (s *Resource) deleteJoinToken(ctx context.Context, in *api.IDInput) (*api.DeletedOutput, error) {
	return s.Remove(ctx, in.WriteInput, api.MatchInput{}, api.Fields{"id": api.At("path.id", in.ID)},
		func(uint64) fsm.Op { return fsm.DeleteJoinToken{ID: in.ID} })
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
