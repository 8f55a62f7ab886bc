package filestore

import "sync"

// Fenced returns a handle of the directory that refuses changes while fence returns an error. A feature that has failed must not save what
// it has half changed in memory.
func (d *Dir) Fenced(fence func() error) *Dir {
	handle := *d
	handle.fence = fence
	return &handle
}

func (d *Dir) checkFence() error {
	if d.fence == nil {
		return nil
	}
	return d.fence()
}

// attachment makes a Store a handle of another one.
type attachment struct {
	shared  *Store
	fence   func() error
	handles sync.Map // a fenced *Dir for each *Dir of shared; callers use them as map keys, so they must be stable
}

// Spec returns the description of the store.
func (s *Store) Spec() Spec { return s.spec }

// Attach makes s a fenced handle of the store that the Replicator has, which outlives the instances of its feature. limits replace
// those of s. Attach must be called before s is used.
func (s *Store) Attach(shared *Store, limits Limits, fence func() error) {
	s.spec.Limits = limits
	s.attached = &attachment{shared: shared, fence: fence}
	s.peers = func() []Peer { return shared.peers() }
}

// backing returns the store that has the files of s.
func (s *Store) backing() *Store {
	if s.attached == nil {
		return s
	}
	return s.attached.shared
}

// handle returns a directory of the backing store as the users of s get it.
func (s *Store) handle(d *Dir) *Dir {
	if s.attached == nil || d == nil {
		return d
	}
	fenced := d.Fenced(s.attached.fence)
	if !d.isCopy {
		fenced.limits = s.spec.Limits // Expendable belongs to this instance of the feature
	}
	known, _ := s.attached.handles.LoadOrStore(d, fenced)
	return known.(*Dir)
}
