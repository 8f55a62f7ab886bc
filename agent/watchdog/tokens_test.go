package watchdog

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// A token is reported only if it is in use and ends soon.
func TestTokensEnding(t *testing.T) {
	s := fsmtest.New(t)
	for i, name := range []string{"billing", "unused", "lasting", "late"} {
		op := fsm.CreateToken{Name: name, Scope: fsm.ScopeViewer, Hash: [32]byte{byte(i + 1)}}
		if name != "lasting" {
			op.ExpiresAt = time.Now().Add(40 * 24 * time.Hour)
		}
		if name == "late" {
			op.ExpiresAt = time.Now().Add(80 * 24 * time.Hour)
		}
		s.Apply(op)
		if name != "unused" {
			s.Apply(fsm.TouchToken{Name: name})
		}
	}
	token, _ := s.View().Token("billing")
	day := token.ExpiresAt.UTC().Format(time.DateOnly)
	for after, want := range map[time.Duration]string{
		9 * 24 * time.Hour:  "",
		11 * 24 * time.Hour: "the token billing, which is in use, expires on " + day,
		41 * 24 * time.Hour: "", // nobody has used it for 30 days
	} {
		if got := TokensEnding(s.View(), time.Now().Add(after)); got != want {
			t.Errorf("after %s: %q, want %q", after, got, want)
		}
	}
}

func TestTheTokenOfAQuietMailboxIsReported(t *testing.T) {
	s := fsmtest.New(t)
	for i, name := range []string{"mailbox", "unused"} {
		s.Apply(fsm.CreateToken{Name: name, Scope: fsm.ScopeReporter, Hash: [32]byte{byte(i + 1)}, ExpiresAt: time.Now().AddDate(0, 0, 365)})
	}
	s.Apply(fsm.TouchToken{Name: "mailbox"})
	for days, want := range map[int]bool{330: false, 340: true, 500: true} {
		got := TokensEnding(s.View(), time.Now().AddDate(0, 0, days))
		if strings.Contains(got, "mailbox") != want || strings.Contains(got, "unused") {
			t.Errorf("after %d days: %q", days, got)
		}
	}
}

func TestATokenThatBillingHasUsedIsReportedUntilItIsRenewed(t *testing.T) {
	s := fsmtest.New(t)
	scopes := map[string]fsm.Scope{"shop": fsm.ScopeBilling, "unused": fsm.ScopeBilling, "cron": fsm.ScopeOperator, "feed": fsm.ScopeOperator}
	for name, scope := range scopes {
		s.Apply(fsm.CreateToken{Name: name, Scope: scope, Hash: [32]byte{name[0]}, ExpiresAt: time.Now().AddDate(0, 0, 365)})
		if name != "unused" {
			s.Apply(fsm.TouchToken{Name: name})
		}
	}
	s.Apply(syncstate.Read(s.View(), "token:cron", fsm.ReasonUnpaid).Claim())
	s.Apply(syncstate.Read(s.View(), "token:feed", fsm.ReasonAttack).Claim())
	for days, isDue := range map[int]bool{330: false, 340: true, 500: true} {
		got := TokensEnding(s.View(), time.Now().AddDate(0, 0, days))
		for name := range scopes {
			want := isDue && (name == "shop" || name == "cron")
			if strings.Contains(got, "palisade token rotate "+name+" --expires never") != want {
				t.Errorf("%s after %d days: %q", name, days, got)
			}
		}
	}
}

func TestAnOldSecretIsReportedIfItIsUsedLateInItsOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		s := fsmtest.New(t)
		s.Apply(fsm.CreateToken{Name: "billing", Scope: fsm.ScopeBilling, Hash: [32]byte{1}})
		s.Apply(fsm.RotateToken{Name: "billing", Hash: [32]byte{2}, Overlap: 7 * day})
		expect := func(after time.Duration, want string) {
			t.Helper()
			if got := TokensEnding(s.View(), time.Now().Add(after)); !strings.HasPrefix(got, want) || want == "" && got != "" {
				t.Errorf("after %s: %q, want %q", after, got, want)
			}
		}
		s.Apply(fsm.TouchOldSecret{Hash: [32]byte{1}})
		expect(6*day, "")
		time.Sleep(4 * day)
		s.Apply(fsm.TouchOldSecret{Hash: [32]byte{1}})
		expect(0, "an old secret of the token billing expires at")
		expect(4*day, "an old secret of the token billing expired at")
		expect(34*day, "")
		s.Apply(fsm.FinishRotation{Name: "billing"})
		expect(0, "")
	})
}
