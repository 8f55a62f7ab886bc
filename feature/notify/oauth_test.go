package notify

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
)

// wantTest sends a test mail to ann, and checks that the result has a text and no secret.
func (s *sender) wantTest(t *testing.T, want string) {
	t.Helper()
	got := s.Test(t.Context(), testQuestion{Recipient: "ann", ID: "t1"})
	if got.Sent != (want == "ok") || !strings.Contains(got.Answer, want) || strings.Contains(got.Answer, "canary") {
		t.Fatalf("%+v, want %q", got, want)
	}
}

func TestOAuthGrants(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, _ := x509.MarshalPKCS8PrivateKey(key) // never fails for RSA
	keyText := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	for _, c := range []struct {
		credentials map[string]string
		want        string // words in the request for a token
	}{
		{nil, "[client_credentials] [app] [canary-secret] [https://outlook.office365.com/.default]"},
		{
			map[string]string{"type": "authorized_user", "client_id": "app", "client_secret": "canary", "refresh_token": "canary-refresh"},
			"[refresh_token] [app] [canary] [canary-refresh]",
		},
		{
			map[string]string{"type": "service_account", "client_email": "robot@example.com", "private_key": keyText, "project_id": "canary"},
			`jwt-bearer "iss":"robot@example.com" "sub":"alerts@example.com" "scope":"https://mail.google.com/"`,
		},
	} {
		b, h := newBed(t), newHostedMail(t)
		b.tell("ann", "incident")
		b.set("gateways/mail", h.channel(c.credentials))
		b.sender("n1").wantTest(t, "ok")
		h.locked(func() {
			request := fmt.Sprint(h.grants)
			if parts := strings.Split(h.grants[0].Get("assertion"), "."); len(parts) == 3 {
				claims, _ := base64.RawURLEncoding.DecodeString(parts[1])
				request += string(claims)
			}
			for want := range strings.FieldsSeq(c.want) {
				if !strings.Contains(request, want) {
					t.Errorf("the request lacks %s: %s", want, request)
				}
			}
		})
		if _, shown := b.call(http.MethodGet, "/v1/notify", nil); strings.Contains(shown+fmt.Sprint(b.Proposals()), "canary") {
			t.Errorf("the API or the log has the credentials: %s", shown)
		}
	}
}

func TestOAuthTokensAreRenewed(t *testing.T) {
	b, h := newBed(t), newHostedMail(t)
	b.tell("ann", "incident")
	b.set("gateways/mail", h.channel(nil))
	s := b.sender("n1")
	s.wantTest(t, "ok")
	h.locked(func() { h.token, h.lifetime = "another", 60 })
	s.wantTest(t, "535")
	s.wantTest(t, "ok") // with a new token, which is about to expire
	h.locked(func() { h.expired = true })
	s.wantTest(t, "invalid_client xxxxx has expired")

	next := newHostedMail(t)
	b.set("gateways/mail", next.channel(nil))
	s.wantTest(t, "ok")
	b.set("gateways/mail", Gateway{URL: next.url, From: "alerts@example.com", OAuth: feature.Hidden, MaxConnections: 1})
	s.wantTest(t, "ok")
}

func TestBadOAuthChannelsAreExplained(t *testing.T) {
	b, h := newBed(t), newHostedMail(t)
	b.set("gateways/mail", h.channel(nil))
	for want, change := range map[string]func(*Gateway){
		"want JSON":             func(g *Gateway) { g.OAuth = "canary" },
		"want tenant_id":        func(g *Gateway) { g.OAuth = `{"client_secret":"canary"}` },
		"RSA key":               func(g *Gateway) { g.OAuth = `{"type":"service_account","client_email":"a","private_key":"canary"}` },
		"not an https URL":      func(g *Gateway) { g.OAuth = strings.Replace(g.OAuth, "https:", "http:", 1) },
		"body.oauth":            func(g *Gateway) { g.OAuth = strings.Repeat("canary", 1001) },
		"only for smtp and":     func(g *Gateway) { g.URL = strings.Replace(g.URL, "smtps", "smtp+plain", 1) },
		"has no password":       func(g *Gateway) { g.URL = strings.Replace(g.URL, "//", "//a:canary@", 1) },
		"same server":           func(g *Gateway) { g.OAuth, g.URL = feature.Hidden, newHostedMail(t).url },
		"and mailbox":           func(g *Gateway) { g.OAuth, g.From = feature.Hidden, "boss@example.com" },
		"only for mail servers": func(g *Gateway) { *g = Gateway{URL: "gammu://n1", MaxConnections: 2} },
	} {
		g := h.channel(nil)
		change(&g)
		status, text := b.call(http.MethodPut, "/v1/notify/gateways/mail", g)
		if status != http.StatusUnprocessableEntity || !strings.Contains(text, want) || strings.Contains(text, "canary") {
			t.Errorf("%d %s, want %q", status, text, want)
		}
	}
}
