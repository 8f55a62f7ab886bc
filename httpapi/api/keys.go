package api

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// keyLife is how long an idempotency key belongs to one request. A later request with the same key is a new one.
const keyLife = 24 * time.Hour

// The state machine keeps results for as long as there is room, and returns them for every command with the same key. To make keys expire
// nevertheless, a later request is proposed under a successor of its key: successorMark, a hash of the key, and the log index of the
// expired result. Every node derives the same successor from the same log, so the new request takes effect only once, even if it is retried
// at another node. Callers can't send such a key, because the mark is not ASCII.
const successorMark = "·"

func successors(key string) string {
	sum := sha256.Sum256([]byte(key))
	return successorMark + hex.EncodeToString(sum[:16]) + successorMark
}

// PresentKey returns the key under which a request with the caller's key is proposed now: the key itself, or its latest successor. A
// request with several commands adds a suffix, part, to the key of each; otherwise part is empty.
//
// A command that failed with a conflict (see isConflict) has changed nothing. Its key expires at once, so a retry can send another op.
func PresentKey(v *fsm.View, now time.Time, actor, key, part string) string {
	latest := key
	result, _ := v.Remembered(actor, key+part)
	prefix := successors(key)
	for k, r := range v.RememberedUnder(actor, prefix) {
		base, ok := strings.CutSuffix(k, part)
		if _, err := strconv.ParseUint(strings.TrimPrefix(base, prefix), 10, 64); ok && err == nil && r.Index > result.Index {
			latest, result = base, r
		}
	}
	if result.Index == 0 {
		return key
	}
	successor := prefix + strconv.FormatUint(result.Index, 10)
	if part == "" && isConflict(result) { // the parts of a request must stay under one key
		return successor
	}
	if by := v.AppliedBy(result.Index); by.IsZero() || now.Sub(by) <= keyLife {
		return latest
	}
	return successor
}

// SendKeyed proposes an op under the present key (see PresentKey) for a caller's key, and returns the present key, too.
func (s *Shared) SendKeyed(ctx context.Context, key, part string, op fsm.Op) (res fsm.Result, present string, err error) {
	actor := CallerOf(ctx).Actor
	view := s.Opts.Backend.View()
	present = PresentKey(view, view.Time(), actor, key, part)
	res, err = s.Send(ctx, present+part, op)
	if err != nil || !res.Replayed && !KeyReused(res) {
		return res, present, err
	}
	// The time of the state does not advance while nothing is written. Only now, after this command, is it certain whether the key had
	// expired. If the check fails for lack of quorum, the first result is returned, which is true but may be old.
	if v, verr := s.StrongView(ctx); verr == nil {
		if next := PresentKey(v, v.Time(), actor, key, part); next != present {
			present = next
			res, err = s.Send(ctx, present+part, op)
		}
	}
	if err == nil && KeyReused(res) {
		own := *res.Err // its text names the key in the log, which the caller does not know
		_, why, _ := strings.Cut(own.Detail, " was used")
		own.Detail = strconv.Quote(key) + " was used" + why
		res.Err = &own
	}
	return res, present, err
}

// KeyReused reports whether a command was refused because its key belongs to another one.
func KeyReused(r fsm.Result) bool { return r.Err != nil && r.Err.Code == fsm.CodeKeyReused }

// RefreshResult replaces the objects in a replayed result by their present state, because later requests may have changed them. The log
// index stays that of the first request.
func (s *Shared) RefreshResult(ctx context.Context, r fsm.Result) fsm.Result {
	v, err := s.StrongView(ctx)
	if err != nil { // quorum was lost just now: this node's state is the best there is
		v = s.Opts.Backend.View()
	}
	return PresentResult(v, r)
}

// PresentResult returns a stored result with its objects as they are in a view.
func PresentResult(v *fsm.View, r fsm.Result) fsm.Result {
	if r.Block != nil {
		r.Block = PresentBlock(v, r.Block)
	}
	if r.VM != nil {
		if vm, ok := v.VM(r.VM.ID); ok {
			r.VM = vm
		}
	}
	if r.Node != nil {
		if n, ok := v.Node(r.Node.ID); ok {
			r.Node = n
		}
	}
	if r.Account != nil {
		a, ok := v.Account(r.Account.ID)
		if !ok { // nothing is set for it any more
			a = &fsm.Account{ID: r.Account.ID}
		}
		r.Account = a
	}
	if r.Guard != nil {
		r.Guard = presentProtected(v, r.Guard)
	}
	if r.Settings != nil {
		r.Settings = new(v.Settings())
	}
	if r.List != nil {
		if l, _, ok := v.List(r.List.Name); ok {
			r.List = l
		}
	}
	if len(r.Items) > 0 {
		r.Items = Each(r.Items, func(item fsm.Result) fsm.Result { return PresentResult(v, item) })
	}
	return r
}

// presentProtected returns the present state of a guard. A removed guard has no revision.
func presentProtected(v *fsm.View, g *fsm.Protected) *fsm.Protected {
	for now := range v.Guards() {
		if now.Prefix == g.Prefix && now.VM == g.VM {
			return now
		}
	}
	return &fsm.Protected{Prefix: g.Prefix, VM: g.VM}
}

// PresentBlock returns the present state of a block. A block that the state has forgotten is over, because the state keeps all others.
func PresentBlock(v *fsm.View, b *fsm.Block) *fsm.Block {
	if now, ok := v.Block(b.ID); ok {
		return now
	}
	if b.State.Over() {
		return b
	}
	ended := *b
	ended.State = fsm.BlockEnded
	return &ended
}

// NewKey returns an idempotency key for a request without one.
func NewKey() string { return "auto-" + rand.Text() }

// CheckKey refuses an idempotency key that is not printable ASCII.
func CheckKey(key string) *wire.Problem {
	if i := strings.IndexFunc(key, func(r rune) bool { return r < ' ' || r > '~' }); i >= 0 {
		return RefuseField("header.Idempotency-Key", key, "byte %d is not printable ASCII", i)
	}
	return nil
}
