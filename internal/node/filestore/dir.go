// Package filestore keeps the data of features that is too large for the raft log. A Dir has files of one node, within limits. A Store is
// a durable Dir: other nodes have copies of it, and it is in backups. See DESIGN.md.
package filestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/util/files"
)

// ErrDamaged is the error for a file of a Store that is missing or does not match its checksum, and has no intact replica within reach.
var ErrDamaged = errors.New("the file is damaged")

// Dir is a directory of files. It lists them once, so nothing else may change it. Its methods are safe for concurrent use.
type Dir struct {
	path   string
	limits Limits
	store  *Store // nil unless the Dir is durable
	origin string
	// isCopy says that the files are another node's. Their versions are then part of their names on the disk.
	isCopy bool
	fence  func() error // see Fenced; may be nil
	*dirState
}

// dirState is shared by all handles of a directory.
type dirState struct {
	received atomic.Uint64
	strict   atomic.Bool // this process has written strictMarker

	writing sync.Mutex // held during each change of the disk
	mu      sync.Mutex // guards index; it is not held during a write
	index   *index     // nil until the directory was read
}

// NewDir returns a directory whose files only this node has. It is created with its first file.
func NewDir(path string, limits Limits) *Dir {
	return &Dir{path: path, limits: limits, dirState: &dirState{}}
}

func (d *Dir) durable() bool { return d.store != nil }

func (d *Dir) shard() shard { return shard{Store: d.store.spec.Name, Key: d.origin} }

// List returns the files, sorted by name. It includes damaged files of a Store, even if they are gone from the disk.
func (d *Dir) List() ([]File, error) {
	all, err := d.entries()
	return slices.DeleteFunc(all, func(f File) bool { return f.Deleted }), err
}

// Received returns a number that grows whenever replication has changed a file.
func (d *Dir) Received() uint64 { return d.received.Load() }

// Read returns the content of a file. The error wraps fs.ErrNotExist if there is no such file. In a Store, Read first repairs a
// damaged file from a replica, for which it may wait a few seconds.
func (d *Dir) Read(name string) ([]byte, error) {
	f, data, err := d.read(name)
	if errors.Is(err, ErrDamaged) {
		d.store.repair(d, f)
		_, data, err = d.read(name)
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

// ReadJSON decodes a file into v.
func (d *Dir) ReadJSON(name string, v any) error {
	data, err := d.Read(name)
	if err == nil && json.Unmarshal(data, v) != nil {
		return fmt.Errorf("%s: %w", filepath.Join(d.path, name), ErrDamaged)
	}
	return err
}

// read returns a file's version and content. Both are set even if the error is ErrDamaged.
func (d *Dir) read(name string) (File, []byte, error) {
	d.writing.Lock()
	defer d.writing.Unlock()
	f, err := d.entry(name)
	if err != nil {
		return f, nil, err
	}
	if !f.exists() {
		return f, nil, fmt.Errorf("%s: %w", filepath.Join(d.path, name), fs.ErrNotExist)
	}
	if d.durable() {
		return d.verify(f)
	}
	data, err := os.ReadFile(d.pathOf(f))
	return f, data, err
}

// Put creates or replaces a file, which is on the disk when Put returns. The error is ErrFull if the limits leave no room for a new file.
func (d *Dir) Put(name string, data []byte) error {
	return d.change(name, func(old, next File) error {
		if !old.exists() {
			if err := d.makeRoom(int64(len(data))); err != nil {
				return err
			}
		}
		return d.save(next, data)
	})
}

// PutJSON replaces a file by a struct, and keeps the fields that only a newer build knows. It ignores the limits.
func (d *Dir) PutJSON(name string, v any) error {
	return d.change(name, func(old, next File) error {
		previous, err := os.ReadFile(d.pathOf(old))
		if err != nil || !old.matches(previous) {
			previous = nil // or damaged fields would get a valid checksum
		}
		data, err := files.MergeJSON(previous, v)
		if err != nil {
			return err
		}
		return d.save(next, data)
	})
}

// Append adds to a file, and does not wait for the disk. It ignores the limits; see Trim. It is not for a Store.
func (d *Dir) Append(name string, data []byte) error {
	return d.change(name, func(_, next File) error {
		return d.write(next, func(path string) error {
			f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
			if err != nil {
				return err
			}
			_, err = f.Write(data)
			return errors.Join(err, f.Close())
		})
	})
}

// Rename gives a file another name. It is not for a Store.
func (d *Dir) Rename(name, newName string) error {
	return d.change(name, func(old, _ File) error {
		renamed := File{Name: newName, Version: old.Version}
		if err := d.write(renamed, func(path string) error { return os.Rename(d.pathOf(old), path) }); err != nil {
			return err
		}
		return d.erase(old)
	})
}

// Remove deletes a file if it exists. In a Store, its copies are deleted too.
func (d *Dir) Remove(name string) error {
	return d.change(name, func(old, _ File) error { return d.remove(old) })
}

// change takes the write lock, and passes the file's current version and a newer one to the callback.
func (d *Dir) change(name string, do func(old, next File) error) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if err := d.checkFence(); err != nil {
		return err
	}
	old, err := d.entry(name)
	if err != nil {
		return err
	}
	return do(old, File{Name: name, Version: d.nextVersion()})
}

// nextVersion returns the next sequence number of a Store. It skips ahead to the clock, so that a node that has lost its disk continues
// above the numbers of its replicas.
func (d *Dir) nextVersion() int64 {
	now := time.Now().UnixNano()
	if !d.durable() {
		return now
	}
	return max(now, d.summary().newest+1)
}

// write stores a file that is not durable through the callback. Like remove and erase, it needs the write lock.
func (d *Dir) write(f File, create func(path string) error) error {
	if _, err := d.entry(f.Name); err != nil {
		return err
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	path := d.pathOf(f)
	if err := create(path); err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	f.Size = info.Size()
	d.update(func(i *index) { i.put(f) })
	return nil
}

func (d *Dir) remove(f File) error {
	if err := d.checkFence(); err != nil {
		return err
	}
	switch {
	case !f.exists():
		return nil
	case !d.durable():
		return d.erase(f)
	}
	return d.commit(File{Name: f.Name, Version: d.nextVersion(), Deleted: true}, nil)
}

// erase deletes a file or a tombstone, only on this node.
func (d *Dir) erase(f File) error {
	if err := d.removeRecord(f); err != nil {
		return err
	}
	if err := removeFile(d.pathOf(f)); err != nil {
		return err
	}
	d.update(func(i *index) { i.delete(f.Name) })
	if d.durable() {
		d.noteDamage(f, nil)
	}
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
