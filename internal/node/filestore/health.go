package filestore

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/util/text"
)

// findings are what is wrong with files, by path. They have their own lock, so that a hanging disk does not block the node's status.
type findings struct {
	mu     sync.Mutex
	byPath map[string]finding
}

type finding struct {
	err error
	at  time.Time
}

// set notes an error, or forgets the path if err is nil.
func (f *findings) set(path string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.byPath, path)
		return
	}
	if f.byPath == nil {
		f.byPath = map[string]finding{}
	}
	f.byPath[path] = finding{err, time.Now()}
}

// expire forgets what was last noted longer ago than age.
func (f *findings) expire(age time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byPath, func(_ string, old finding) bool { return time.Since(old.at).Abs() > age })
}

func (f *findings) has(path string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byPath[path].err != nil
}

func (f *findings) all() map[string]finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byPath)
}

func (f *findings) lines() (lines []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for path, found := range f.byPath {
		lines = append(lines, fmt.Sprintf("%s: %v", path, found.err))
	}
	return lines
}

// noteDamage says what is wrong with a file of a Store, or with nil that nothing is.
func (d *Dir) noteDamage(f File, err error) { d.store.damaged.set(filepath.Join(d.path, f.Name), err) }

func summarize(lines []string) string {
	slices.Sort(lines)
	return text.FirstFew(lines, 3, "; ")
}

// Unsaved says which files this node has failed to write, "" if none. It does not block.
func (r *Replicator) Unsaved(time.Time) string {
	var lines []string
	for _, s := range r.stores {
		if s.spec.Flush == nil { // nothing waits in memory, and the next save may be days away
			s.unsaved.expire(unsavedFor)
		}
		lines = append(lines, s.unsaved.lines()...)
	}
	return summarize(lines)
}

// Damaged says which files of this node are damaged and not repaired yet, "" if none. It does not block.
func (r *Replicator) Damaged(time.Time) string {
	lines := r.damagedBlobs.lines()
	for _, s := range r.stores {
		lines = append(lines, s.damaged.lines()...)
	}
	return summarize(lines)
}
