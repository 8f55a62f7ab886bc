// Package domaintest has a certificate authority and a name server for tests: Let's Encrypt's pebble. By default, both run on this machine.
package domaintest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// Options say where an authority runs.
type Options struct {
	Address string // on which it listens; default 127.0.0.1
	Hosts   string // the address of all host names; default 127.0.0.1
	Port    int    // of the web servers that it checks
	// Command returns a command that will run where the authority runs; default: on this machine.
	Command func(ctx context.Context, argv ...string) (*exec.Cmd, error)
}

// Authority is a certificate authority with a name server.
type Authority struct {
	Directory string // URL
	Roots     string // file with the certificate of its API
	DNS       string // host:port
	Program   string // sets TXT records, as apps.dns_command
	o         Options
	config    string
	manage    string // address of the name server's API
	issuer    string // URL of the root of issued certificates
}

// New prepares an authority without starting it, so that its addresses can be configured elsewhere first.
func New(t testing.TB, o Options) *Authority {
	t.Helper()
	testenv.NeedDownloads(t)
	o.Address, o.Hosts = cmp.Or(o.Address, "127.0.0.1"), cmp.Or(o.Hosts, "127.0.0.1")
	if o.Command == nil {
		o.Command = func(ctx context.Context, argv ...string) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, argv[0], argv[1:]...), nil
		}
	}
	dir := t.TempDir()
	at := func() string { return net.JoinHostPort(o.Address, strconv.Itoa(testenv.FreeAddress(t).Port)) }
	listen, management, manage := at(), at(), at()
	a := &Authority{
		Directory: "https://" + listen + "/dir", Roots: filepath.Join(dir, "api.pem"), DNS: at(), Program: filepath.Join(dir, "dns"),
		o: o, config: filepath.Join(dir, "config.json"), manage: manage,
		issuer: "https://" + management + "/roots/0",
	}
	certificate(t, o.Address, a.Roots, filepath.Join(dir, "api.key"))
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress": listen, "managementListenAddress": management, "certificate": a.Roots, "privateKey": filepath.Join(dir, "api.key"),
		"httpPort": o.Port, "tlsPort": 1, "retryAfter": map[string]int{"authz": 1, "order": 1},
		"profiles": map[string]any{"default": map[string]any{"description": "like today's", "validityPeriod": 90 * 24 * 3600}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	write(t, a.config, string(config), 0o600)
	write(t, a.Program, `#!/bin/sh
case $1 in
present) exec curl -sSf -d "{\"host\":\"$2\",\"value\":\"$3\"}" http://`+manage+`/set-txt ;;
cleanup) exec curl -sSf -d "{\"host\":\"$2\"}" http://`+manage+`/clear-txt ;;
esac
`, 0o700)
	return a
}

// Start starts the authority. It ends with the test.
func (a *Authority) Start(t testing.TB) {
	t.Helper()
	a.run(t, program(t, "pebble-challtestsrv"), "-dnsserver", a.DNS, "-management", a.manage, "-defaultIPv4", a.o.Hosts, "-defaultIPv6", "",
		"-doh", "", "-http01", "", "-https01", "", "-tlsalpn01", "")
	a.run(t, program(t, "pebble"), "-config", a.config, "-dnsserver", a.DNS, "-strict")
	for _, url := range []string{a.Directory, a.issuer, "http://" + a.manage + "/dns-request-history"} {
		wait.Succeeds(t, url+" answers", func() error {
			_, err := a.call(t, "--cacert", a.Roots, "-d", "{}", url)
			if status := (*exec.ExitError)(nil); errors.As(err, &status) && status.ExitCode() == refused {
				return nil
			}
			return err
		})
	}
}

// refused is the status of curl when a server answered, but with an error.
const refused = 22

// call runs curl where the authority is.
func (a *Authority) call(t testing.TB, args ...string) ([]byte, error) {
	t.Helper()
	c, err := a.o.Command(t.Context(), append([]string{"curl", "-sSf"}, args...)...)
	if err != nil {
		return nil, err
	}
	return c.Output()
}

// Alias sets a CNAME record.
func (a *Authority) Alias(t testing.TB, name, to string) {
	t.Helper()
	if _, err := a.call(t, "-d", fmt.Sprintf(`{"host":"%s.","target":"%s."}`, name, to), "http://"+a.manage+"/set-cname"); err != nil {
		t.Fatal("set a CNAME record:", err)
	}
}

// Revoked reports whether the authority has revoked a certificate.
func (a *Authority) Revoked(t testing.TB, c *x509.Certificate) bool {
	t.Helper()
	text, err := a.call(t, "--cacert", a.Roots, strings.TrimSuffix(a.issuer, "roots/0")+"cert-status-by-serial/"+c.SerialNumber.Text(16))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(text), `"Revoked"`)
}

// Issued returns, in PEM, the root of the certificates that the authority issues.
func (a *Authority) Issued(t testing.TB) []byte {
	t.Helper()
	text, err := a.call(t, "--cacert", a.Roots, a.issuer)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// program builds a program, unless Go's build cache has it, and returns its path. The programs have a module of their own, so that the
// product does not depend on them.
func program(t testing.TB, name string) string {
	t.Helper()
	module, err := exec.CommandContext(t.Context(), "go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatal(err)
	}
	argv := testenv.Online("go", "tool", "-n", name)
	c := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	c.Dir = filepath.Join(filepath.Dir(strings.TrimSpace(string(module))), "test", "acme")
	var wrong bytes.Buffer
	c.Stderr = &wrong
	path, err := c.Output()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, wrong.String())
	}
	return strings.TrimSpace(string(path))
}

func (a *Authority) run(t testing.TB, argv ...string) {
	t.Helper()
	var out bytes.Buffer
	ctx, cancel := context.WithCancel(context.Background())
	c, err := a.o.Command(ctx, argv...)
	if err != nil {
		t.Fatal(err)
	}
	c.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1")
	c.Stdout, c.Stderr = &out, &out
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = c.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(argv[0]), out.String())
		}
	})
}

func write(t testing.TB, name, text string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

// certificate makes a self-signed certificate for the authority's API.
func certificate(t testing.TB, address, file, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "API of pebble"},
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(time.Hour * 24), IsCA: true,
		BasicConstraintsValid: true, IPAddresses: []net.IP{net.ParseIP(address)}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	write(t, file, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), 0o600)
	write(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})), 0o600)
}
