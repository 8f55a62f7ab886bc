package access

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/loop"
)

// Refused logins are recorded in the audit. One record has many of them, so that attempts can't fill the audit: the first record comes
// after a second, the next one after 10 s, and the pauses grow while the attempts continue.
const (
	gatherRefusals = time.Second
	firstPause     = 10 * time.Second
	longestPause   = 5 * time.Minute
)

// Refusals collects refused logins. It is safe for concurrent use. Its memory is limited.
type Refusals struct {
	mu     sync.Mutex
	total  uint64
	counts map[fsm.RefusedLogin]uint64 // the Count in the keys is 0
	some   chan struct{}               // has a capacity of 1; a value says that there is something to record
}

// NewRefusals returns an empty list of refused logins.
func NewRefusals() *Refusals {
	return &Refusals{counts: map[fsm.RefusedLogin]uint64{}, some: make(chan struct{}, 1)}
}

// Note counts a refused login.
func (r *Refusals) Note(user, from string) {
	const limit = 1024
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total++
	k := fsm.RefusedLogin{User: user, From: from[:min(len(from), fsm.MaxAccessNameBytes)]}
	if _, known := r.counts[k]; known || len(r.counts) < limit {
		r.counts[k]++
	}
	r.Again()
}

// Again wakes TellRefusals.
func (r *Refusals) Again() { loop.Wake(r.some) }

// take returns and removes the collected logins, the most frequent first.
func (r *Refusals) take() (op fsm.RefusedLogins) {
	r.mu.Lock()
	defer r.mu.Unlock()
	op.Total = r.total
	for k, n := range r.counts {
		k.Count = n
		op.Logins = append(op.Logins, k)
	}
	slices.SortFunc(op.Logins, func(a, b fsm.RefusedLogin) int {
		return cmp.Or(-cmp.Compare(a.Count, b.Count), cmp.Compare(a.From, b.From), cmp.Compare(a.User, b.User))
	})
	op.Logins = op.Logins[:min(len(op.Logins), fsm.MaxRefusedLogins)]
	r.total = 0
	clear(r.counts)
	return op
}

// putBack adds logins that take has removed, but that could not be recorded, to the collected ones again.
func (r *Refusals) putBack(op fsm.RefusedLogins) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total += op.Total
	for _, l := range op.Logins {
		n := l.Count
		l.Count = 0
		r.counts[l] += n
	}
}

// TellRefusals records refused logins in the audit until ctx ends.
func (s *Resource) TellRefusals(ctx context.Context) {
	defer func() { // a clean shutdown records what is left
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		s.tell(last)
	}()
	pause := loop.Backoff{First: firstPause, Longest: longestPause}
	for {
		quiet := time.NewTimer(2 * longestPause)
		select {
		case <-ctx.Done():
			quiet.Stop()
			return
		case <-quiet.C:
			pause.Reset()
			continue
		case <-s.Refusals.some:
			quiet.Stop()
		}
		if !loop.Sleep(ctx, gatherRefusals) {
			return
		}
		s.tell(ctx)
		if !loop.Sleep(ctx, pause.Next()) {
			return
		}
		select {
		case <-s.Refusals.some: // the attempts go on
			s.Refusals.Again()
		default:
			pause.Reset()
		}
	}
}

// tell writes the collected refusals into the audit as one record.
func (s *Resource) tell(ctx context.Context) {
	op := s.Refusals.take()
	if op.Total == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.Opts.ProposeTimeout)
	defer cancel()
	res, err := s.Opts.Backend.Propose(ctx, fsm.Command{Actor: "node:" + s.Opts.Backend.Status().Node, Key: api.NewKey(), Op: op})
	switch {
	case err != nil:
		s.Refusals.putBack(op)
		s.Log.Warn("refused logins are not yet in the audit log", "logins", op.Total, "error", err)
	case res.Err != nil:
		s.Log.Error("refused logins could not be put into the audit log", "logins", op.Total, "error", res.Err)
	}
}
