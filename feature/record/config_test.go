package record

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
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
)

func TestConfigNamesWhatIsWrong(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"":                                   func(*Config) {},
		"address: ":                          func(c *Config) { c.Address = "db.example.com" },
		"database: ":                         func(c *Config) { c.Database = "" },
		"user: ":                             func(c *Config) { c.User = "" },
		"tls: ":                              func(c *Config) { c.TLS = "yes" },
		"tls: \"verify-ca\" needs ca_file":   func(c *Config) { c.TLS = "verify-ca" },
		"ca_file: ":                          func(c *Config) { c.TLS, c.CAFile = "off", "/ca.pem" },
		"spool_max_bytes:":                   func(c *Config) { c.SpoolMaxBytes = 0 },
		"keep_days: want no negative values": func(c *Config) { c.Keep.Health = -1 },
		"keep_days: want minutes <=":         func(c *Config) { c.Keep.Minutes = 0 }, // 0: minutes are kept for ever, sums of them are not
	} {
		c := defaults()
		c.Address = "db.example.com:3306"
		change(c)
		got := ""
		if err := c.Validate(); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyConnectionsToOtherMachinesAreEncryptedByDefault(t *testing.T) {
	for address, want := range map[string]bool{
		"db.example.com:3306": true, "192.0.2.1:3306": true, "[2001:db8::1]:3306": true,
		"localhost:3306": false, "127.0.0.1:3306": false, "[::1]:3306": false, "/run/mysqld/mysqld.sock": false,
	} {
		c := Config{Address: address}
		if got := c.verifies(); got != want {
			t.Errorf("%s: TLS %v, want %v", address, got, want)
		}
	}
}

// TestSlowTheServerIsVerified connects by TCP to a server whose certificate is for localhost: with the right authority and with another
// one, by that name and by an address.
func TestSlowTheServerIsVerified(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	certificate, other := certify(t, dir, "server"), certify(t, dir, "other")
	port := strconv.Itoa(testenv.FreeAddress(t).Port)
	s := newServer(t, t.TempDir(), "--ssl-cert="+certificate+".crt", "--ssl-key="+certificate+".key",
		"--skip-networking=0", "--bind-address=127.0.0.1", "--port="+port)
	for _, c := range []struct{ host, mode, ca, want string }{
		{"localhost", tlsVerify, certificate, ""},
		{"localhost", tlsVerify, other, "certificate"},
		{"127.0.0.1", tlsVerify, certificate, "certificate"},
		{"127.0.0.1", tlsVerifyCA, certificate, ""},
		{"127.0.0.1", tlsVerifyCA, other, "certificate"},
	} {
		cfg := s.config()
		cfg.Address, cfg.TLS, cfg.CAFile = net.JoinHostPort(c.host, port), c.mode, c.ca+".crt"
		if got := encrypted(t, cfg); c.want == "" && got != nil || c.want != "" && (got == nil || !strings.Contains(got.Error(), c.want)) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// encrypted returns why an agent has no encrypted connection with this config.
func encrypted(t *testing.T, cfg *Config) error {
	t.Helper()
	if err := cfg.Validate(); err != nil {
		return err
	}
	db, err := open(cfg)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	var name, cipher string
	if err := db.QueryRowContext(t.Context(), "SHOW STATUS LIKE 'Ssl_cipher'").Scan(&name, &cipher); err != nil {
		return err
	}
	if cipher == "" {
		return errors.New("the connection is not encrypted")
	}
	return nil
}

// TestSlowADatabaseOnAnotherMachineIsSetUpAsTheDocsSay runs the commands of docs/guides/database.md, with names and folders of this
// machine.
func TestSlowADatabaseOnAnotherMachineIsSetUpAsTheDocsSay(t *testing.T) {
	t.Parallel()
	testenv.NeedPrograms(t, "openssl")
	docs, err := os.ReadFile("../../docs/guides/database.md")
	if err != nil {
		t.Fatal(err)
	}
	_, script, _ := strings.Cut(string(docs), "## A database on another machine")
	_, script, _ = strings.Cut(script, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	dir := t.TempDir()
	script = strings.NewReplacer("/etc/mysql/mariadb.conf.d", dir, "/etc/mysql", dir, "db.example.com", "localhost", "192.0.2.10", "127.0.0.1",
		"chown mysql", "test -s", "systemctl restart", "true").Replace(script)
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	settings, err := os.ReadFile(filepath.Join(dir, "60-record.cnf"))
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(testenv.FreeAddress(t).Port)
	options := []string{"--skip-networking=0", "--port=" + port}
	for line := range strings.Lines(string(settings)) {
		if key, value, found := strings.Cut(strings.TrimSpace(line), " = "); found {
			options = append(options, "--"+key+"="+value)
		}
	}
	s := newServer(t, t.TempDir(), options...)
	cfg := s.config()
	cfg.Address, cfg.TLS, cfg.CAFile = "localhost:"+port, tlsVerify, filepath.Join(dir, "record.crt")
	if err := encrypted(t, cfg); err != nil {
		t.Error(err)
	}
}

// TestSlowWhoReadsReportsMayNotWrite makes the user for reports as the docs say.
func TestSlowWhoReadsReportsMayNotWrite(t *testing.T) {
	t.Parallel()
	s := newServer(t, t.TempDir())
	if err := migrate(t.Context(), s.root); err != nil {
		t.Fatal(err)
	}
	for statement := range strings.SplitSeq(strings.TrimSpace(example(t, "For reports, make a user")), ";\n") {
		s.query(strings.TrimSuffix(statement, ";"))
	}
	cfg := s.config()
	cfg.User = "report"
	if err := os.WriteFile(cfg.PasswordFile, []byte("another long password"), 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	for _, view := range []string{"attacks", "attack_shares", "owner_hours", "owner_traffic", "report_blocks", "traffic_rate"} {
		if _, err := texts(t.Context(), db, "SELECT vm FROM "+view); err != nil {
			t.Errorf("%s: %v", view, err)
		}
	}
	if _, err := db.ExecContext(t.Context(), "DELETE FROM vms"); err == nil {
		t.Error("the user for reports may delete")
	}
}

// certify writes a certificate for localhost, signed by itself, and its key.
func certify(t *testing.T, dir, name string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, name)
	for suffix, block := range map[string]*pem.Block{".crt": {Type: "CERTIFICATE", Bytes: certificate},
		".key": {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(path+suffix, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

func TestAPasswordThatOthersCanReadIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(path, []byte("secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	c := defaults()
	c.Address, c.PasswordFile = "/nobody.sock", path
	db, err := open(c)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if err := db.PingContext(t.Context()); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("got %v", err)
	}
}
