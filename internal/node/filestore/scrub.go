package filestore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

const (
	firstScrubAfter = time.Minute // the start of a node has more urgent work
	scrubEvery      = 24 * time.Hour
	// scrubTimePerByte limits a scrub to 20 MB/s on average, because guests may use the same disk.
	scrubTimePerByte = 50 * time.Nanosecond
)

// scrub checks all files of this node, and repairs the damaged ones. Without it, the replicas of a file that nobody reads could decay one
// after the other.
func (r *Replicator) scrub(ctx context.Context) {
	for _, s := range r.stores {
		dirs, _ := s.all() // each round reports a directory that can't be read
		for _, d := range dirs {
			r.scrubDir(ctx, d)
		}
	}
	for _, b := range r.blobs {
		r.scrubBlobs(ctx, b)
	}
}

func (r *Replicator) scrubDir(ctx context.Context, d *Dir) {
	all, _ := d.List() // the index is in memory
	for _, listed := range all {
		switch f, _, err := d.read(listed.Name); {
		case errors.Is(err, ErrDamaged):
			r.repair(ctx, d, f)
		case f.exists():
			d.noteDamage(f, err)
		}
		if !loop.Sleep(ctx, time.Duration(listed.Size)*scrubTimePerByte) {
			return
		}
	}
	r.compareReplicas(ctx, d)
}

// compareReplicas finds files that were already damaged when they got their checksums. Two replicas that agree overrule this node. The
// second one is asked only if the first one differs.
func (r *Replicator) compareReplicas(ctx context.Context, d *Dir) {
	nodes := r.otherHolders(d.origin, holders)
	if len(nodes) == 0 {
		return
	}
	theirs, err := ask(ctx, r, nodes[0], askList, d.shard())
	if err != nil {
		return // the next scrub compares them
	}
	for _, first := range *theirs {
		here, err := d.entry(first.Name)
		if err != nil || !here.conflicts(first) {
			continue
		}
		conflict := fmt.Errorf("it differs from the replica on %s, and no third replica decides", nodes[0])
		if len(nodes) > 1 {
			switch second, err := r.download(ctx, nodes[1], fileName{d.shard(), here.Name}); {
			case err != nil:
			case here.matches(second.Data):
				continue
			case first.matches(second.Data):
				conflict = d.overrule(here, first, second.Data)
			}
		}
		d.noteDamage(here, conflict)
	}
}

// overrule replaces the content of a version, unless the file has changed meanwhile.
func (d *Dir) overrule(wrong, right File, data []byte) error {
	return d.change(wrong.Name, func(old, _ File) error {
		if old != wrong {
			return nil
		}
		d.store.log.Warn("a file differs from two replicas that agree, and is replaced; check the disk", "file", d.pathOf(old))
		defer d.received.Add(1)
		return d.commit(right, data)
	})
}

func (r *Replicator) scrubBlobs(ctx context.Context, b Blobs) {
	here, _ := r.digests(b.Name) // it never fails for blobs
	for name := range here {
		f, size, err := r.openBlob(ctx, b, name)
		if err == nil {
			f.Close()
		}
		if !loop.Sleep(ctx, time.Duration(size)*scrubTimePerByte) {
			return
		}
	}
}

// openBlob returns a blob whose content was checked, and its size. It fetches a damaged one again, and keeps it if that fails: a
// read error may pass, and this may be the only replica.
func (r *Replicator) openBlob(ctx context.Context, b Blobs, name string) (*os.File, int64, error) {
	f, size, err := b.openChecked(ctx, name)
	path := filepath.Join(r.opts.DataDir, b.Name, name)
	if err == nil {
		r.damagedBlobs.set(path, nil)
	}
	if !errors.Is(err, ErrDamaged) {
		return f, size, err
	}
	r.opts.Log.Warn("a damaged file is fetched again; check the disk", "file", path)
	aside := path + ".damaged"
	_ = os.Chtimes(path, time.Time{}, time.Now()) // or its feature may take it for an old leftover meanwhile
	if err = os.Rename(path, aside); err == nil {
		if f, size, err = b.openChecked(ctx, name); err == nil {
			_ = os.Remove(aside) // it only takes room
		} else {
			err = errors.Join(fmt.Errorf("%w: %w", ErrDamaged, err), os.Rename(aside, path))
		}
	}
	r.damagedBlobs.set(path, err)
	return f, size, err
}

func (b Blobs) openChecked(ctx context.Context, name string) (*os.File, int64, error) {
	f, err := b.Open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	stop := context.AfterFunc(ctx, func() { f.Close() }) // a large blob must not delay the agent's exit
	defer stop()
	hash := sha256.New()
	size, err := io.Copy(hash, f)
	if isDataLoss(err) || err == nil && hex.EncodeToString(hash.Sum(nil)) != name {
		err = ErrDamaged
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, size, nil
}

// forgetReplacedBlobs ends the problem of each damaged blob that was written again, or is no longer needed.
func (r *Replicator) forgetReplacedBlobs(b Blobs) {
	for path, found := range r.damagedBlobs.all() {
		if filepath.Dir(path) != filepath.Join(r.opts.DataDir, b.Name) {
			continue
		}
		info, err := os.Stat(path)
		if replaced := err == nil && info.ModTime().After(found.at); replaced || !slices.Contains(b.Wanted(), filepath.Base(path)) {
			r.damagedBlobs.set(path, nil)
		}
	}
}
