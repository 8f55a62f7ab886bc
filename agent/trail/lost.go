package trail

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"time"

	"github.com/palisade/palisade/agent/recovery"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/state/harm"
)

// unreviewedMark is a file in a directory that was set aside. It stays until the fleet knows which changes only that directory has.
const unreviewedMark = "unreviewed"

// reviewAside records the harm of lost changes in the state, for each directory that still has its mark. It reports whether nothing is
// left to do.
func (k *Keeper) reviewAside(ctx context.Context) bool {
	if !k.unreviewed {
		return true
	}
	select {
	case <-k.CaughtUp:
	default:
		return false
	}
	if k.write(ctx) != nil { // right after fork, the disk lacks the fleet's newest records
		return false
	}
	var err error
	for _, dir := range k.unreviewedDirs() {
		err = errors.Join(err, k.review(ctx, dir))
	}
	if err != nil && !k.reviewFailed {
		k.Logger.Warn("can't record which changes the fleet has lost; trying again", "err", err)
	}
	k.unreviewed, k.reviewFailed = err != nil, err != nil
	return err == nil
}

func (k *Keeper) unreviewedDirs() (dirs []string) {
	marks, _ := filepath.Glob(filepath.Join(k.Files.Dir+asideSuffix+"*", unreviewedMark)) // fails only for a malformed pattern
	for _, mark := range marks {
		dirs = append(dirs, filepath.Dir(mark))
	}
	return dirs
}

func (k *Keeper) review(ctx context.Context, dir string) error {
	disk, err := k.open()
	if err != nil {
		return err
	}
	files := k.Files
	files.Dir = dir
	old, err := audit.Open(files)
	if err != nil {
		return err
	}
	defer func() { _ = old.Close() }() // it was only read
	common, err := lastCommon(ctx, old, disk)
	if err != nil {
		return err
	}
	var lost recovery.LostChanges
	if err := old.Read(ctx, common, func(line []byte) bool { lost.Add(line); return true }); err != nil {
		return err
	}
	view := k.Store.View()
	harms := lost.Harm(view, time.Now(), fmt.Sprintf("read the last records in %s on node %s", dir, k.Node))
	proposing, cancel := context.WithTimeout(ctx, k.timing.ask)
	defer cancel()
	if err := harm.Record(proposing, view, k.Propose, "node:"+k.Node, harms...); err != nil {
		return err
	}
	return os.Remove(filepath.Join(dir, unreviewedMark))
}

// lastCommon returns the number of the last record that both logs have. Records whose hash one of them no longer has count as common.
func lastCommon(ctx context.Context, old, fleet *audit.Log) (uint64, error) {
	var failed error
	hash := func(l *audit.Log, seq uint64) (chain fsm.AuditChain) {
		if chain = l.Head(); chain.Seq == seq {
			return chain
		}
		// The next line has the hash even if the record itself was shortened.
		failed = errors.Join(failed, l.Read(ctx, seq, func(line []byte) bool {
			chain, _ = fsm.AuditFrom(line)
			return false
		}))
		return chain
	}
	common := sort.Search(int(min(old.Head().Seq, fleet.Head().Seq)), func(i int) bool {
		seq := uint64(i) + 1
		a, b := hash(old, seq), hash(fleet, seq)
		return a.Seq == seq && b.Seq == seq && a != b
	})
	return uint64(common), failed
}
