package backups

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/overview"
)

// maxDelay is how late a backup may be before it is overdue, unless the interval is shorter.
const maxDelay = time.Hour

// statusOf reads only the replicated state, so all nodes give the same answer, and none waits for a folder that hangs.
func statusOf(view *fsm.View, defaultFolder string, now time.Time) overview.BackupStatus {
	p := planOf(view, defaultFolder)
	s := overview.BackupStatus{State: overview.BackupsOff, Schedule: &p.BackupSchedule, Revision: p.revision, Nodes: []overview.NodeBackup{}}
	if p.Off {
		return s
	}
	failing := false
	for _, r := range results.All(view) {
		if isRetired(view, r.Node) {
			continue
		}
		r.Error = r.fault()
		s.Nodes = append(s.Nodes, r.NodeBackup)
		failing = failing || r.Error != ""
		s.DueAt = latest(s.DueAt, p.dueAfter(&r, now))
		if !inFuture(r.At, now) {
			s.LastAt = latest(s.LastAt, r.At)
		}
	}
	pending := s.DueAt.IsZero()
	if pending {
		s.DueAt = p.firstDue(now)
	}
	switch {
	case now.Sub(s.DueAt) > min(p.interval, maxDelay), pending && !p.isDefault() && inFuture(s.DueAt, now):
		s.State = overview.BackupsOverdue
	case failing:
		s.State = overview.BackupsFailing
	case pending:
		s.State = overview.BackupsPending
	default:
		s.State = overview.BackupsOK
	}
	return s
}

func isRetired(view *fsm.View, id string) bool {
	n, known := view.Node(id)
	return !known || n.State == fsm.NodeRetired
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
