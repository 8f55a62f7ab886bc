package report

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/internal/node/filestore"
)

// shareDivisor sets a sender's share of a pool: at most a quarter of the free space, which is a fifth of the pool for a single sender.
// Shares shrink as the pool fills, so large mails stop fitting long before small ones, however many senders they claim.
const shareDivisor = 4

// smallOriginal is the stored size up to which only a sender's other small originals count against its share. All users of a mail provider
// are one sender, and the attachments of some must not defer the short complaints of others.
const smallOriginal = 64 << 10

// senderOf returns the registered domain of a mail address, because subdomains cost nothing. Reports without one count as one sender.
func senderOf(address string) string {
	host := strings.ToLower(strings.TrimRight(address[strings.LastIndex(address, "@")+1:], "."))
	domain, err := publicsuffix.EffectiveTLDPlusOne(host)
	if err != nil {
		return "unknown"
	}
	return domain
}

// pool is the space, in bytes, for reports that wait for a person or for their originals. These are never evicted.
type pool struct{ capacity, used, usedBySender int64 }

// poolCapacity divides a store. A sender can make any mail urgent, so urgent reports have a pool of their own rather than priority. Both
// pools and their reserves for staff leave an eighth of the store to the reports that don't wait.
func poolCapacity(limit int64, urgent, byStaff bool) int64 {
	capacity := limit / 2
	if urgent {
		capacity = limit / 8
	}
	if byStaff {
		capacity += limit / 8
	}
	return capacity
}

func (p *pool) fits(size int64) bool {
	return p.used == 0 || p.usedBySender+size <= (p.capacity-p.used)/shareDivisor
}

func (p *pool) add(size int64, bySender bool) {
	p.used += size
	if bySender {
		p.usedBySender += size
	}
}

// admission decides whether the reports of one mail may be stored. Mails are taken one at a time, so the pools are measured only once.
type admission struct {
	submission
	desk          *desk
	dir           *filestore.Dir
	originalBytes int64 // 0 if there is no original, or once it is counted

	measured           bool
	reports, originals pool
}

// storedSize returns about how much space an original of this length takes on the disk.
func storedSize(length int) int64 { return onDisk(int64(base64.StdEncoding.EncodedLen(length))) }

// admit reserves space for a report. The error wraps errFull if there is none.
func (a *admission) admit(r *record.WholeReport) error {
	if !waits(&r.AbuseReport) {
		return nil
	}
	if !a.measured {
		if err := a.measure(&r.AbuseReport); err != nil {
			return err
		}
	}
	encoded, err := json.Marshal(r) // escaping can make a text six times as large
	if err != nil {
		return err
	}
	size := onDisk(int64(len(encoded)))
	if !a.reports.fits(size) || a.originalBytes > 0 && !a.originals.fits(a.originalBytes) {
		return fmt.Errorf("the mail exceeds its sender's share, so %w", errFull)
	}
	a.reports.add(size, true)
	a.originalBytes = 0
	return nil
}

// measure finds out how full the pools for a report are.
func (a *admission) measure(r *record.AbuseReport) error {
	originalSizes, err := a.desk.originals.sizes()
	if err != nil {
		return err
	}
	waiting, err := a.desk.store.waitingIn(a.dir, r.Urgent)
	if err != nil {
		return err
	}
	sender, empty := senderOf(r.Sender), pool{capacity: poolCapacity(a.desk.store.limit, r.Urgent, a.byStaff)}
	a.reports, a.originals, a.measured = empty, empty, true
	large := a.originalBytes > smallOriginal
	for _, e := range waiting {
		bySender := senderOf(e.Sender) == sender
		a.reports.add(e.bytes, bySender)
		size := originalSizes[e.Original]
		a.originals.add(size, bySender && (large || size <= smallOriginal))
		delete(originalSizes, e.Original) // the rows of a table share one
		if e.Original == r.Original {     // an earlier attempt has stored a part of this mail
			a.originalBytes = 0
		}
	}
	return nil
}
