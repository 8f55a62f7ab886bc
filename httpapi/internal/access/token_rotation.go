package access

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const defaultOverlap = "7d"

// rotateTokenInput has no Idempotency-Key, because the secret is not stored, so the first answer could not be repeated.
type rotateTokenInput struct {
	Name string `path:"name" maxLength:"64" example:"billing"`
	Body wire.TokenRotation
}

func (s *Resource) rotateToken(ctx context.Context, in *rotateTokenInput) (*api.ObjectOutput[wire.NewToken], error) {
	if p := api.CheckTime("body.expires_at", in.Body.ExpiresAt); p != nil {
		return nil, p
	}
	hasExpiry := !in.Body.ExpiresAt.IsZero()
	if hasExpiry && in.Body.NeverExpires {
		return nil, api.RefuseField("body.never_expires", true, "give either expires_at or never_expires")
	}
	text, hash := api.NewToken()
	op := fsm.RotateToken{Name: in.Name, Hash: hash, SetExpiry: hasExpiry || in.Body.NeverExpires, ExpiresAt: in.Body.ExpiresAt}
	if overlap := cmp.Or(in.Body.Overlap, defaultOverlap); overlap != "0" && overlap != "0s" {
		var err error
		if op.Overlap, err = wire.ParseDuration(overlap); err != nil {
			return nil, api.RefuseField("body.overlap", overlap, "want a duration such as 7d, or 0 to end the old secret at once")
		}
	}
	res, err := s.Propose(ctx, api.WriteInput{}, op, api.Fields{
		"name": api.At("path.name", in.Name), "overlap": api.At("body.overlap", in.Body.Overlap), "expires_at": api.At("body.expires_at", nil),
	})
	if err != nil {
		return nil, err
	}
	return s.withSecret(res, text), nil
}

func (s *Resource) finishRotation(ctx context.Context, in *deleteTokenInput) (*api.DeletedOutput, error) {
	return s.Remove(ctx, in.WriteInput, in.MatchInput, api.Fields{"name": api.At("path.name", in.Name)}, func(rev uint64) fsm.Op {
		return fsm.FinishRotation{Name: in.Name, IfRevision: rev}
	})
}

// secretHolders returns the actors that were given a secret of the token which is still valid. An actor may appear twice.
func secretHolders(t *fsm.Token, now time.Time) []string {
	if t.Expired(now) {
		return nil
	}
	actors := []string{cmp.Or(t.RotatedBy, t.Actor)}
	for _, s := range t.OldSecrets {
		if !s.Expired(now) {
			actors = append(actors, s.Actor)
		}
	}
	return actors
}
