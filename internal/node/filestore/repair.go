package filestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/palisade/palisade/internal/util/memory"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// repairTimeout is how long a reader waits for one node. Replication repairs a file that takes longer.
	repairTimeout = wan.CallTimeout
	// repairPause is how long readers skip a node that has timed out, and a file that no node has.
	repairPause = 10 * time.Second
)

// verify reads a file of a Store and checks it, and returns its updated entry. The content is set even if the error is ErrDamaged. The
// caller holds the write lock.
func (d *Dir) verify(f File) (File, []byte, error) {
	if f.Size > partBytes {
		memory.LimitGarbage()
	}
	data, err := os.ReadFile(d.pathOf(f))
	if err != nil && !isDataLoss(err) {
		return f, nil, err
	}
	checked := f
	checked.damaged = err != nil || !f.matches(data)
	if !checked.damaged && f.Sum == "" { // it has no record yet, as after a restore
		checked.Sum = checksum(data)
		_ = d.addRecord(checked) // a full disk must not keep the file from being read
	}
	if f.damaged && !checked.damaged { // somebody has put the file back
		d.received.Add(1)
	}
	if checked != f {
		d.setEntry(checked)
	}
	if checked.damaged {
		return checked, data, fmt.Errorf("%s: %w", d.pathOf(f), ErrDamaged)
	}
	return checked, data, nil
}

// isDataLoss tells a missing file, a bad sector or a damaged inode from errors that say nothing about the content, such as EMFILE.
func isDataLoss(err error) bool {
	losses := []error{fs.ErrNotExist, syscall.EIO, syscall.EBADMSG, syscall.EUCLEAN}
	return slices.ContainsFunc(losses, func(loss error) bool { return errors.Is(err, loss) })
}

// content returns a file as other nodes and backups get it. A damaged file has the lowest version and is not valid JSON, so that a
// reader without its checksum sees the damage too. Its bytes are kept for a repair by hand.
func (d *Dir) content(name string) (*content, error) {
	f, data, err := d.read(name)
	if err != nil && !f.Deleted && !errors.Is(err, ErrDamaged) {
		return nil, err
	}
	c := &content{File: f.advertised(), Data: data}
	if f.damaged && c.matches(data) {
		c.Data = append(c.Data, "\ndamaged"...)
	}
	return c, nil
}

// receive stores a version of a file from another node or a backup, if it is better than the one here.
func (d *Dir) receive(f File, data []byte) error {
	f.damaged = !f.Deleted && !f.matches(data)
	switch {
	case f.damaged && f.Version != versionOfDamaged:
		return fmt.Errorf("%s was damaged in transit", f.Name)
	case !f.damaged && !f.Deleted:
		f.Sum = checksum(data)
	}
	return d.change(f.Name, func(old, _ File) error {
		if old.exists() && old.Version >= f.Version {
			old, _, _ = d.verify(old) // the entry says whether it is damaged
		}
		if !f.replaces(old) {
			return nil
		}
		f.Lost = max(f.Lost, old.advertised().Lost)
		if f.Lost <= f.Version || f.Deleted {
			f.Lost = 0
		}
		defer d.received.Add(1)
		err := d.commit(f, data)
		if err == nil && old.damaged && !f.Deleted {
			d.store.log.Warn("a damaged file was replaced by a replica; check the disk", "file", d.pathOf(f), "last_change_lost", f.Lost != 0)
		}
		return err
	})
}

// replaces reports whether another node's version of a file is better than the one here. An intact older version is better than a
// damaged one.
func (f File) replaces(here File) bool {
	if f.conflicts(here) || f.Deleted && f.Version < here.Version {
		return false
	}
	here = here.advertised()
	return f.Version > here.Version || f.Version == here.Version && f.Version != versionOfDamaged && f.Lost > here.Lost
}

// conflicts reports whether two nodes have different contents for the same version.
func (f File) conflicts(other File) bool {
	return f.Version == other.Version && f.Sum != "" && other.Sum != "" && f.Sum != other.Sum
}

// repair replaces a damaged file by the newest intact replica that it finds.
func (r *Replicator) repair(ctx context.Context, d *Dir, f File) {
	r.skipped.expire(repairPause)
	if r.skipped.has(d.pathOf(f)) {
		return
	}
	var best *content
	nodes := r.otherHolders(d.origin, maxTries)
	allAnswered := len(nodes) > 0
	for _, node := range nodes {
		c, err := r.readReplica(ctx, node, fileName{d.shard(), f.Name})
		allAnswered = allAnswered && !errors.Is(err, errSilent)
		if err != nil || !c.replaces(f) || best != nil && c.Version <= best.Version {
			continue
		}
		best = c
		if c.Version >= f.Version {
			break
		}
	}
	if best == nil {
		if allAnswered {
			r.skipped.set(d.pathOf(f), ErrDamaged)
		}
		return
	}
	if err := d.receive(best.File, best.Data); err != nil {
		r.skipped.set(d.pathOf(f), err)
		r.opts.Log.Warn("a damaged file can't be repaired", "file", d.pathOf(f), "err", err)
	}
}

func (r *Replicator) readReplica(ctx context.Context, node string, name fileName) (*content, error) {
	if r.skipped.has(node) {
		return nil, errSilent
	}
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	c, err := r.download(ctx, node, name)
	if ctx.Err() != nil {
		r.skipped.set(node, err)
	}
	return c, err
}

// otherHolders returns the first candidates for an origin's files, without this node.
func (r *Replicator) otherHolders(origin string, limit int) []string {
	nodes := r.placements.candidates(origin, r.opts.Peers())
	return slices.DeleteFunc(slices.Clone(nodes[:min(len(nodes), limit)]), func(node string) bool { return node == r.opts.Node })
}
