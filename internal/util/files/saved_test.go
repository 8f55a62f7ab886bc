package files

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/texttest"
)

func write(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSecretsAreReadHoweverTheyWereSaved(t *testing.T) {
	texttest.Case[string]{Sample: "correct horse " + texttest.Name + "\n", Want: "correct horse " + texttest.Name,
		Read: func(text string) (string, error) {
			return ReadSecret(write(t, "secret", text))
		}}.Check(t)
	if got, err := ReadSecret(write(t, "secret", "one\ntwo\n")); err == nil || strings.Contains(err.Error(), "two") {
		t.Errorf("two lines: %q, %v", got, err)
	}
}

// certificate returns a certificate that signs itself, and its key, as openssl writes them.
func certificate(t *testing.T) (certificate, key string) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "palisade.example"}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, &c, &c, k.Public(), k)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

func TestCertificatesAreReadHoweverTheyWereSaved(t *testing.T) {
	cert, key := certificate(t)
	second, _ := certificate(t)
	certFile, keyFile := write(t, "cert.pem", cert), write(t, "key.pem", key)
	pair := func(certificate, key string) (int, error) {
		p, err := ReadKeyPair(certificate, key)
		return len(p.Certificate), err
	}
	chain := cert + "# " + texttest.Name + "\n" + second
	texttest.Case[int]{Sample: chain, Want: 2,
		Read: func(text string) (int, error) { return pair(write(t, "cert.pem", text), keyFile) }}.Check(t, texttest.Joined(chain))
	texttest.Case[int]{Sample: key, Want: 1, Read: func(text string) (int, error) { return pair(certFile, write(t, "key.pem", text)) }}.Check(
		t)

	both, err := ReadCertPool(write(t, "ca.pem", chain))
	if err != nil {
		t.Fatal(err)
	}
	texttest.Case[bool]{Sample: chain, Want: true, Read: func(text string) (bool, error) {
		pool, err := ReadCertPool(write(t, "ca.pem", text))
		return err == nil && pool.Equal(both), err
	}}.Check(t, texttest.Joined(chain))
	block, _ := pem.Decode([]byte(cert))
	if _, err := ReadCertPool(write(t, "ca.cer", string(block.Bytes))); err == nil || !strings.Contains(err.Error(), "PEM") {
		t.Errorf("a certificate in DER form: %v", err)
	}
}
