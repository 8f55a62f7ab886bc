package access

import (
	"context"
	"crypto/sha256"
	"encoding/base64"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
)

// CountTries answers login.AskTries.
func (s *Resource) CountTries(_ context.Context, t login.Tries) *login.TriesLeft {
	if t.Return {
		s.Limiter.Return(t.Limits)
		return &login.TriesLeft{}
	}
	return &login.TriesLeft{Wait: s.Limiter.Try(t.Limits)}
}

// try counts a login try against all limits. If one of them is used up, it records that and returns the problem. user is nil if no user
// has the name. The leader counts for all nodes, but this node also counts for itself, because there may be no leader. Nobody can log in
// then, but the answer to a try still tells whether the password was right.
func (s *Resource) try(ctx context.Context, limits map[string]login.Limit, user *fsm.User) error {
	hashed := hashKeys(limits)
	wait := s.Limiter.Try(hashed)
	if wait <= 0 {
		if left := s.askLeader(ctx, login.Tries{Limits: hashed}); left != nil && left.Wait > 0 {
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
	s.askLeader(ctx, login.Tries{Limits: hashed, Return: true})
}

// askLeader returns nil if this node leads, or if the leader has no answer.
func (s *Resource) askLeader(ctx context.Context, t login.Tries) *login.TriesLeft {
	st := s.Opts.Backend.Status()
	if st.Leader == "" || st.Leader == st.Node {
		return nil
	}
	left, err := api.AskOne(ctx, s.Fleet(), login.AskTries, t, st.Leader)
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
