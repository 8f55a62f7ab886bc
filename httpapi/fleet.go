package httpapi

import (
	"context"
	"crypto/x509"
	"errors"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/pki"
)

func (s *fleetResource) listJoinTokens(ctx context.Context, in *listInput) (*stateOutput[wire.Page[wire.JoinToken]], error) {
	v, h, err := s.view(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	id := func(t *fsm.JoinToken) string { return t.ID }
	p, err := Paginate(in.PageInput, "join-token", behind(v.JoinTokens(), id), id,
		func(t *fsm.JoinToken) wire.JoinToken { return wireJoinToken(t, s.clock()) })
	return &stateOutput[wire.Page[wire.JoinToken]]{h, p}, err
}

const defaultJoinTokenTTL = 15 * time.Minute

// createJoinTokenInput has no Idempotency-Key, because the secret is not stored, so the first answer could not be repeated.
type createJoinTokenInput struct{ Body wire.JoinTokenRequest }

func (s *fleetResource) createJoinToken(ctx context.Context, in *createJoinTokenInput) (*objectOutput[wire.NewJoinToken], error) {
	ttl := defaultJoinTokenTTL
	if in.Body.TTL != "" {
		var err error
		if ttl, err = wire.ParseDuration(in.Body.TTL); err != nil {
			return nil, RefuseField("body.ttl", in.Body.TTL, `is not a valid duration, which looks like "15m" or "2h"`)
		}
	}
	token, err := s.newJoinToken()
	if err != nil {
		return nil, err
	}
	op := fsm.CreateJoinToken{ID: token.ID(), Hash: token.SecretHash(), Node: in.Body.Node, Zone: in.Body.Zone, TTL: ttl, Again: in.Body.Again}
	res, err := s.propose(ctx, WriteInput{}, op, sent{
		"node": at("body.node", in.Body.Node), "zone": at("body.zone", in.Body.Zone), "ttl": at("body.ttl", in.Body.TTL),
	})
	if err != nil {
		return nil, err
	}
	out := &objectOutput[wire.NewJoinToken]{
		WriteHeaders{Index: res.Index}, wire.NewJoinToken{JoinToken: wireJoinToken(res.JoinToken, s.clock()), Token: token.Text()},
	}
	if self, ok := s.opts.Backend.View().Node(s.opts.Backend.Status().Node); ok {
		out.Body.Address = self.Address
	}
	return out, nil
}

// newJoinToken returns a token with the hash of the authority that is current on this node. A newer authority that this node does not know
// yet does no harm, because members present all trusted ones.
func (s *fleetResource) newJoinToken() (pki.JoinToken, error) {
	f, ok := s.opts.Backend.View().Fleet()
	if !ok {
		return pki.JoinToken{}, noFleet()
	}
	ca, _ := f.CurrentCA()
	cert, err := x509.ParseCertificate(ca.Certificate)
	if err != nil {
		return pki.JoinToken{}, Refuse(wire.CodeInternal, "the fleet's authority can't be read")
	}
	return pki.NewJoinToken(pki.KeyHash(cert)), nil
}

func noFleet() error {
	return Refuse(wire.CodeNotFound, "this node does not know of a fleet yet")
}

func (s *fleetResource) deleteJoinToken(ctx context.Context, in *idInput) (*deletedOutput, error) {
	return s.remove(ctx, in.WriteInput, MatchInput{}, sent{"id": at("path.id", in.ID)},
		func(uint64) fsm.Op { return fsm.DeleteJoinToken{ID: in.ID} })
}

func (s *fleetResource) getFleet(ctx context.Context, in *ReadInput) (*revisionOutput[wire.Fleet], error) {
	v, h, err := s.view(ctx, *in)
	if err != nil {
		return nil, err
	}
	f, ok := v.Fleet()
	if !ok {
		return nil, noFleet()
	}
	return &revisionOutput[wire.Fleet]{h, ETag(f.Revision), wireFleet(v, f)}, nil
}

// rotate returns the handler that begins a rotation and answers with the fleet in this node's state.
func (s *fleetResource) rotate(begin func(r Rotations, ctx context.Context, actor, from string) error) func(context.Context,
	*struct{}) (*bodyOutput[wire.Fleet], error) {
	return func(ctx context.Context, _ *struct{}) (*bodyOutput[wire.Fleet], error) {
		ctx, cancel := context.WithTimeout(ctx, s.opts.ProposeTimeout)
		defer cancel()
		c := callerOf(ctx)
		if err := begin(s.opts.Backend, ctx, c.actor, c.from); err != nil {
			return nil, s.rotationProblem(err)
		}
		v := s.opts.Backend.View()
		f, ok := v.Fleet()
		if !ok {
			return nil, noFleet()
		}
		return &bodyOutput[wire.Fleet]{wireFleet(v, f)}, nil
	}
}

// rotationProblem is outcomeProblem for rotations. They need no idempotency key, because there is only one at a time.
func (s *fleetResource) rotationProblem(err error) error {
	if refused, ok := errors.AsType[*fsm.Error](err); ok {
		return Refusal(refused, nil)
	}
	if errors.Is(err, fsm.ErrUnknown) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return Refuse(wire.CodeUnknownOutcome, "%s; /v1/ca shows whether the rotation began, and a second one is refused while one is under way",
			err)
	}
	return s.outcomeProblem(err, "", false)
}
