package access

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/login"
)

// AskTries asks the leader to count login tries for the whole fleet, so that nobody gets more tries by using several nodes.
const AskTries fsm.Question[Tries, TriesLeft] = "login tries"

// Tries has the limits that a login try counts against. Their keys are hashed, because they contain the user names that people typed, and
// somebody may have typed a password there.
type Tries struct {
	Limits map[string]login.Limit `json:"limits"`
	Return bool                   `json:"return,omitempty"` // take back tries that were counted, because the login succeeded
}

// TriesLeft is the answer to Tries.
type TriesLeft struct {
	Wait time.Duration `json:"wait"` // until the next try is allowed; 0 if this one was
}

// CountTries answers AskTries.
func (s *Resource) CountTries(_ context.Context, t Tries) *TriesLeft {
	if t.Return {
		s.Limiter.Return(t.Limits)
		return &TriesLeft{}
	}
	return &TriesLeft{Wait: s.Limiter.Try(t.Limits)}
}

// try counts a login try against all limits. If one of them is used up, it records that and returns the problem. user is nil if no user
// has the name. The leader counts for all nodes, but this node also counts for itself, because there may be no leader. Nobody can log in
// then, but the answer to a try still tells whether the password was right.
func (s *Resource) try(ctx context.Context, limits map[string]login.Limit, user *fsm.User) error {
	hashed := hashKeys(limits)
	wait := s.Limiter.Try(hashed)
	if wait <= 0 {
		if left := s.askLeader(ctx, Tries{Limits: hashed}); left != nil && left.Wait > 0 {
			s.Limiter.Return(hashed)
			wait = left.Wait
		}
	}
	if wait <= 0 {
		return nil
	}
	s.Refusals.Note(refusedName(user), api.CallerOf(ctx).From)
	s.logins.WithLabelValues("limited").Inc()
	return tooManyLogins(wait)
}

// untry gives back the tries of a login that succeeded, or whose password was not checked.
func (s *Resource) untry(ctx context.Context, limits map[string]login.Limit) {
	if len(limits) == 0 {
		return
	}
	hashed := hashKeys(limits)
	s.Limiter.Return(hashed)
	s.askLeader(ctx, Tries{Limits: hashed, Return: true})
}

// askLeader returns nil if this node leads, or if the leader has no answer.
func (s *Resource) askLeader(ctx context.Context, t Tries) *TriesLeft {
	st := s.Opts.Backend.Status()
	if st.Leader == "" || st.Leader == st.Node {
		return nil
	}
	left, err := api.AskOne(ctx, s.Fleet(), AskTries, t, st.Leader)
	if err != nil {
		s.Log.Debug("the leader did not count a login", "error", err)
	}
	return left
}

func hashKeys(limits map[string]login.Limit) map[string]login.Limit {
	out := make(map[string]login.Limit, len(limits))
	for key, l := range limits {
		sum := sha256.Sum256([]byte(key))
		out[base64.RawStdEncoding.EncodeToString(sum[:])] = l
	}
	return out
}
