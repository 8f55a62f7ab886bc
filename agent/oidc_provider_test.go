package agent

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

const ssoNode = "https://node-1.example.com:8440" // as in the manual

// realProvider is the npm package oidc-provider on loopback.
type realProvider struct {
	dir, issuer string
	transport   http.RoundTripper // trusts its certificate
}

func startRealProvider(t *testing.T) *realProvider {
	t.Helper()
	testenv.NeedDownloads(t)
	testenv.NeedPrograms(t, "node", "npm")
	donor := httptest.NewTLSServer(nil) // only for its certificate, which is valid for 127.0.0.1
	t.Cleanup(donor.Close)
	p := &realProvider{dir: t.TempDir(), transport: donor.Client().Transport}
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	if err = cmp.Or(err, os.CopyFS(p.dir, os.DirFS("testdata/provider"))); err != nil {
		t.Fatal(err)
	}
	p.write(t, "key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	p.write(t, "cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))
	p.write(t, "secret", []byte("CANARY+/~%"))
	p.write(t, "wrong-secret", []byte("CANARY"))

	argv := testenv.Online("npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline")
	install := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	install.Dir = p.dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	node := exec.CommandContext(t.Context(), "node", "provider.mjs", ssoNode+"/v1/login/oidc/callback")
	node.Dir, node.Stderr = p.dir, t.Output()
	out, err := node.StdoutPipe()
	if err = cmp.Or(err, node.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() }) // the test's context has killed it
	for lines := bufio.NewScanner(out); !strings.HasPrefix(p.issuer, "https://"); p.issuer = lines.Text() {
		if !lines.Scan() {
			t.Fatal("the provider has not started")
		}
	}
	return p
}

func (p *realProvider) write(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// example returns the config below a heading of the manual, with this provider in place of the real one.
func (p *realProvider) example(t *testing.T, heading, secretFile string) OIDCConfig {
	t.Helper()
	manual, err := os.ReadFile("../docs/guides/access.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n### "+heading+"\n")
	_, section, _ = strings.Cut(section, "```toml")
	section, _, _ = strings.Cut(section, "```")
	cfg, err := parseConfig([]byte(goodConfig + section))
	c := cfg.API.OIDC
	if err != nil || len(c.RequestScopes) > 0 {
		t.Fatalf("the example requests the scopes %q: %v", c.RequestScopes, err)
	}
	c.Issuer, c.ClientID = p.issuer, "palisade"
	c.CAFile, c.ClientSecretFile = filepath.Join(p.dir, "cert.pem"), filepath.Join(p.dir, secretFile)
	return c
}

// ssoNetwork connects a browser to the provider. The API answers for every other host, without a connection.
type ssoNetwork struct {
	provider *realProvider
	api      http.Handler
}

func (n ssoNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	if "https://"+r.URL.Host == n.provider.issuer {
		return n.provider.transport.RoundTrip(r)
	}
	received, w := httptest.NewRequest(r.Method, r.URL.String(), nil), httptest.NewRecorder()
	received.Header = r.Header
	n.api.ServeHTTP(w, received)
	return w.Result(), nil
}

func TestSlowTheManualsExamplesWithARealProvider(t *testing.T) {
	p := startRealProvider(t)
	const keycloakUser = `{"sub":"5f1c","preferred_username":"ann","realm_access":{"roles":["offline_access","noc"]}}`
	for name, c := range map[string]struct {
		example, user, begin, secretFile string
		name                             string // of the user, if the login succeeds
		shown, logged                    string
	}{
		"Entra ID": {
			example: "Microsoft Entra ID", name: "ann@example.com",
			user: `{"sub":"5f1c","preferred_username":"ann@example.com","email":"root@example.com","roles":["Palisade.Operator"]}`,
		},
		"Google": {
			example: "Google", name: "ann@example.com",
			user: `{"sub":"5f1c","email":"ann@example.com","email_verified":true,"hd":"example.com"}`,
		},
		"Keycloak":          {example: "Keycloak", user: keycloakUser, name: "ann"},
		"another host name": {example: "Keycloak", user: keycloakUser, name: "ann", begin: "https://alias.example.com:8440"},
		"an unverified address": {
			example: "Google", user: `{"sub":"5f1c","email":"root@example.com","email_verified":false}`,
			shown: "has not verified", logged: "root@example.com",
		},
		"no mapper": {
			example: "Keycloak", user: `{"sub":"5f1c"}`, shown: "none of your groups", logged: "realm_access.roles is missing",
		},
		"another role": {
			example: "Keycloak", user: `{"sub":"5f1c","realm_access":{"roles":["/noc"]}}`, shown: "none of your groups", logged: "/noc",
		},
		"the provider refuses": {
			example: "Keycloak", user: `{"error":"invalid_scope","error_description":"no such scope"}`,
			shown: "invalid_scope", logged: "no such scope",
		},
		"a wrong secret": {
			example: "Keycloak", user: keycloakUser, secretFile: "wrong-secret", shown: "invalid_client", logged: "authentication failed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p.write(t, "user.json", []byte(c.user))
			oidc, err := newOIDC(p.example(t, c.example, cmp.Or(c.secretFile, "secret")), &optionalParts{})
			if err != nil {
				t.Fatal(err)
			}
			fleet := apitest.New(t)
			fleet.Form()
			var log bytes.Buffer
			api, err := httpapi.New(api.Options{Backend: fleet, OIDC: oidc, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			if err != nil {
				t.Fatal(err)
			}
			jar, _ := cookiejar.New(nil) // never fails
			browser := &http.Client{Jar: jar, Transport: ssoNetwork{p, api.Handler()}}
			page := readPage(t, browser, cmp.Or(c.begin, ssoNode)+"/v1/login/oidc")
			if !strings.Contains(page, c.shown) || !strings.Contains(log.String(), c.logged) || strings.Contains(page+log.String(), "CANARY") {
				t.Errorf("the browser shows %s\nthe log has %s", page, &log)
			}
			want := []string{`"actor":"oidc:5f1c"`, `"scope":"operator"`, `"display_name":"` + c.name + `"`}
			if c.name == "" {
				want = []string{`"status":401`}
			}
			who := readPage(t, browser, ssoNode+"/v1/whoami")
			for _, text := range want {
				if !strings.Contains(who, text) {
					t.Errorf("whoami lacks %s: %s\nthe login ended with %s", text, who, page)
				}
			}
		})
	}
}

func readPage(t *testing.T, browser *http.Client, url string) string {
	t.Helper()
	res, err := browser.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
