package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

const (
	// maxOldSecrets is more than one so that a rotation whose answer was lost can be repeated without ending the secret that is in use.
	maxOldSecrets = 4
	maxOverlap    = 90 * 24 * time.Hour
)

// OldSecret is a secret of a token that RotateToken has replaced. It stays valid for an overlap.
type OldSecret struct {
	Hash       [32]byte  `pb:"1"`                      // zero in results and events
	Actor      string    `pb:"2,intern" audit:"actor"` // who was given this secret
	ReplacedAt time.Time `pb:"3" audit:"replaced_at"`
	ExpiresAt  time.Time `pb:"4" audit:"expires_at"`
	// LastUsed and LastFrom are the time and the address of the last recorded use since ReplacedAt, see TouchOldSecret. Without such a
	// use, LastFrom is the token's last caller before the rotation, until that address calls again.
	LastUsed time.Time `pb:"5"`
	LastFrom string    `pb:"6"`
}

// Expired reports whether the overlap has ended.
func (s OldSecret) Expired(now time.Time) bool { return !now.Before(s.ExpiresAt) }

// Overdue reports whether more than half of the overlap has passed at the given time. By then, programs should have the new secret.
func (s OldSecret) Overdue(at time.Time) bool {
	return at.Sub(s.ReplacedAt) > s.ExpiresAt.Sub(s.ReplacedAt)/2
}

// RotateToken gives a token a new secret. The token keeps its name, and thus its blocks.
type RotateToken struct {
	Name string   `pb:"1" audit:"name"`
	Hash [32]byte `pb:"2"`
	// Overlap is the longest time for which the earlier secrets stay valid, at most 90 days. It never extends a secret's life.
	Overlap time.Duration `pb:"3" audit:"overlap"`
	// ExpiresAt replaces Token.ExpiresAt if SetExpiry is true.
	SetExpiry bool      `pb:"4"`
	ExpiresAt time.Time `pb:"5" audit:"expires_at"`
}

// FinishRotation deletes the old secrets of a token. It changes nothing if the token has none.
type FinishRotation struct {
	Name       string `pb:"1"`
	IfRevision uint64 `pb:"2"`
}

// TouchOldSecret records that an OldSecret is in use, from the address in Command.From. It emits no event.
type TouchOldSecret struct {
	Hash [32]byte `pb:"1"`
}

// TokenByOldHash returns the old secret with this SHA-256, and its token. The caller must check whether the secret has expired.
func (v *View) TokenByOldHash(hash [32]byte) (*Token, OldSecret, bool) {
	t, known := table.Get(&v.access.tokenHashes, hash[:])
	if !known || t.Hash == hash {
		return nil, OldSecret{}, false
	}
	return t, t.OldSecrets[t.oldSecretIndex(hash)], true
}

func (t *Token) oldSecretIndex(hash [32]byte) int {
	return slices.IndexFunc(t.OldSecrets, func(s OldSecret) bool { return s.Hash == hash })
}

// hashes returns the hashes of the current secret and of the old ones.
func (t *Token) hashes() [][32]byte {
	all := [][32]byte{t.Hash}
	for _, s := range t.OldSecrets {
		all = append(all, s.Hash)
	}
	return all
}

func (op RotateToken) apply(a *applier) Result {
	old, known := table.Get(&a.access.tokens, []byte(op.Name))
	if !known {
		return Result{Err: noToken(op.Name)}
	}
	if refused := checkHash("hash", op.Hash); refused != nil {
		return Result{Err: refused}
	}
	if op.Overlap < 0 || op.Overlap > maxOverlap {
		return Result{Err: &Error{CodeInvalid, "overlap", "is not between 0 and 90 days"}}
	}
	if _, taken := table.Get(&a.access.tokenHashes, op.Hash[:]); taken {
		return Result{Err: &Error{CodeConflict, "hash", "a token already has this secret"}}
	}
	now, token := a.Time(), new(*old)
	token.Hash, token.RotatedAt, token.RotatedBy, token.Revision = op.Hash, now, a.actor, a.index
	if op.SetExpiry {
		token.ExpiresAt = utc(op.ExpiresAt)
	}
	if token.Expired(now) {
		return Result{Err: &Error{CodeInvalid, "expires_at", "has passed; give the token an expiry in the future"}}
	}
	end := now.Add(op.Overlap)
	for _, t := range []*Token{old, token} {
		if t.Expired(end) {
			end = t.ExpiresAt
		}
	}
	token.OldSecrets = old.secretsUntil(now, end)
	if i := token.oldSecretIndex(old.Hash); i >= 0 && !a.before(rotationDropsLastCaller) {
		token.OldSecrets[i].LastFrom = old.LastFrom
	}
	if len(token.OldSecrets) > maxOldSecrets {
		return Result{Err: &Error{CodeConflict, "overlap",
			fmt.Sprintf("the token already has %d valid old secrets; finish the rotation first, or rotate without an overlap", maxOldSecrets)}}
	}
	a.setToken(old, token)
	a.emit(Event{Type: EventTokenRotated, Token: token.public()})
	return Result{Token: token.public()}
}

// secretsUntil returns the token's secrets, including the current one, as old secrets that expire at end or earlier. It leaves out those
// that have expired by now.
func (t *Token) secretsUntil(now, end time.Time) (valid []OldSecret) {
	current := OldSecret{Hash: t.Hash, Actor: cmp.Or(t.RotatedBy, t.Actor), ReplacedAt: now, ExpiresAt: end}
	for _, s := range append(slices.Clone(t.OldSecrets), current) {
		if s.ExpiresAt.After(end) {
			s.ExpiresAt = end
		}
		if !s.Expired(now) {
			valid = append(valid, s)
		}
	}
	return valid
}

func (op FinishRotation) apply(a *applier) Result {
	old, known := table.Get(&a.access.tokens, []byte(op.Name))
	if !known {
		return Result{Err: noToken(op.Name)}
	}
	if refused := checkRevision(op.IfRevision, old.Revision); refused != nil {
		return Result{Err: refused}
	}
	if len(old.OldSecrets) == 0 {
		return Result{Token: old.public()}
	}
	token := new(*old)
	token.OldSecrets, token.Revision = nil, a.index
	a.setToken(old, token)
	a.emit(Event{Type: EventRotationFinished, Token: token.public()})
	return Result{Token: token.public()}
}

func (op TouchOldSecret) apply(a *applier) Result {
	old, known := table.Get(&a.access.tokenHashes, op.Hash[:])
	if !known || old.Hash == op.Hash {
		return Result{Err: &Error{CodeNotFound, "hash", "no token has this old secret"}}
	}
	token := new(*old)
	token.OldSecrets = slices.Clone(old.OldSecrets)
	secret := &token.OldSecrets[token.oldSecretIndex(op.Hash)]
	secret.LastUsed, secret.LastFrom = a.Time(), a.from
	a.setToken(old, token)
	a.replaced = nil // no event follows whose audit record needs the old version
	return Result{Token: token.public()}
}
