package syncstate

import "time"

// admissionTime is how long an admission waits for the next run. Some billing systems report only once a day.
const admissionTime = 48 * time.Hour

// Limit records whether the hourly limit has stopped a sync for the reason unpaid, and what an admin has admitted since.
type Limit struct {
	// Stopped is the number of accounts that a run would have blocked, had the limit not stopped it. An admission resets it.
	Stopped int `json:"stopped,omitempty"`
	// Admitted is the number of accounts that an admin has let one run block beyond the limit.
	Admitted   int       `json:"admitted,omitempty"`
	AdmittedAt time.Time `json:"admitted_at,omitzero"`
	// CountedAfter is when the last admitted run ended. The blocks up to then don't count, so the next debtor is not refused.
	CountedAfter time.Time `json:"counted_after,omitzero"`
}

// Admit lets the run that was stopped pass once.
func (l *Limit) Admit(now time.Time) { l.Admitted, l.AdmittedAt, l.Stopped = l.Stopped, now.UTC(), 0 }

// Extra returns how many accounts the next run may block beyond the limit.
func (l *Limit) Extra(now time.Time) int {
	if now.Sub(l.AdmittedAt) > admissionTime {
		return 0
	}
	return l.Admitted
}
