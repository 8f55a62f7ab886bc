package watchdog

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// tokenNotice is how long before its expiry a token is reported. A token counts as in use for the same time after its last use.
const tokenNotice = 30 * 24 * time.Hour

// TokensEnding names the API tokens and old secrets that are in use and expire soon or have just expired, "" if there are none.
func TokensEnding(v *fsm.View, now time.Time) string {
	var lines []string
	for t := range v.Tokens("") {
		lines = append(lines, overdueSecrets(t, now)...)
		// An abuse mailbox can be quiet for months, and nobody watches the program that uses its token.
		inUse := now.Sub(t.LastUsed) < tokenNotice || t.Scope == fsm.ScopeReporter && !t.LastUsed.IsZero()
		if t.ExpiresAt.IsZero() || t.ExpiresAt.Sub(now) >= tokenNotice || !inUse {
			continue
		}
		verb := "expires"
		if t.Expired(now) {
			verb = "expired"
		}
		lines = append(lines, fmt.Sprintf("the token %s, which is in use, %s on %s", t.Name, verb, t.ExpiresAt.UTC().Format(time.DateOnly)))
	}
	return text.FirstFew(lines, 3, "; ")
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
