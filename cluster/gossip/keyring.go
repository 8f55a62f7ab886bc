package gossip

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/files"
)

// keyringFile is the name of the file with the keys, in a node's identity directory.
const keyringFile = "gossip.json"

// Keyring has the keys with which this node can decrypt gossip. They are also saved on the disk, so that a node can gossip after a start
// even if it reaches no voter. It is safe for concurrent use.
type Keyring struct {
	dir  string
	ring *memberlist.Keyring

	mu    sync.Mutex
	keys  Keys
	first sync.Once
	got   chan struct{} // closed with the first key
}

// LoadKeyring reads the keys in a node's identity directory, if there are any.
func LoadKeyring(dir string) (*Keyring, error) {
	ring, err := memberlist.NewKeyring(nil, nil)
	if err != nil {
		return nil, err
	}
	k := &Keyring{dir: dir, ring: ring, got: make(chan struct{})}
	file := filepath.Join(dir, keyringFile)
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the gossip keys: %w", err)
	}
	var keys Keys
	if json.Unmarshal(data, &keys) != nil { // its error could quote a key
		return nil, fmt.Errorf("the gossip keys in %s can't be read; remove the file, and the fleet sends them again", file)
	}
	return k, k.use(keys)
}

// Put replaces the keys unless newer ones are known, and saves them. If only the saving fails, the new keys are in use.
func (k *Keyring) Put(keys Keys) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if keys.Epoch < k.keys.Epoch || keys.Epoch == k.keys.Epoch && keys.Revision < k.keys.Revision {
		return nil
	}
	if err := k.use(keys); err != nil {
		return err
	}
	return keys.Save(k.dir)
}

// use makes memberlist encrypt with the primary key, decrypt with all the given keys, and forget the previous ones that are not among them.
// The caller holds mu, or is the only user.
func (k *Keyring) use(keys Keys) error {
	at := slices.IndexFunc(keys.Keys, func(g Key) bool { return g.ID == keys.Primary })
	if at < 0 {
		return errors.New("the gossip keys have no primary one")
	}
	for _, g := range keys.Keys {
		if err := k.ring.AddKey(g.Key); err != nil {
			return fmt.Errorf("gossip key %s: %w", g.ID, err)
		}
	}
	if err := k.ring.UseKey(keys.Keys[at].Key); err != nil {
		return fmt.Errorf("gossip key %s: %w", keys.Primary, err)
	}
	for _, old := range k.keys.Keys {
		if !slices.ContainsFunc(keys.Keys, func(g Key) bool { return slices.Equal(g.Key, old.Key) }) {
			if err := k.ring.RemoveKey(old.Key); err != nil {
				return fmt.Errorf("gossip key %s: %w", old.ID, err)
			}
		}
	}
	k.keys = keys
	k.first.Do(func() { close(k.got) })
	return nil
}

// await waits for the first key. It returns false if ctx ends before.
func (k *Keyring) await(ctx context.Context) bool {
	select {
	case <-k.got:
		return true
	case <-ctx.Done():
		return false
	}
}

// Standing returns the ids of the keys in use, and the log index of their last change.
func (k *Keyring) Standing() (primary string, ids []string, revision uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, g := range k.keys.Keys {
		ids = append(ids, g.ID)
	}
	return k.keys.Primary, ids, k.keys.Revision
}

// Follow uses the keys of a fleet from now on if this node has all of them. It returns false if one is missing. It ignores a state of the
// fleet that is older than the present keys.
func (k *Keyring) Follow(f *fsm.Fleet) (done bool, err error) {
	k.mu.Lock()
	known := k.keys
	k.mu.Unlock()
	if f.Epoch < known.Epoch || f.Epoch == known.Epoch && f.Revision < known.Revision {
		return true, nil
	}
	next := Keys{Epoch: f.Epoch, Revision: f.Revision}
	for _, g := range f.GossipKeys {
		at := slices.IndexFunc(known.Keys, func(key Key) bool { return key.ID == g.ID })
		if at < 0 {
			return false, nil
		}
		next.Keys = append(next.Keys, known.Keys[at])
		if g.State == fsm.GossipKeyPrimary {
			next.Primary = g.ID
		}
	}
	return true, k.Put(next)
}

// Save writes the keys to a node's identity directory.
func (k Keys) Save(dir string) error {
	if err := files.ReplaceJSON(filepath.Join(dir, keyringFile), k); err != nil {
		return fmt.Errorf("keep the gossip keys: %w", err)
	}
	return nil
}

// Keys are the decrypted gossip keys of a fleet after one change to them. They are secrets.
type Keys struct {
	Epoch    uint64 `json:"epoch"`
	Revision uint64 `json:"revision"` // log index of the change
	Primary  string `json:"primary"`  // id of the key to encrypt with
	Keys     []Key  `json:"keys"`
}

// Key is a decrypted gossip key.
type Key struct {
	ID  string `json:"id"`
	Key []byte `json:"key"` // 32 bytes
}

// String hides the keys.
func (k Keys) String() string {
	return fmt.Sprintf("%d gossip keys as of index %d", len(k.Keys), k.Revision)
}

// GoString hides the keys, too.
func (k Keys) GoString() string { return k.String() }

// NewKey makes a gossip key as the replicated state keeps it: sealed with the fleet's seal key.
func NewKey(fleet string, seal []byte) (fsm.GossipKey, error) {
	id := pki.NewID()
	data, err := pki.Seal(seal, pki.GossipPurpose(fleet, id), pki.NewSecret())
	if err != nil {
		return fsm.GossipKey{}, err
	}
	return fsm.GossipKey{ID: id, SealedKey: data}, nil
}

// OpenKeys decrypts the gossip keys of a fleet with its seal key.
func OpenKeys(f *fsm.Fleet, seal []byte) (Keys, error) {
	keys := Keys{Epoch: f.Epoch, Revision: f.Revision}
	ring := sealed.Unlock(f, seal)
	for _, g := range f.GossipKeys {
		key, err := ring.Open(pki.GossipPurpose(f.ID, g.ID), g.SealedKey)
		if err != nil {
			return Keys{}, fmt.Errorf("gossip key %s: %w", g.ID, err)
		}
		keys.Keys = append(keys.Keys, Key{ID: g.ID, Key: key})
		if g.State == fsm.GossipKeyPrimary {
			keys.Primary = g.ID
		}
	}
	return keys, nil
}

// Encode encodes the keys for a member.
func (k Keys) Encode() *peerpb.Keys {
	out := &peerpb.Keys{Epoch: k.Epoch, Revision: k.Revision, Primary: k.Primary}
	for _, g := range k.Keys {
		out.Keys = append(out.Keys, &peerpb.GossipKey{Id: g.ID, Key: g.Key})
	}
	return out
}

// DecodeKeys reverses Keys.Encode.
func DecodeKeys(p *peerpb.Keys) Keys {
	k := Keys{Epoch: p.GetEpoch(), Revision: p.GetRevision(), Primary: p.GetPrimary()}
	for _, g := range p.GetKeys() {
		k.Keys = append(k.Keys, Key{ID: g.GetId(), Key: g.GetKey()})
	}
	return k
}
