package identity

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// stagedSuffix follows SealName in the name of the file with the staged keys.
const stagedSuffix = ".staged"

// sealKeys are the seal keys on a node's disk. They are immutable.
type sealKeys struct {
	current []byte
	// staged are keys of rotations that this node's state does not have yet. Several attempts can be open at once, because a leader may
	// fail without knowing whether its attempt was committed.
	staged []stagedKey
}

type stagedKey struct {
	Generation uint64 `json:"generation"`
	Key        []byte `json:"key"`
}

func loadSealKeys(path string) (*sealKeys, error) {
	key, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("read the seal key: %w", err)
	case len(key) != pki.KeyBytes:
		return nil, fmt.Errorf("the seal key %s has %d bytes, not %d", path, len(key), pki.KeyBytes)
	}
	keys := &sealKeys{current: key}
	data, err := os.ReadFile(path + stagedSuffix)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("read the staged seal keys: %w", err)
	case json.Unmarshal(data, &keys.staged) != nil:
		return nil, fmt.Errorf("%s is damaged; move it away, and another voter sends the seal key again", path+stagedSuffix)
	}
	return keys, nil
}

// SealKey is the key that decrypts the fleet's secrets, unless this node has missed a rotation. It is nil on nodes that do not vote.
func (i *Identity) SealKey() []byte { return i.sealKeys.Load().current }

// SealKeys returns the seal key and the staged ones. The replicated state decides which of them is current.
func (i *Identity) SealKeys() (all [][]byte) {
	keys := i.sealKeys.Load()
	if keys.current != nil {
		all = append(all, keys.current)
	}
	for _, s := range keys.staged {
		all = append(all, s.Key)
	}
	return all
}

// StageSealKey saves a key beside the seal key, until PutSealKey gets a staged key of this generation or a later one. The key is on the
// disk when StageSealKey returns.
func (i *Identity) StageSealKey(generation uint64, key []byte) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if slices.ContainsFunc(i.SealKeys(), func(k []byte) bool { return bytes.Equal(k, key) }) {
		return nil
	}
	return i.putStaged(append(slices.Clone(i.sealKeys.Load().staged), stagedKey{Generation: generation, Key: key}))
}

// PutSealKey saves the seal key. The key is on the disk when PutSealKey returns.
func (i *Identity) PutSealKey(key []byte) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	keys := i.sealKeys.Load()
	if !bytes.Equal(keys.current, key) {
		if err := files.ReplaceBytes(i.seal, key); err != nil {
			return fmt.Errorf("keep the seal key: %w", err)
		}
		i.sealKeys.Store(&sealKeys{current: key, staged: keys.staged})
	}
	at := slices.IndexFunc(keys.staged, func(s stagedKey) bool { return bytes.Equal(s.Key, key) })
	if at < 0 {
		return nil
	}
	return i.putStaged(slices.DeleteFunc(slices.Clone(keys.staged), func(s stagedKey) bool {
		return s.Generation <= keys.staged[at].Generation
	}))
}

func (i *Identity) putStaged(staged []stagedKey) (err error) {
	if len(staged) == 0 {
		err = os.RemoveAll(i.seal + stagedSuffix)
	} else {
		data, _ := json.Marshal(staged) // plain data can always be encoded
		err = files.ReplaceBytes(i.seal+stagedSuffix, data)
	}
	if err != nil {
		return fmt.Errorf("save the staged seal keys: %w", err)
	}
	i.sealKeys.Store(&sealKeys{current: i.SealKey(), staged: staged})
	return nil
}

// DropSealKey deletes the seal key, staged keys, and temporary files that an interrupted write left. All are gone from the disk when
// DropSealKey returns.
func (i *Identity) DropSealKey() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	dir := filepath.Dir(i.seal)
	entries, err := os.ReadDir(dir)
	for _, f := range entries {
		if f.Name() == SealName || f.Name() == SealName+stagedSuffix || strings.HasPrefix(f.Name(), "."+SealName+".") {
			err = errors.Join(err, os.Remove(filepath.Join(dir, f.Name())))
		}
	}
	if err = errors.Join(err, files.SyncDir(dir)); err != nil {
		return fmt.Errorf("delete the seal key: %w", err)
	}
	i.sealKeys.Store(&sealKeys{})
	return nil
}
