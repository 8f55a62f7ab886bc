package sealed

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// Secrets implements feature.Secrets with the keys on a node's disk. It is safe for concurrent use.
type Secrets struct {
	View func() *fsm.View
	Keys func() [][]byte // the candidates for Unlock; none on a non-voter
}

// Keyring returns the current keyring and the fleet's id. The error wraps fsm.ErrUnavailable.
func (s *Secrets) Keyring() (ring Keyring, fleet string, err error) {
	keys := s.Keys() // before the state, because a key is deleted as soon as the state has its successor
	if f, formed := s.View().Fleet(); formed {
		ring, fleet = Unlock(f, keys...), f.ID
	}
	switch {
	case len(keys) == 0:
		return nil, "", fmt.Errorf("%w: this node has no seal key: it does not vote", fsm.ErrUnavailable)
	case ring == nil:
		return nil, "", fmt.Errorf("%w: this node has not received the current seal key yet", fsm.ErrUnavailable)
	}
	return ring, fleet, nil
}

// Seal encrypts a secret. Until the next rotation, the same secret gives the same result.
func (s *Secrets) Seal(kind, id string, secret []byte) ([]byte, error) {
	ring, fleet, err := s.Keyring()
	if err != nil {
		return nil, err
	}
	return pki.SealSame(ring.Current(), pki.Purpose(kind, fleet, id), secret)
}

// Open reverses Seal, also after rotations.
func (s *Secrets) Open(kind, id string, data []byte) ([]byte, error) {
	ring, fleet, err := s.Keyring()
	if err != nil {
		return nil, err
	}
	return ring.Open(pki.Purpose(kind, fleet, id), data)
}

// Sealer is feature.Secrets.
type Sealer interface {
	Seal(kind, id string, secret []byte) ([]byte, error)
	Open(kind, id string, data []byte) ([]byte, error)
}

// Outdated is Keyring.Outdated for features, whose public interface can't gain a method. Other implementations than Secrets never rotate.
func Outdated(sealer Sealer, kind, id string, data []byte) (bool, error) {
	s, rotates := sealer.(*Secrets)
	if !rotates || len(data) == 0 {
		return false, nil
	}
	ring, fleet, err := s.Keyring()
	return ring.Outdated(pki.Purpose(kind, fleet, id), data), err
}
