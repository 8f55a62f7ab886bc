package trail

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/audit"
)

// asideSuffix is followed by the time in the name of a directory that was set aside.
const asideSuffix = ".aside-"

// fork handles a disk whose records differ from the fleet's because the fleet was recovered or restored, and a new epoch began without some
// of the records. It sets the old files aside, copies the records that the fleet still has, and leaves the rest to be fetched. If there was
// no new epoch, it returns mismatch.
func (k *Keeper) fork(ctx context.Context, disk *audit.Log, mismatch error) error {
	view := k.Store.View()
	f, ok := view.Fleet()
	if !ok || f.Since.Index == 0 || view.AuditHead().Seq == 0 {
		return mismatch
	}
	last, err := recordIndex(ctx, disk)
	if err != nil || last >= f.Since.Index {
		return errors.Join(mismatch, err)
	}
	state, _ := view.AuditSince(0)
	joint, err := beforeFirst(state)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.disk != disk {
		return mismatch // another call has replaced the files
	}
	aside := k.Files.Dir + asideSuffix + time.Now().UTC().Format("20060102T150405.000Z")
	if err := os.WriteFile(filepath.Join(k.Files.Dir, unreviewedMark), nil, 0o600); err != nil {
		return fmt.Errorf("mark the audit log of an earlier epoch: %w", err)
	}
	if err := errors.Join(disk.Close(), os.Rename(k.Files.Dir, aside)); err != nil {
		return fmt.Errorf("set aside the audit log of an earlier epoch: %w", err)
	}
	k.disk, k.unreviewed = nil, true
	empty, err := audit.Open(k.Files)
	if err != nil {
		return err
	}
	k.disk = empty
	k.Logger.Warn("this node's audit has records that the fleet lost when it was recovered or restored: it is set aside, and the common records are copied", "kept",
		aside, "epoch", f.Epoch)
	old := k.Files
	old.Dir = aside
	from, err := audit.Open(old)
	if err != nil {
		return err
	}
	return errors.Join(copyUpTo(ctx, from, empty, joint), from.Close())
}

// copyUpTo copies the records before joint, the point at which the state's own records begin. It copies nothing unless the old files have
// the same hash at that point: otherwise they may not be the fleet's records.
func copyUpTo(ctx context.Context, from, to *audit.Log, joint fsm.AuditChain) error {
	if joint.Seq == 0 || from.Head().Seq < joint.Seq {
		return nil // nothing precedes the state, or the old files end too early to be compared
	}
	var lines [][]byte
	same := false
	if err := from.Read(ctx, joint.Seq-1, func(line []byte) bool {
		chain, err := fsm.AuditFrom(line)
		same = err == nil && chain.Next(line) == nil && chain == joint
		return false
	}); err != nil || !same {
		return err
	}
	first := true
	var failed error
	flush := func() bool {
		if first && len(lines) > 0 {
			first, failed = false, to.AppendAfterGap(lines) // the oldest records may have expired
		} else if len(lines) > 0 {
			failed = to.Append(lines)
		}
		lines = nil
		return failed == nil
	}
	const maxLines = 1_000
	err := from.Read(ctx, 0, func(line []byte) bool {
		if before, err := fsm.AuditFrom(line); err != nil || before.Seq >= joint.Seq {
			return false
		}
		lines = append(lines, slices.Clone(line))
		return len(lines) < maxLines || flush()
	})
	if err == nil && failed == nil {
		flush()
	}
	return errors.Join(err, failed)
}

// recordIndex returns the log index of the newest record on the disk.
func recordIndex(ctx context.Context, disk *audit.Log) (uint64, error) {
	head := disk.Head().Seq
	var record struct {
		Index uint64 `json:"index"`
	}
	var bad error
	err := disk.Read(ctx, max(head, 1)-1, func(line []byte) bool {
		bad = json.Unmarshal(bytes.TrimSpace(line), &record)
		return true
	})
	return record.Index, errors.Join(err, bad)
}
