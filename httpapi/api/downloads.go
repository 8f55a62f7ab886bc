package api

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// download is the data of an object of kindDownload. The audit adds the caller and the address.
type download struct {
	At         time.Time `json:"at"`
	Recipients []string  `json:"recipients,omitempty"` // who can read a backup
}

// RecordDownload records in the audit that the caller downloads data with secrets or much information about the fleet. It must be called
// before the data is sent. After an error, the handler must return that error and send nothing.
func (s *Shared) RecordDownload(ctx context.Context, what string, recipients []string) error {
	res, err := s.Commit(ctx, "", kindDownload.Put(what, download{At: time.Now().UTC(), Recipients: recipients}, nil))
	if err == nil && res.Err != nil {
		err = res.Err
	}
	if err == nil {
		return s.checkStillAdmitted(ctx, res.Index)
	}
	return s.unlessRoot(ctx, Refuse(wire.CodeNoQuorum, "this download must be recorded in the audit log, which can't be written now: %s. "+
		"Only root on the node can download without a record", whyUnrecorded(err)), "what", what, "recipients", recipients)
}

// whyUnrecorded returns why a record could not be written. It leaves out that the record may exist after all, and the advice on its key,
// because the caller would take both to be about the request itself.
func whyUnrecorded(err error) string {
	if errors.Is(err, fsm.ErrUnknown) || ProblemIn(err).Code == wire.CodeUnknownOutcome {
		return "the fleet did not confirm the record, and may have no quorum"
	}
	reason, _, _ := strings.Cut(FirstLine(err), "; ")
	return reason
}

// RecordDownload is Record for a file that root on the node also gets without a quorum.
func (f Fleet) RecordDownload(ctx context.Context, note string) error {
	if err := f.Record(ctx, note); err != nil {
		return f.s.unlessRoot(ctx, err, "what", note)
	}
	return nil
}

// unlessRoot returns the refusal of a download that has no record. It fails open only for root on the node, who can read the node's disk
// anyway, and needs backups most without a quorum. Any other caller's credential may have been deleted while this node was cut off.
func (s *Shared) unlessRoot(ctx context.Context, refusal error, attributes ...any) error {
	c := CallerOf(ctx)
	if !c.local {
		return refusal
	}
	s.Log.With(attributes...).Warn("a download is not in the audit log", "actor", c.Actor, "err", refusal)
	return nil
}

// checkStillAdmitted checks the caller's token or session again, in the state at the log index of the request's record. A node that lags
// behind can commit a record before it has applied the deletion of that token.
func (s *Shared) checkStillAdmitted(ctx context.Context, index uint64) error {
	c := CallerOf(ctx)
	if c.tokenHash == nil && c.Session == nil {
		return nil
	}
	if s.Opts.Backend.View().Index() < index {
		if _, err := s.StrongView(ctx); err != nil {
			return err
		}
	}
	if !s.Auth.StillValid(c) {
		return Refuse(wire.CodeUnauthorized, "the token or session of %s is no longer valid", c.Actor)
	}
	return nil
}
