package apps

import (
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// newSecrets returns the agent's keyring for a fleet, and the op that rotates its seal key.
func newSecrets(t testing.TB, f *apitest.Fleet) (*sealed.Secrets, fsm.Op) {
	t.Helper()
	first := pki.NewSecret()
	gossip, _ := pki.Seal(first, pki.GossipPurpose(apitest.FleetID, "g2"), pki.NewSecret()) // by which the first key is recognized
	f.Apply(fsm.AddGossipKey{Key: fsm.GossipKey{ID: "g2", SealedKey: gossip}})
	ring, earlier, err := sealed.Keyring{first}.Next(apitest.FleetID)
	if err != nil {
		t.Fatal(err)
	}
	return &sealed.Secrets{View: f.View, Keys: func() [][]byte { return ring }}, fsm.ReplaceSealKey{Generation: 1, Earlier: earlier}
}

func TestSlowARotationReplacesTheACMEKeys(t *testing.T) {
	const name = "shop.apps.example.net"
	s := newStreet(t, false)
	call[apitypes.AppStatus](s.bed, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: s.image}, 200)
	roots := s.named(t)
	_, first := s.front.visit(t, name, roots)
	text, _ := s.node.Secrets.Open("app authority account", state.WebID, s.catalogs.Now().Web.Sealed)
	key, err := x509.ParsePKCS8PrivateKey(text)
	account, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		t.Fatal(err)
	}

	s.Apply(s.rotation)
	wait.Until(t, "visitors see a new key", func() bool {
		s.later(time.Second) // a first challenge can come before the entry host knows the new account
		s.work(t)
		_, now := s.front.visit(t, name, roots)
		return now != nil && pki.KeyHash(now) != pki.KeyHash(first)
	})
	wait.Until(t, "the old certificate is revoked", func() bool { return s.Revoked(t, first) })
	client, err := domain.NewHTTP(s.Roots)
	if err != nil {
		t.Fatal(err)
	}
	old := domain.Authority{Directory: s.Directory, Key: account, HTTP: client}
	if _, err := old.Obtain(t.Context(), name, nil); !errors.Is(err, domain.ErrRefused) || !strings.Contains(err.Error(), "deactivated") {
		t.Errorf("an order of the old account: %v", err)
	}
	if err := old.Deactivate(t.Context()); err != nil {
		t.Errorf("a new leader could not repeat the deactivation: %v", err)
	}
}
