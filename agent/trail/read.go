package trail

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

var _ api.Audit = (*Keeper)(nil)

// Read implements api.Audit. It yields the records that follow record number after: first those on the disk, then newer ones from the
// state.
func (k *Keeper) Read(ctx context.Context, after uint64, yield func(line []byte) bool) error {
	disk, err := k.open()
	if err != nil {
		return err
	}
	more, head := true, disk.Head().Seq
	err = disk.Read(ctx, after, func(line []byte) bool {
		if before, err := fsm.AuditFrom(line); err == nil {
			after = before.Seq + 1
		}
		more = yield(line)
		return more
	})
	if err != nil || !more {
		return err
	}
	lines, _ := k.Store.View().AuditSince(max(after, head)) // the last line on the disk can stand for several records
	for line := range lines {
		if !yield(line) {
			break
		}
	}
	return nil
}

// Verify implements api.Audit. It checks the hash chain through all files of this node and on into the state.
func (k *Keeper) Verify(ctx context.Context) (api.AuditCheck, error) {
	disk, err := k.open()
	if err != nil {
		return api.AuditCheck{}, err
	}
	sum, err := disk.Verify(ctx)
	out := api.AuditCheck{Records: sum.Records, First: sum.First, Written: sum.Chain.Seq, Chain: sum.Chain}
	for _, g := range sum.Gaps {
		out.Gaps = append(out.Gaps, [2]uint64{g.First, g.Last})
	}
	if err == nil {
		err = k.verifyState(&out)
	}
	if errors.Is(err, fsm.ErrAuditChain) {
		out.Problem = err.Error()
		return out, nil
	}
	return out, err
}

// verifyState checks the records that only the state has.
func (k *Keeper) verifyState(out *api.AuditCheck) error {
	view := k.Store.View()
	lines, complete := view.AuditSince(out.Chain.Seq)
	if !complete {
		return fmt.Errorf("%w: the disk ends with record %d, and the state begins later", fsm.ErrAuditChain, out.Chain.Seq)
	}
	for line := range lines {
		if err := out.Chain.Next(line); err != nil {
			return err
		}
		if out.First == 0 {
			out.First = out.Chain.Seq
		}
		out.Records++
	}
	return k.compare(out.Chain, view.AuditHead()) // after a start the state may be older than the disk
}

// Answer returns records for another node, beginning with the given number, as many as fit into one report.
func (k *Keeper) Answer(ctx context.Context, from uint64) ([][]byte, error) {
	var out [][]byte
	size := 0
	err := k.Read(ctx, max(from, 1)-1, func(line []byte) bool {
		if size += len(line); size > fsm.MaxReportAuditBytes && len(out) > 0 {
			return false
		}
		out = append(out, slices.Clone(line))
		return true
	})
	return out, err
}
