package httpapi

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// pauseOfUses is the shortest time between two records of the use of a token. Without it, a token that is used from several addresses would
// cause a record with each request.
const pauseOfUses = time.Hour

// tokenUses records when this node last tried to store the use of each token.
type tokenUses struct {
	mu    sync.Mutex
	tried map[string]time.Time
}

// due reports whether the use of a token should be recorded: once a day, and when the address has changed.
func (u *tokenUses) due(t *fsm.Token, from string, now time.Time) bool {
	const day = 24 * time.Hour
	same := from == t.LastFrom && now.Truncate(day).Equal(t.LastUsed.Truncate(day))
	if same || now.Sub(t.LastUsed) < pauseOfUses {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if now.Sub(u.tried[t.Name]) < time.Minute {
		return false
	}
	if u.tried == nil || len(u.tried) >= fsm.MaxTokens {
		u.tried = map[string]time.Time{}
	}
	u.tried[t.Name] = now
	return true
}

// useToken refuses a token that may not be used from the caller's address. Otherwise it records the use.
func (s *Shared) useToken(r *http.Request, t *fsm.Token) (caller, *wire.Problem) {
	c := caller{actor: "token:" + t.Name, scope: t.Scope, from: hostOf(r.RemoteAddr), token: t}
	if len(t.Sources) > 0 {
		if a, err := netip.ParseAddr(c.from); err != nil || !within(t.Sources, a) {
			return c, Refuse(wire.CodeForbidden, "the token %s may be used from %s, not from %s", t.Name,
				strings.Join(each(t.Sources, netip.Prefix.String), ", "), c.from)
		}
	}
	if t.LastFrom != "" && t.LastFrom != c.from {
		s.rememberAddress(r.Context(), c.actor, t.LastFrom, t.LastUsed) // before the token forgets it
		s.rememberAddress(r.Context(), c.actor, c.from, s.clock())
	}
	if s.tokenUses.due(t, c.from, s.clock()) {
		op := fsm.TouchToken{Name: t.Name}
		if s.opts.Backend.View().Readable(op) == nil { // uses are only recorded once all nodes are upgraded
			s.note(r.Context(), fsm.Command{Actor: c.actor, From: c.from, Op: op})
		}
	}
	return c, nil
}

// note commits a command in the background. If that fails, a later use tries again.
func (s *Shared) note(ctx context.Context, c fsm.Command) {
	select {
	case <-s.closing:
		return
	default:
	}
	s.background.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.opts.ProposeTimeout)
		defer cancel()
		if _, err := s.opts.Backend.Propose(ctx, c); err != nil {
			s.log.Debug("a use was not recorded", "actor", c.Actor, "error", err)
		}
	})
}
