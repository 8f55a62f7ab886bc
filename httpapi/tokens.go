package httpapi

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// tokenPrefix marks a token of Palisade, for people and for programs that search for leaked secrets.
const tokenPrefix = "plt_"

// NewToken returns the text of a new token, and its hash for the fleet (fsm.CreateToken). The text has 256 random bits, so SHA-256 is
// enough against guessing.
func NewToken() (text string, hash [sha256.Size]byte) {
	secret, _ := newSecret()
	text = tokenPrefix + secret
	return text, sha256.Sum256([]byte(text))
}

func (s *accessResource) listTokens(ctx context.Context, in *listInput) (*stateOutput[wire.Page[wire.Token]], error) {
	v, h, err := s.view(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	p, err := Paginate(in.PageInput, "token", v.Tokens, func(t *fsm.Token) string { return t.Name },
		func(t *fsm.Token) wire.Token { return wireToken(t, s.clock()) })
	return &stateOutput[wire.Page[wire.Token]]{h, p}, err
}

// createTokenInput has no Idempotency-Key, because the secret is not stored, so the first answer could not be repeated.
type createTokenInput struct{ Body wire.TokenRequest }

func (s *accessResource) createToken(ctx context.Context, in *createTokenInput) (*objectOutput[wire.NewToken], error) {
	if p := checkTime("body.expires_at", in.Body.ExpiresAt); p != nil {
		return nil, p
	}
	text, hash := NewToken()
	op := fsm.CreateToken{Name: in.Body.Name, Scope: Scope(in.Body.Scope), Hash: hash, ExpiresAt: in.Body.ExpiresAt}
	for i, from := range in.Body.From {
		place := fmt.Sprintf("body.from[%d]", i)
		p, refused := ParsePrefix(place, from)
		if refused != nil {
			return nil, RefuseField(place, from, "%s", refused.Detail)
		}
		op.Sources = append(op.Sources, p)
	}
	res, err := s.propose(ctx, WriteInput{}, op, sent{
		"name": at("body.name", in.Body.Name), "scope": at("body.scope", in.Body.Scope), "expires_at": at("body.expires_at", nil),
		"sources": at("body.from", nil),
	})
	if err != nil {
		return nil, err
	}
	return &objectOutput[wire.NewToken]{
		WriteHeaders{ETag: ETag(res.Token.Revision), Index: res.Index}, wire.NewToken{Token: wireToken(res.Token, s.clock()), Secret: text},
	}, nil
}

type deleteTokenInput struct {
	WriteInput
	MatchInput
	Name string `path:"name" maxLength:"64" example:"billing"`
}

func (s *accessResource) deleteToken(ctx context.Context, in *deleteTokenInput) (*deletedOutput, error) {
	return s.remove(ctx, in.WriteInput, in.MatchInput, sent{"name": at("path.name", in.Name)}, func(rev uint64) fsm.Op {
		return fsm.DeleteToken{Name: in.Name, IfRevision: rev}
	})
}
