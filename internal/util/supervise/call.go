package supervise

import (
	"context"
	"fmt"
	"time"
)

const (
	// Grace is how long a caller waits for a callback that should have returned.
	Grace = 2 * time.Second
	// UntilCanceled is the Callback.Takes of a callback that may run until its context ends.
	UntilCanceled time.Duration = -1
	// slowCallTime is how long such a callback may be overdue before others of its name are refused. It may just be computing a large answer.
	slowCallTime = 10 * time.Second
)

// Callback describes a call into a feature.
type Callback struct {
	Name  string
	Takes time.Duration // how long it may block by design
	// Stateless means that it reads only its arguments, so it is still valid after the scope has ended.
	Stateless bool
}

// Call runs f on another goroutine, so that the caller survives a panic and can abandon a hang. In both cases, and once the scope has
// ended, it returns the zero value and an error. f may outlive Call, so it must not write the caller's variables.
func Call[T any](ctx context.Context, s *Scope, c Callback, f func(context.Context) (T, error)) (none T, _ error) {
	ended := s.Done()
	if c.Stateless {
		ended = nil
	} else if err := s.Err(); err != nil {
		return none, err
	}
	if err := s.Admit(c.Name); err != nil {
		return none, err
	}
	var value T
	var err error
	returned, done := false, make(chan struct{})
	go func() {
		defer close(done)
		s.Label()
		s.Do(c.Name, func() {
			value, err = f(context.WithValue(ctx, scopeKey{}, s))
			returned = true
		})
	}()
	if !c.await(ctx, done, ended) {
		s.abandon(c, done)
		return none, s.overdue(c.Name)
	}
	if !c.Stateless && s.Err() != nil || !returned {
		return none, s.Err() // a result is not trusted either: a goroutine that should have contributed to it may have panicked
	}
	return value, err
}

// await returns false if neither channel is closed in the time that the callback has.
func (c Callback) await(ctx context.Context, done, ended <-chan struct{}) bool {
	if c.Takes == UntilCanceled {
		select {
		case <-done:
			return true
		case <-ended:
			return true
		case <-ctx.Done():
		}
	}
	return awaitEither(done, ended, max(c.Takes, 0)+Grace)
}

// abandon watches a call for which nobody waits any more.
func (s *Scope) abandon(c Callback, done <-chan struct{}) {
	w := &watch{where: c.Name, deadline: Deadline}
	if c.Takes == UntilCanceled {
		w.refuseAfter = slowCallTime
	}
	w.stalled.Store(int64(max(c.Takes, 0)))
	remove := s.add(w)
	go func() {
		<-done
		remove()
	}()
}

// Admit returns an error while an earlier call of this name hangs. Otherwise each caller would wait, and leak a goroutine.
func (s *Scope) Admit(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.watched {
		if w.where == name && w.stalledFor(w.refuseAfter) {
			return s.overdue(name)
		}
	}
	return nil
}

func (s *Scope) overdue(name string) error {
	return fmt.Errorf("the feature %s does not respond on this node (%s)", s.feature, name)
}

// Await reports whether done is closed within a limit. A pause of the whole process does not count towards it.
func Await(done <-chan struct{}, limit time.Duration) bool { return awaitEither(done, nil, limit) }

func awaitEither(a, b <-chan struct{}, limit time.Duration) bool {
	const step = 100 * time.Millisecond // a pause of any length uses up one step
	for ; limit > 0; limit -= step {
		select {
		case <-a:
			return true
		case <-b:
			return true
		case <-time.After(step):
		}
	}
	return false
}
