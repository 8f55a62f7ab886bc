package fleet

import (
	"context"
	"crypto/x509"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/pki"
)

func (s *Resource) listJoinTokens(ctx context.Context, in *api.ListInput) (*api.StateOutput[wire.Page[wire.JoinToken]], error) {
	v, h, err := s.View(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	all := joinTokens(v, s.Clock())
	id := func(t wire.JoinToken) string { return t.ID }
	p, err := api.Paginate(in.PageInput, "join-token", api.Behind(slices.Values(all), id), id,
		func(t wire.JoinToken) wire.JoinToken { return t })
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
	op := fsm.CreateJoinToken{
		ID: token.ID(), Hash: token.SecretHash(), TTL: ttl,
		Node: in.Body.Node, Zone: in.Body.Zone, Again: in.Body.Again, Remote: in.Body.Remote,
	}
	res, err := s.storeJoinToken(ctx, op, &in.Body)
	if err != nil {
		return nil, err
	}
	out := &api.ObjectOutput[wire.NewJoinToken]{WriteHeaders: api.WriteHeaders{Index: res.Index}, Body: wire.NewJoinToken{
		JoinToken: api.WireJoinToken(res.JoinToken, s.Clock()), Token: token.WithAddresses(s.memberAddresses()).Text(),
	}}
	if in.Body.Uses > 1 {
		out.Body.Uses = in.Body.Uses
	}
	if self, ok := s.Opts.Backend.View().Node(s.Opts.Backend.Status().Node); ok {
		out.Body.Address = self.Address
	}
	return out, nil
}

// newJoinToken returns a token with the key hash of the certificate authority that this node knows as current. The token also works if the
// fleet already has a newer authority, because members show a joining node all the authorities that they trust.
func (s *Resource) newJoinToken() (pki.JoinToken, error) {
	f, ok := s.Opts.Backend.View().Fleet()
	if !ok {
		// Right after init, the leader has not stored the fleet yet. Clients retry this code.
		return pki.JoinToken{}, api.Refuse(wire.CodeNotReady, "this node does not know of a fleet yet; try again")
	}
	ca, _ := f.CurrentCA()
	cert, err := x509.ParseCertificate(ca.Certificate)
	if err != nil {
		return pki.JoinToken{}, api.Refuse(wire.CodeInternal, "the fleet's CA can't be read")
	}
	return pki.NewJoinToken(pki.KeyHash(cert)), nil
}

func (s *Resource) deleteJoinToken(ctx context.Context, in *idInput) (*api.DeletedOutput, error) {
	var op fsm.Op = fsm.DeleteJoinToken{ID: in.ID}
	v, err := s.StrongView(ctx) // this node must know all parts of the token, or some would stay valid
	if err != nil {
		return nil, err
	}
	if first, known := v.JoinToken(in.ID); known {
		var all fsm.Batch
		for t := range v.JoinTokens() {
			if t.Hash == first.Hash {
				all.Ops = append(all.Ops, fsm.DeleteJoinToken{ID: t.ID})
			}
		}
		if len(all.Ops) > 1 {
			op = all
		}
	}
	return s.Remove(ctx, in.WriteInput, api.MatchInput{}, api.Fields{"id": api.At("path.id", in.ID)}, func(uint64) fsm.Op { return op })
}

// A token for several nodes is stored in parts: one token for each node, all with the same hash. The id of the first part is the id of the
// whole token.

// storeJoinToken stores all parts of a token, and returns the result of the first.
func (s *Resource) storeJoinToken(ctx context.Context, op fsm.CreateJoinToken, in *wire.JoinTokenRequest) (fsm.Result, error) {
	fields := api.Fields{
		"node": api.At("body.node", in.Node), "zone": api.At("body.zone", in.Zone), "ttl": api.At("body.ttl", in.TTL),
		"remote": api.At("body.remote", in.Remote),
	}
	if in.Uses <= 1 {
		return s.Propose(ctx, api.WriteInput{}, op, fields)
	}
	if in.Node != "" || in.Again {
		return fsm.Result{}, api.RefuseField("body.uses", in.Uses, "a token for one named node can be used only once")
	}
	all := fsm.Batch{Ops: []fsm.Op{op}, Atomic: true}
	for i := 2; i <= in.Uses; i++ {
		part := op
		part.ID += "-" + strconv.Itoa(i)
		all.Ops = append(all.Ops, part)
	}
	res, err := s.Propose(ctx, api.WriteInput{}, all, fields)
	if err != nil {
		return res, err
	}
	if i := slices.IndexFunc(res.Items, func(r fsm.Result) bool { return r.Err != nil && r.Err.Code != fsm.CodeAborted }); i >= 0 {
		return res, api.Refusal(res.Items[i].Err, fields)
	}
	return res.Items[0], nil
}

// joinTokens returns all tokens, sorted by id. The parts of a token for several nodes are merged into one entry.
func joinTokens(v *fsm.View, now time.Time) (all []wire.JoinToken) {
	places := map[[32]byte]int{}
	for t := range v.JoinTokens() {
		part := api.WireJoinToken(t, now)
		i, seen := places[t.Hash]
		if !seen || !strings.HasPrefix(t.ID, all[i].ID+"-") {
			places[t.Hash], all = len(all), append(all, part)
			continue
		}
		whole := &all[i]
		if whole.Uses == 0 && whole.UsedBy != "" {
			whole.Used = 1
		}
		whole.Uses = max(whole.Uses, 1) + 1
		if part.UsedBy != "" {
			whole.Used++
		} else {
			whole.State = part.State
		}
	}
	return all
}

// memberAddresses returns the peer addresses of this node and of up to two others that are alive.
func (s *Resource) memberAddresses() (addresses []string) {
	const limit = 3
	v := s.Opts.Backend.View()
	for _, m := range s.Opts.Backend.Members() {
		switch n, known := v.Node(m.ID); {
		case !known || n.Address == "":
		case m.Self:
			addresses = slices.Insert(addresses, 0, n.Address)
		case m.Alive:
			addresses = append(addresses, n.Address)
		}
	}
	return addresses[:min(len(addresses), limit)]
}
