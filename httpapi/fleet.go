package httpapi

import (
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/pki"
)

// Rotations replaces the keys of the fleet. Both methods block until the rotation has begun. They return a refusal as an *fsm.Error, and
// fsm.ErrUnavailable without a leader.
type Rotations interface {
	RotateCA(ctx context.Context, actor, from string) error
	RotateGossipKey(ctx context.Context, actor, from string) error
}

func (s *Server) listJoinTokens(ctx context.Context, in *listInput) (*stateOutput[wire.Page[wire.JoinToken]], error) {
	v, h, err := s.view(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	id := func(t *fsm.JoinToken) string { return t.ID }
	p, err := Paginate(in.PageInput, "join-token", behind(v.JoinTokens(), id), id,
		func(t *fsm.JoinToken) wire.JoinToken { return wireJoinToken(t, s.clock()) })
	return &stateOutput[wire.Page[wire.JoinToken]]{h, p}, err
}

func wireJoinToken(t *fsm.JoinToken, now time.Time) wire.JoinToken {
	state := "open"
	switch {
	case t.UsedBy != "":
		state = "used"
	case !now.Before(t.ExpiresAt):
		state = "expired"
	}
	return wire.JoinToken{
		ID: t.ID, Node: t.Node, Zone: t.Zone, Again: t.Again, State: state, CreatedAt: t.CreatedAt, ExpiresAt: t.ExpiresAt,
		Actor: t.Actor, UsedBy: t.UsedBy, UsedAt: t.UsedAt,
	}
}

const defaultJoinTokenTTL = 15 * time.Minute

// createJoinTokenInput has no Idempotency-Key, because the secret is not stored, so the first answer could not be repeated.
type createJoinTokenInput struct{ Body wire.JoinTokenRequest }

func (s *Server) createJoinToken(ctx context.Context, in *createJoinTokenInput) (*objectOutput[wire.NewJoinToken], error) {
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
	}.just)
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
func (s *Server) newJoinToken() (pki.JoinToken, error) {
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

func (s *Server) deleteJoinToken(ctx context.Context, in *idInput) (*deletedOutput, error) {
	return s.remove(ctx, in.WriteInput, MatchInput{}, sent{"id": at("path.id", in.ID)},
		func(uint64) fsm.Op { return fsm.DeleteJoinToken{ID: in.ID} })
}

func (s *Server) getFleet(ctx context.Context, in *ReadInput) (*revisionOutput[wire.Fleet], error) {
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

func wireFleet(v *fsm.View, f *fsm.Fleet) wire.Fleet {
	out := wire.Fleet{
		ID: f.ID, Epoch: f.Epoch, FormedAt: f.FormedAt, Revision: f.Revision,
		Authorities: []wire.Authority{}, Awaiting: append([]string{}, v.AwaitingCA()...),
		GossipKeys: each(f.GossipKeys, func(k fsm.GossipKey) wire.GossipKey { return wire.GossipKey{ID: k.ID, State: string(k.State)} }),
	}
	if f.Since.Index != 0 {
		out.Since = &wire.Epoch{At: f.Since.At, Node: f.Since.Node, How: string(f.Since.How), Settled: f.Since.Settled >= f.Epoch}
	}
	for _, ca := range f.CAs {
		a := wire.Authority{SHA256: ca.ID, State: string(ca.State), Certificate: string(pki.EncodeChain([][]byte{ca.Certificate}))}
		if cert, err := x509.ParseCertificate(ca.Certificate); err == nil {
			h := pki.KeyHash(cert)
			a.SHA256, a.NotAfter = hex.EncodeToString(h[:]), cert.NotAfter
		}
		out.Authorities = append(out.Authorities, a)
	}
	return out
}

// rotate returns the handler that begins a rotation and answers with the fleet in this node's state.
func rotate(begin func(r Rotations, ctx context.Context, actor, from string) error) func(*Server, context.Context,
	*struct{}) (*bodyOutput[wire.Fleet], error) {
	return func(s *Server, ctx context.Context, _ *struct{}) (*bodyOutput[wire.Fleet], error) {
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
func (s *Server) rotationProblem(err error) error {
	if refused, ok := errors.AsType[*fsm.Error](err); ok {
		return Refusal(refused, nil)
	}
	if errors.Is(err, fsm.ErrUnknown) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return Refuse(wire.CodeUnknownOutcome, "%s; /v1/ca shows whether the rotation began, and a second one is refused while one is under way",
			err)
	}
	return s.outcomeProblem(err, "", false)
}
