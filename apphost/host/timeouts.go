package host

import (
	"cmp"
	"time"
)

const (
	// refusedFor is how long the fleet must keep answering that it does not know the host before the host deletes its apps and keys.
	refusedFor = 5 * time.Minute
	// silentFor is how long apps go on while the fleet can't be reached. After a host has left, the fleet still knows its key for the same
	// time, so that a host that was cut off can learn that it has left.
	silentFor = 7 * 24 * time.Hour
)

// Patience is how long a host follows its last assignments without the fleet. Apps must go on while the fleet is down, but a host that was
// removed while it was cut off must not run them for ever. Only tests set the fields.
type Patience struct {
	Refused time.Duration // 0: refusedFor
	Silent  time.Duration // 0: silentFor
}

// abandoned says why apps may not run because the fleet is silent, "" if they may. They start again when the fleet answers.
func (s *Service) abandoned() string {
	limit := cmp.Or(s.Silent, silentFor)
	s.state.lock.Lock()
	defer s.state.lock.Unlock()
	if time.Since(s.state.status.Heard) < limit {
		return ""
	}
	return "the fleet has not answered since " + s.state.status.Heard.Format(time.DateTime)
}
