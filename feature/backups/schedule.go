package backups

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/when"
)

const (
	defaultEvery = "1d"
	defaultAt    = "03:00"
	defaultKeep  = 7
	// defaultPercent is BackupSchedule.MaxPercent of a fleet without a stored schedule.
	defaultPercent = 10
	// firstBackupAge is the age of a fleet without a stored schedule at its first backup. Before that, it is still being set up.
	firstBackupAge = time.Hour

	minEvery, maxEvery = time.Minute, 30 * 24 * time.Hour

	timeOfDay = "15:04"
	// clockTolerance is how far a recorded time may be in the future before it is attributed to a wrong clock.
	clockTolerance = 5 * time.Minute
)

// homeOf returns where a node keeps its own backups and keys. Outside an agent, only the folder is set, for documents.
func homeOf(n *feature.Node) backup.Home {
	return cmp.Or(feature.Find[feature.Backups](n.Extras).Home, backup.Home{Folder: backup.PackageHome().Folder})
}

// normalize fills in the defaults of a schedule, and checks it.
func normalize(s *shared.BackupSchedule, defaultFolder string) error {
	if s.Recipients == nil {
		s.Recipients = []string{}
	}
	s.Every = when.Canonical(cmp.Or(s.Every, defaultEvery))
	s.At = cmp.Or(s.At, defaultAt)
	s.Folder = filepath.Clean(cmp.Or(s.Folder, defaultFolder))
	s.Keep = cmp.Or(s.Keep, new(defaultKeep))
	if _, _, err := parseTimes(s); err != nil {
		return err
	}
	if !filepath.IsAbs(s.Folder) || strings.ContainsFunc(s.Folder, unicode.IsControl) {
		return api.RefuseField("body.folder", s.Folder, "must be an absolute path, such as %s", defaultFolder)
	}
	return checkRecipients(s.Recipients)
}

// parseTimes returns a schedule's interval, and its time of day as the time since midnight.
func parseTimes(s *shared.BackupSchedule) (every, offset time.Duration, err error) {
	every, err = wire.ParseDuration(s.Every)
	if err != nil || every < minEvery || every > maxEvery {
		return 0, 0, api.RefuseField("body.every", s.Every, "must be a duration from 1m to 30d, such as 6h or 1d")
	}
	at, err := time.Parse(timeOfDay, s.At)
	if err != nil {
		return 0, 0, api.RefuseField("body.at", s.At, "must be a time of day in UTC, such as %s", defaultAt)
	}
	return every, time.Duration(at.Hour())*time.Hour + time.Duration(at.Minute())*time.Minute, nil
}

func checkRecipients(keys []string) error {
	const field = "body.recipients"
	if len(keys) == 0 {
		return nil
	}
	for _, key := range keys {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY") { // the error below would quote it
			return api.RefuseField(field, nil, "this is a secret key; give its public key, which begins with age1")
		}
	}
	to, err := backup.ParseRecipients(keys)
	if err == nil { // age refuses some combinations of keys only when it encrypts
		empty := backup.Source{View: fsm.NewStore().View()}
		err = empty.Write(io.Discard, to)
	}
	if err != nil {
		return api.RefuseField(field, nil, "%v", err)
	}
	return nil
}

// plan is the fleet's schedule in parsed form.
type plan struct {
	shared.BackupSchedule
	interval, offset time.Duration
	revision         uint64    // 0 for the default schedule
	changedAt        time.Time // for the default schedule, when the fleet was formed
	fleet            string
	epoch            uint64
	keyRotation      uint64 // the log index of the last rotation of the fleet's keys
	requestIndex     uint64 // the log index of the last request for a backup; 0 if there was none
	requestedAt      time.Time
}

// planOf returns the stored schedule, or the default one if the fleet has no usable one. The default is never stored, so it needs no
// step in an upgrade, and each node can have its own folder.
func planOf(view *fsm.View, defaultFolder string) *plan {
	p := &plan{}
	if f, formed := view.Fleet(); formed {
		p.fleet, p.epoch, p.keyRotation, p.changedAt = f.ID, f.Epoch, f.SealKey.Index, f.FormedAt
	}
	if o, found := requests.Object(view, scheduleID); found {
		p.requestIndex, p.requestedAt = o.Revision, o.ChangedAt
	}
	o, _ := shared.BackupSchedules.Object(view, scheduleID)
	s, ok := shared.BackupSchedules.Decode(o)
	if _, _, err := parseTimes(&s); ok && s.Keep != nil && err == nil {
		p.revision, p.changedAt = o.Revision, o.ChangedAt
	} else {
		s = shared.BackupSchedule{MaxPercent: defaultPercent}
		_ = normalize(&s, defaultFolder) // the defaults are valid
	}
	p.BackupSchedule = s
	p.interval, p.offset, _ = parseTimes(&s) // checked above
	return p
}

func (p *plan) isDefault() bool { return p.revision == 0 }

// firstDue returns when a backup is due if none counts yet.
func (p *plan) firstDue(now time.Time) time.Time {
	switch {
	case p.requestIndex > 0 && !p.requestedAt.Before(p.changedAt) && !inFuture(p.requestedAt, now):
		return p.requestedAt
	case !p.isDefault():
		return p.changedAt
	case p.fleet == "", inFuture(p.changedAt, now): // a clock that was ahead must not delay the first backup
		return now
	}
	return p.changedAt.Add(firstBackupAge)
}

// destination is a hash of the folder, the keys and the fleet's epoch. When one of them changes, a backup is due at once.
func (p *plan) destination() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q", p.epoch, p.Folder, slices.Sorted(slices.Values(p.Recipients))))
	return hex.EncodeToString(sum[:8])
}

// dueAfter returns when the backup that follows last is due. It returns the zero time if last does not count, because it was made for
// another destination or by a clock that was ahead.
func (p *plan) dueAfter(last *result, now time.Time) time.Time {
	if last.Destination != p.destination() || inFuture(last.At, now) {
		return time.Time{}
	}
	due := last.At.Add(-p.offset).Truncate(p.interval).Add(p.offset + p.interval)
	if p.isRequested(last) && p.requestedAt.Before(due) {
		return p.requestedAt
	}
	return due
}

func inFuture(t, now time.Time) bool { return t.Sub(now) > clockTolerance }
