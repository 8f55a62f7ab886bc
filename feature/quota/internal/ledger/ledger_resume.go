package ledger

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/internal/node/filestore"
)

// ReplicaWait is how long a starting agent waits for a replica of its newest page, if that is damaged. The kernel counts on meanwhile.
const ReplicaWait = 30 * time.Second

// Resume opens this node's ledger for writing. It keeps in damageSeen when it first found the newest page damaged.
//
// If the newest page stays damaged, the readings of the page before it must not be used: the counters may have been reset since, or the
// VM sold. Their difference would also supersede the damaged page, so that its day would be lost even after a repair.
func Resume(dir *filestore.Dir, now time.Time, damageSeen *time.Time) (*Ledger, error) {
	l, err := openLedger(dir)
	if err != nil {
		return nil, err
	}
	pages, err := pageFiles(dir)
	if err != nil {
		return nil, err
	}
	if len(pages) == 0 || pages[len(pages)-1].Name == l.Name {
		return l, nil
	}
	damaged := pages[len(pages)-1]
	if damageSeen.IsZero() {
		*damageSeen = now
	}
	if now.Sub(*damageSeen).Abs() < ReplicaWait {
		return nil, fmt.Errorf("wait for a replica of %s: %w", damaged.Name, filestore.ErrDamaged)
	}
	readings := l.Open.Readings
	l.Open.Readings, l.Open.Unbooked = nil, nil // the damaged page has booked the waiting traffic
	l.Name, l.Changed = damaged.Name, true
	l.Open.UniqueNames = l.Open.UniqueNames || damaged.Name != DayOfFile(damaged.Name)+pageSuffix
	l.OpenNext(now)
	for _, r := range readings {
		l.MarkGap(r.Row, r.At, now, "the file with its last counter readings was damaged")
	}
	return l, nil
}
