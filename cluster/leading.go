package cluster

import "sync"

// Leading reports whether this node is the leader and accepts writes. The channel is closed when that changes.
func (c *Cluster) Leading() (leads bool, changed <-chan struct{}) { return c.leading.get() }

// leadingSignal stores whether this node leads, and notifies waiters. It also works on a non-voter, where raft does not run.
type leadingSignal struct {
	mu      sync.Mutex
	leads   bool
	changed chan struct{} // nil until get is called
}

func (s *leadingSignal) get() (leads bool, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.leads, s.changed
}

func (s *leadingSignal) set(leads bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed != nil {
		close(s.changed)
	}
	s.leads, s.changed = leads, nil
}
