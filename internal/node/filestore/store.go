package filestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// The copy of a node's files is in DATA/copies/STORE/@NODE. The prefix is needed because ".." is a valid id of a node.
	copiesDir, originPrefix = "copies", "@"
	// ownerFile, beside the copies, names the node whose files are in DATA/STORE.
	ownerFile = "owner"
	// keepTombstones is how long a node may be away without bringing deleted files back.
	keepTombstones = 30 * 24 * time.Hour
)

// Spec describes a Store.
type Spec struct {
	Name   string // of its directory in the data directory
	Limits Limits // for the files of one node
	// Flush writes what the feature has only in memory. It is called before a backup, and before the node is retired. It may be nil.
	Flush func(context.Context)
	// Wanted returns the names of the files that the replicated state refers to. A backup names those that no node has. It may be nil.
	Wanted func() []string
}

// Store has durable files: those of this node, and copies of those of a few others. The node whose files they are is their origin. Each
// file is JSON of at most 20 MiB. Its methods are safe for concurrent use.
type Store struct {
	spec             Spec
	dataDir, node    string
	changed          chan struct{}
	unsaved, damaged findings
	attached         *attachment // see Attach; may be nil

	// Replicator.Add sets these.
	peers  func() []Peer
	repair func(*Dir, File)
	log    *slog.Logger

	mu   sync.Mutex
	dirs map[string]*Dir // by origin; nil until the disk was read
}

// NewStore returns a node's store. It does not touch the disk.
func NewStore(dataDir, node string, spec Spec) *Store {
	return &Store{
		spec: spec, dataDir: dataDir, node: node, changed: make(chan struct{}, 1), log: slog.New(slog.DiscardHandler),
		peers: func() []Peer { return nil }, repair: func(*Dir, File) {},
	}
}

// Own returns the files of this node.
func (s *Store) Own() (*Dir, error) {
	own, err := s.backing().dir(s.node)
	return s.handle(own), err
}

// Copies returns the copies of other nodes' files, by origin.
func (s *Store) Copies() (map[string]*Dir, error) {
	dirs, err := s.backing().all()
	delete(dirs, s.node)
	for origin, d := range dirs {
		dirs[origin] = s.handle(d)
	}
	return dirs, err
}

// Orphans returns, by origin, the copies whose origin is down, retired or among the silent ones. This node answers for them, and may
// change them.
func (s *Store) Orphans(silent ...string) (map[string]*Dir, error) {
	dirs, err := s.Copies()
	if len(dirs) == 0 {
		return nil, err
	}
	for _, p := range s.peers() {
		if p.Alive && !slices.Contains(silent, p.ID) {
			delete(dirs, p.ID)
		}
	}
	return dirs, err
}

// Newest returns the highest version of a file. The copy with the highest value is the most up to date.
func (d *Dir) Newest() int64 { return d.summary().newestFile }

// all returns the directories that are not empty, by origin.
func (s *Store) all() (map[string]*Dir, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.load()
	dirs := map[string]*Dir{}
	for origin, d := range s.dirs {
		err = errors.Join(err, d.withIndex(func(i *index) {
			if len(i.files) > 0 {
				dirs[origin] = d
			}
		}))
	}
	return dirs, err
}

func (s *Store) empty() bool {
	dirs, err := s.all()
	return len(dirs) == 0 && err == nil
}

func (s *Store) dir(origin string) (*Dir, error) {
	if !validOrigin(origin) {
		return nil, fmt.Errorf("%q is not a valid id of a node", origin)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return nil, err
	}
	if s.dirs[origin] == nil {
		s.dirs[origin] = s.newCopy(origin)
	}
	return s.dirs[origin], nil
}

func copyPath(store, origin string) string {
	return filepath.Join(copiesDir, store, originPrefix+origin)
}

func (s *Store) newCopy(origin string) *Dir {
	path := filepath.Join(s.dataDir, copyPath(s.spec.Name, origin))
	return &Dir{path: path, store: s, origin: origin, isCopy: true, dirState: &dirState{}}
}

func (s *Store) wake() { loop.Wake(s.changed) }

// load finds the directories, unless that is done. The caller holds mu.
func (s *Store) load() error {
	if s.dirs != nil {
		return nil
	}
	own := &Dir{path: filepath.Join(s.dataDir, s.spec.Name), limits: s.spec.Limits, store: s, origin: s.node, dirState: &dirState{}}
	copies := filepath.Join(s.dataDir, copiesDir, s.spec.Name)
	if err := s.claim(own, filepath.Join(copies, ownerFile)); err != nil {
		return err
	}
	if err := s.newCopy(s.node).moveTo(own); err != nil { // a restore has put them there
		return err
	}
	entries, err := os.ReadDir(copies)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.dirs = map[string]*Dir{s.node: own}
	for _, e := range entries {
		if origin, isCopy := strings.CutPrefix(e.Name(), originPrefix); isCopy && origin != s.node {
			s.dirs[origin] = s.newCopy(origin)
		}
	}
	return nil
}

// claim notes that the files in own are this node's. If the machine had another id before, they become a copy of that node's files, so that
// they do not count for both ids.
func (s *Store) claim(own *Dir, path string) error {
	owner, err := os.ReadFile(path)
	if err != nil && !isDataLoss(err) {
		return err
	}
	// An empty file has the id again, in its name. Otherwise one flipped bit would give the files to another node.
	witness := func(node string) string { return path + "=" + node }
	_, err = os.Stat(witness(s.node))
	if previous := string(owner); err != nil && validOrigin(previous) && previous != s.node {
		if err := own.moveTo(s.newCopy(previous)); err != nil {
			return err
		}
		if err := errors.Join(removeFile(witness(previous)), files.ReplaceBytes(path, []byte(s.node))); err != nil {
			return err
		}
	} else if previous != s.node && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = files.ReplaceBytes(path, []byte(s.node)) // a full disk must not keep the files from being read
	}
	_ = os.WriteFile(witness(s.node), nil, 0o600) // the next start tries again
	return nil
}

func validOrigin(id string) bool { return id != "" && !strings.ContainsAny(id, "/\x00") }

func (d *Dir) moveTo(other *Dir) error {
	all, err := d.entries()
	if err != nil {
		return err
	}
	for _, f := range all {
		c, err := d.content(f.Name)
		if err == nil {
			err = other.receive(c.File, c.Data)
		}
		if err != nil {
			return err
		}
	}
	return d.clear(d.summary().digest)
}

// lacks returns those of another node's files that are better than the ones here, the oldest first.
func (d *Dir) lacks(theirs []File) (newer []File, err error) {
	err = d.withIndex(func(i *index) {
		for _, f := range theirs {
			if here := i.get(f.Name); f.replaces(here) && (here.exists() || !f.expired()) {
				newer = append(newer, f)
			}
		}
	})
	slices.SortFunc(newer, byVersion)
	return newer, err
}

func (f File) expired() bool { return f.Deleted && time.Since(f.Time()) > keepTombstones }

// clear erases all files, unless their digest differs from the given one.
func (d *Dir) clear(digest uint64) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	all, err := d.entries()
	if err != nil || d.summary().digest != digest {
		return err
	}
	defer d.received.Add(1)
	slices.SortFunc(all, byVersion)
	for _, f := range slices.Backward(all) { // what a crash leaves then looks like an old copy
		if err := d.erase(f); err != nil {
			return err
		}
	}
	return nil
}

// eraseOldTombstones deletes tombstones older than keepTombstones. It ignores errors, because a leftover tombstone does no harm.
func (s *Store) eraseOldTombstones() {
	dirs, _ := s.all()
	for _, d := range dirs {
		d.writing.Lock()
		all, _ := d.entries()
		for _, f := range all {
			if f.expired() {
				_ = d.erase(f)
			}
		}
		d.writing.Unlock()
	}
}

// Blobs are durable files that never change, and that the replicated state refers to, such as images. Their feature stores, fetches and
// deletes them. The Replicator chooses the nodes that keep them, scrubs them, and puts them into backups. The name of a blob
// is the SHA-256 of its content, in hex.
type Blobs struct {
	Name   string          // of their directory, relative to the data directory
	Wanted func() []string // returns the names of the files that the state refers to
	// Open opens a file. If this node lacks it, Open fetches it from another node first, which goes on if ctx ends.
	Open func(ctx context.Context, name string) (*os.File, error)
}
