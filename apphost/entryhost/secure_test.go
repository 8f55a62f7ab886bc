package entryhost_test

import (
	"bufio"
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// certificate makes a self-signed certificate for host names.
func certificate(t *testing.T, names ...string) (entryhost.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true, DNSNames: names}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return entryhost.Certificate{Chain: [][]byte{der}, Key: secret}, roots
}

// TestVisitorsComeOverHTTPS tests HTTP/2 with a large upload, a web socket, what the app learns about the visitor, and the redirect from
// HTTP.
func TestVisitorsComeOverHTTPS(t *testing.T) {
	headers := make(chan http.Header, 1)
	app := newApp(t, "a", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") == "" {
			n, err := io.Copy(io.Discard, r.Body)
			headers <- r.Header
			fmt.Fprintf(w, "%s %d %v", r.Host, n, err)
			return
		}
		c, rw, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer c.Close()
		fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		line, _ := rw.ReadString('\n')
		fmt.Fprint(c, "you said "+line)
	})
	b := entryhost.New()
	b.Set([]entryhost.Replica{app.Replica})
	var s entryhost.Sites
	defer s.Set(nil)
	web, secure := testenv.FreeAddress(t).String(), testenv.FreeAddress(t).String()
	names := []string{"shop.apps.example.net", "www.example.org"}
	own, roots := certificate(t, "*.apps.example.net")
	if err := s.SetCertificates([]entryhost.Certificate{own, {Key: []byte("damaged")}}, "thumb"); err == nil {
		t.Error("a damaged certificate causes no error")
	}
	if failed := s.Set([]entryhost.Site{{Listen: web, Names: names, Handler: s.Redirect()},
		{Listen: secure, Names: names, Handler: b, Secure: true}}); len(failed) > 0 {
		t.Fatal(failed)
	}
	config := &tls.Config{RootCAs: roots, ServerName: names[0], MinVersion: tls.VersionTLS12}

	visitor := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: config}}
	const size = 20 << 20
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+secure+"/", io.LimitReader(zeros{}, size))
	if err != nil {
		t.Fatal(err)
	}
	r.Host = names[0]
	for _, name := range []string{"X-Forwarded-For", "X-Real-IP", "True-Client-IP", "Forwarded", "X-Forwarded-Host"} {
		r.Header.Set(name, "203.0.113.66") // chosen by the visitor
	}
	res, err := visitor.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if body, _ := io.ReadAll(res.Body); res.ProtoMajor != 2 || string(body) != fmt.Sprintf("%s %d <nil>", names[0], size) {
		t.Errorf("over %s: %q", res.Proto, body)
	}
	h := <-headers
	if h.Get("X-Forwarded-For") != "127.0.0.1" || h.Get("X-Forwarded-Proto") != "https" || h.Get("X-Real-Ip") != "127.0.0.1" ||
		strings.Contains(fmt.Sprint(h), "203.0.113.66") {
		t.Errorf("the app learns %v", h)
	}

	c, err := tls.Dial("tcp", secure, &tls.Config{RootCAs: roots, ServerName: names[0], MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", names[0])
	in := bufio.NewReader(c)
	if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(res, err)
	}
	fmt.Fprintln(c, "hello")
	if line, err := in.ReadString('\n'); err != nil || line != "you said hello\n" {
		t.Errorf("a web socket says %q (%v)", line, err)
	}

	for _, c := range []struct{ host, path, want string }{
		{names[0], "/a?b=%2F", "308 https://shop.apps.example.net/a?b=%2F"},
		{names[1], "/", "503  This site has no certificate yet. Please try again in a minute.\n"},
		{names[1], "/.well-known/acme-challenge/a_B-1", "200  a_B-1.thumb"},
		{names[0], "/.well-known/acme-challenge/a.b", "308 https://shop.apps.example.net/.well-known/acme-challenge/a.b"},
		{"other.example", "/", "404  404 page not found\n"},
	} {
		if got := ask(t, web, c.host, c.path); got != c.want {
			t.Errorf("http://%s%s: %q, want %q", c.host, c.path, got, c.want)
		}
	}
	if _, err := tls.Dial("tcp", secure, &tls.Config{RootCAs: roots, ServerName: names[1], MinVersion: tls.VersionTLS12}); err == nil {
		t.Error("a name without a certificate answers over HTTPS")
	}
}

// TestAnAddressChangesToHTTPS: an app with HTTPS gets the address of a removed app without HTTPS.
func TestAnAddressChangesToHTTPS(t *testing.T) {
	var s entryhost.Sites
	defer s.Set(nil)
	site := entryhost.Site{Listen: testenv.FreeAddress(t).String(), Handler: http.NotFoundHandler()}
	for _, site.Secure = range []bool{false, true} {
		if failed := s.Set([]entryhost.Site{site}); len(failed) > 0 {
			t.Errorf("secure: %v: %v", site.Secure, failed)
		}
	}
}

// ask returns the status, the target of a redirect, and the text if there is no redirect.
func ask(t *testing.T, address, host, path string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", path, host)
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if to := res.Header.Get("Location"); to != "" {
		return fmt.Sprint(res.StatusCode, " ", to)
	}
	var body bytes.Buffer
	_, _ = body.ReadFrom(res.Body)
	return fmt.Sprint(res.StatusCode, "  ", body.String())
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
