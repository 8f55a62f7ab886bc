package fsm

import (
	"bytes"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

func TestRotationNeverExtendsASecret(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, CreateToken{Name: "other", Scope: ScopeViewer, Hash: [32]byte{99}})
	expiry := s.View().Time().Add(48 * time.Hour)
	log.ok(t, CreateToken{Name: "shop", Scope: ScopeBilling, Hash: [32]byte{1}, ExpiresAt: expiry})
	rotate := func(secret byte, overlap time.Duration) RotateToken {
		return RotateToken{Name: "shop", Hash: [32]byte{secret}, Overlap: overlap, SetExpiry: true}
	}
	expires := func(secret byte, want time.Time) {
		t.Helper()
		if _, old, _ := s.View().TokenByOldHash([32]byte{secret}); !old.ExpiresAt.Equal(want) {
			t.Errorf("secret %d expires at %s, want %s", secret, old.ExpiresAt, want)
		}
		if _, current := s.View().TokenByHash([32]byte{secret}); current {
			t.Errorf("secret %d is still the current one", secret)
		}
	}
	log.ok(t, rotate(2, maxOverlap))
	expires(1, expiry)
	shortened := log.ok(t, rotate(3, time.Hour)).Token.RotatedAt.Add(time.Hour)
	log.ok(t, rotate(4, maxOverlap))
	log.ok(t, rotate(5, maxOverlap))
	expires(1, shortened)
	expires(2, shortened)

	log.refusedSaying(t, rotate(6, time.Hour), CodeConflict, "overlap", "4 valid old secrets")
	log.refusedSaying(t, rotate(6, -1), CodeInvalid, "overlap", "90 days")
	log.refusedSaying(t, rotate(1, 0), CodeConflict, "hash", "already")
	log.refusedSaying(t, rotate(99, 0), CodeConflict, "hash", "already")
	log.refusedSaying(t, TouchOldSecret{[32]byte{5}}, CodeNotFound, "hash", "no token")

	log.ok(t, rotate(6, 0))
	for secret := range byte(6) {
		expires(secret, time.Time{})
	}
}

func TestOldSecretsStayInTheirToken(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	var canary [32]byte
	copy(canary[:], "CANARY")
	log.ok(t, CreateToken{Name: "shop", Scope: ScopeBilling, Hash: canary})
	log.key = "k"
	log.ok(t, RotateToken{Name: "shop", Hash: [32]byte{2}, Overlap: time.Hour})
	log.ok(t, TouchOldSecret{canary})

	restored := NewStore()
	if err := restored.Restore(bytes.NewReader(snapshot(t, s.View()))); err != nil {
		t.Fatal(err)
	}
	if _, old, _ := restored.View().TokenByOldHash(canary); old.LastUsed.IsZero() {
		t.Errorf("after a restore, the old secret is %+v", old)
	}

	log.ok(t, DeleteToken{Name: "shop"})
	if table.Len(&s.View().access.tokenHashes) != 0 || bytes.Contains(snapshot(t, s.View()), []byte("CANARY")) {
		t.Error("an old secret outlives its token")
	}
}

func TestAnOldSecretKeepsItsCallerUntilThatCallsAgain(t *testing.T) {
	const billing, admin = "192.0.2.8", "192.0.2.9"
	for format, want := range map[uint32]string{endOf(rotationDropsLastCaller) - 1: "", endOf(rotationDropsLastCaller): billing} {
		log := newLog(NewStore())
		log.format = format
		use := func(from string) *Token {
			log.from = from
			return log.ok(t, TouchToken{Name: "shop"}).Token
		}
		log.ok(t, CreateToken{Name: "shop", Scope: ScopeBilling, Hash: [32]byte{1}})
		use(billing)
		log.ok(t, RotateToken{Name: "shop", Hash: [32]byte{2}, Overlap: time.Hour})
		if got := use(admin).OldSecrets[0].LastFrom; got != want {
			t.Errorf("format %d: after a call from elsewhere, the old secret's caller is %q, want %q", format, got, want)
		}
		if got := use(billing).OldSecrets[0].LastFrom; got != "" {
			t.Errorf("format %d: after its own call, the old secret's caller is still %q", format, got)
		}
	}
}
