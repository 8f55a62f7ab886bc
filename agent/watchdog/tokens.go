package watchdog

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/text"
)

// tokenNotice is how long before its expiry a token is reported. A token counts as in use for the same time after its last use.
const tokenNotice = 30 * 24 * time.Hour

// TokensEnding names the API tokens that are in use and expire soon or have just expired, "" if there are none.
func TokensEnding(v *fsm.View, now time.Time) string {
	var lines []string
	for t := range v.Tokens("") {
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

// tokenEnding returns the result of TokensEnding on the leader only, so that not every node reports the same problem.
func (v *Vitals) tokenEnding(now time.Time) string {
	for _, m := range v.Members() {
		if m.Self && m.Leader {
			return v.TokensEnding(now)
		}
	}
	return ""
}
