package agent

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const oidcText = `
[api.oidc]
issuer = "https://idp.example"
client_id = "palisade"
client_secret_file = "SECRET"
redirect_url = "https://node-1.example:8440/v1/login/oidc/callback"
[api.oidc.scopes]
ops = "admin"
`

func TestOIDCConfig(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("CANARY\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := goodConfig + strings.Replace(oidcText, "SECRET", secret, 1)
	cfg, err := parseConfig([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if p, err := newOIDC(cfg.API.OIDC, &optionalParts{}); p == nil || err != nil {
		t.Errorf("%v, %v", p, err)
	}
	if err := os.Chmod(secret, 0o644); err != nil {
		t.Fatal(err)
	}
	_, _, err = cfg.API.OIDC.readFiles()
	if err == nil || !strings.Contains(err.Error(), "chmod 600") || strings.Contains(err.Error(), "CANARY") {
		t.Errorf("a secret that others can read: %v", err)
	}
	if err := os.WriteFile(secret, []byte("CANARY\nSECRET\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(secret, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := cfg.API.OIDC.readFiles(); err == nil || strings.Contains(err.Error(), "CANARY") {
		t.Errorf("a secret of two lines: %v", err)
	}
	for old, c := range map[string][2]string{
		`"https://idp.example"`: {`"http://idp.example"`, "not an https URL"}, `"palisade"`: {`""`, "client_id"},
		`"admin"`:         {`"root"`, "none of admin"},
		`"https://node-1`: {`"http://node-1`, "not an https URL"},
	} {
		bad := goodConfig + strings.Replace(oidcText, old, c[0], 1)
		if _, err := parseConfig([]byte(bad)); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s instead of %s: %v, want %q", c[0], old, err, c[1])
		}
	}
	if cfg, err = parseConfig([]byte(goodConfig)); err != nil {
		t.Fatal(err)
	}
	if p, err := newOIDC(cfg.API.OIDC, &optionalParts{}); p != nil || err != nil {
		t.Errorf("without a provider: %v, %v", p, err)
	}
}

func TestOIDCLoginsFailUntilTheFilesCanBeRead(t *testing.T) {
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer": "https://%s"}`, r.Host)
	}))
	defer provider.Close()
	c := OIDCConfig{
		Issuer: provider.URL, ClientID: "palisade", RedirectURL: provider.URL, Scopes: map[string]string{"ops": "admin"},
		ClientSecretFile: filepath.Join(t.TempDir(), "secret"), CAFile: filepath.Join(t.TempDir(), "ca.pem"),
	}
	p, err := newOIDC(c, &optionalParts{})
	if err != nil {
		t.Fatal(err)
	}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})
	for _, file := range [][2]string{{c.CAFile, string(authority)}, {c.ClientSecretFile, "secret"}} {
		if _, _, err := p.Begin(t.Context()); err == nil {
			t.Errorf("a login begins without %s", file[0])
		}
		if err := os.WriteFile(file[0], []byte(file[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := p.Begin(t.Context()); err != nil {
		t.Errorf("with both files: %v", err)
	}
}
