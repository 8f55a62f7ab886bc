package api

import (
	"context"
	"iter"

	"github.com/palisade/palisade/fsm"
)

// Audit is this node's copy of the audit log. Its methods are safe for concurrent use.
type Audit interface {
	// Read calls yield with the lines after a number, oldest first, until it returns false. If older lines were deleted, it begins with the
	// oldest one that exists. A line is valid until yield returns.
	Read(ctx context.Context, after uint64, yield func(line []byte) bool) error
	// Verify checks the hash chain from the oldest line on disk to the newest one in the replicated state. A broken chain is returned as a
	// Problem, not as an error.
	Verify(ctx context.Context) (AuditCheck, error)
}

// AuditCheck is the result of Verify.
type AuditCheck struct {
	Problem        string
	Records, First uint64
	Written        uint64 // number of the newest record on disk
	Chain          fsm.AuditChain
	Gaps           [][2]uint64
}

// StateAudit is the audit of a node that only has the newest lines, in the replicated state.
type StateAudit struct{ Backend Backend }

// Read implements Audit.
func (a StateAudit) Read(_ context.Context, after uint64, yield func(line []byte) bool) error {
	lines, _ := a.Backend.View().AuditSince(after)
	for line := range lines {
		if !yield(line) {
			break
		}
	}
	return nil
}

// Verify implements Audit.
func (a StateAudit) Verify(context.Context) (AuditCheck, error) {
	lines, _ := a.Backend.View().AuditSince(0)
	return CheckLines(lines), nil
}

// CheckLines checks the hash chain of consecutive lines.
func CheckLines(lines iter.Seq[[]byte]) (out AuditCheck) {
	for line := range lines {
		if out.Records == 0 {
			if before, err := fsm.AuditFrom(line); err == nil { // otherwise Next refuses the line, too
				out.Chain, out.First = before, before.Seq+1
			}
		}
		if err := out.Chain.Next(line); err != nil {
			out.Problem = err.Error()
			break
		}
		out.Records++
	}
	return out
}
