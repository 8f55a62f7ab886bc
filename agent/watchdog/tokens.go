package watchdog

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// tokenNotice is how long before its expiry a token is reported. A token counts as in use for the same time after its last use.
const tokenNotice = 30 * 24 * time.Hour

// TokensEnding names the API tokens and old secrets that are in use and expire soon or have just expired, "" if there are none.
func TokensEnding(v *fsm.View, now time.Time) string {
	var ofBilling, lines []string
	for t := range v.Tokens("") {
		lines = append(lines, overdueSecrets(t, now)...)
		if t.ExpiresAt.IsZero() || t.ExpiresAt.Sub(now) >= tokenNotice {
			continue
		}
		verb := "expires"
		if t.Expired(now) {
			verb = "expired"
		}
		day := t.ExpiresAt.UTC().Format(time.DateOnly)
		switch {
		case isUsedByBilling(v, t):
			ofBilling = append(ofBilling, fmt.Sprintf("the token %[1]s, which billing needs to unblock customers who pay, %s on %s: "+
				"run palisade token rotate %[1]s --expires never", t.Name, verb, day))
		case isInUse(t, now):
			lines = append(lines, fmt.Sprintf("the token %s, which is in use, %s on %s", t.Name, verb, day))
		}
	}
	return text.FirstFew(append(ofBilling, lines...), 3, "; ")
}

func isInUse(t *fsm.Token, now time.Time) bool {
	if t.Scope == fsm.ScopeReporter { // an abuse mailbox can be quiet for months, and nobody watches the program that uses its token
		return !t.LastUsed.IsZero()
	}
	return now.Sub(t.LastUsed) < tokenNotice
}

// isUsedByBilling reports whether a billing system has ever used a token, whatever its role. The time of the last use says nothing: a
// system may call only when a customer pays, and an expired token can't be used.
func isUsedByBilling(v *fsm.View, t *fsm.Token) bool {
	if t.Scope == fsm.ScopeBilling && !t.LastUsed.IsZero() {
		return true
	}
	for run := range syncstate.Runs(v) {
		if run.Actor == "token:"+t.Name && run.Reason == fsm.ReasonUnpaid {
			return true
		}
	}
	return false
}

// overdueSecrets describes the old secrets of a token that were still used in the second half of their overlap.
func overdueSecrets(t *fsm.Token, now time.Time) (lines []string) {
	const layout = "2006-01-02 15:04 UTC"
	for _, s := range t.OldSecrets {
		if !s.Overdue(s.LastUsed) || now.Sub(s.ExpiresAt) >= tokenNotice {
			continue
		}
		verb := "expires"
		if s.Expired(now) {
			verb = "expired"
		}
		lines = append(lines, fmt.Sprintf("an old secret of the token %s %s at %s, and %s still used it on %s",
			t.Name, verb, s.ExpiresAt.UTC().Format(layout), s.LastFrom, s.LastUsed.UTC().Format(time.DateOnly)))
	}
	return lines
}

// tokenEnding returns the result of TokensEnding on the leader only, so that not every node reports the same problem.
func (v *Vitals) tokenEnding(now time.Time) string {
	for _, m := range v.Members() {
		if m.Self && m.Leader {
			return v.TokensEnding(now)
		}
	}
	return ""
}
