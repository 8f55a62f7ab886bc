package api

import (
	"context"
	"time"
)

// download is the data of an object of kindDownload. The audit adds the caller and the address.
type download struct {
	At         time.Time `json:"at"`
	Recipients []string  `json:"recipients,omitempty"` // who can read a backup
}

// RecordDownload records in the audit that the caller downloads data with secrets or much information about the fleet. It must be called
// before the data is sent. If no record can be written, the download continues, because a fleet without quorum needs its backups most. Then
// the record is only in this node's log.
func (s *Shared) RecordDownload(ctx context.Context, what string, recipients []string) {
	c := CallerOf(ctx)
	res, err := s.Commit(ctx, "", kindDownload.Put(what, download{At: time.Now().UTC(), Recipients: recipients}, nil))
	if err == nil && res.Err != nil {
		err = res.Err
	}
	if err != nil {
		s.Log.Warn("a download is not in the audit log", "what", what, "actor", c.Actor, "from", c.From, "recipients", recipients, "err", err)
	}
}
