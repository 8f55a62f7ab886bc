// Package sealed has the keyring that encrypts secrets in the replicated state, and the list of all kinds of such secrets. See DESIGN.md.
package sealed

import (
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// Keyring has a fleet's seal keys, the newest first. Only the newest one encrypts.
type Keyring [][]byte

// Unlock returns the keyring of a fleet, or nil if none of the candidates is its current seal key.
func Unlock(f *fsm.Fleet, candidates ...[]byte) Keyring {
	for _, key := range candidates {
		if f.SealKey.Generation == 0 {
			if slices.ContainsFunc(f.GossipKeys, func(g fsm.GossipKey) bool { return opens(key, pki.GossipPurpose(f.ID, g.ID), g.SealedKey) }) {
				return Keyring{key}
			}
		} else if earlier, err := pki.Open(key, earlierPurpose(f.ID, f.SealKey.Generation), f.SealKey.Earlier); err == nil {
			return slices.AppendSeq(Keyring{key}, slices.Chunk(earlier, pki.KeyBytes))
		}
	}
	return nil
}

// Current returns the key that encrypts, nil for an empty keyring.
func (k Keyring) Current() []byte {
	if len(k) == 0 {
		return nil
	}
	return k[0]
}

// Open decrypts a secret that any of the keys has sealed. The error is pki.ErrSealed.
func (k Keyring) Open(purpose string, data []byte) ([]byte, error) {
	for _, key := range k {
		if secret, err := pki.Open(key, purpose, data); err == nil {
			return secret, nil
		}
	}
	return nil, pki.ErrSealed
}

// Outdated reports whether a secret was sealed with an earlier key, so that a disk or backup from before a rotation can reveal it.
func (k Keyring) Outdated(purpose string, data []byte) bool {
	return len(k) > 1 && !opens(k[0], purpose, data)
}

// Next returns the keyring with a new current key, and its fsm.SealKey.Earlier.
func (k Keyring) Next(fleet string) (next Keyring, earlier []byte, err error) {
	key := pki.NewSecret()
	earlier, err = pki.Seal(key, earlierPurpose(fleet, uint64(len(k))), slices.Concat(k...))
	return append(Keyring{key}, k...), earlier, err
}

func earlierPurpose(fleet string, generation uint64) string {
	return pki.Purpose("earlier seal keys", fleet, strconv.FormatUint(generation, 10))
}

func opens(key []byte, purpose string, data []byte) bool {
	_, err := pki.Open(key, purpose, data)
	return err == nil
}
