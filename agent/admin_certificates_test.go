//test:race the agent starts and stops all loops of a node

package agent

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/certs"
	"github.com/palisade/palisade/internal/pki"
)

func TestAFailedRenewalIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		path := filepath.Join(t.TempDir(), "api.pem")
		renew := func() {
			ca, _ := pki.NewAuthority("0123456789abcdef", time.Now())
			key, _ := pki.NewKey()
			request, _ := pki.Request(key)
			encoded, _ := pki.EncodeKey(key)
			leaf, err := ca.IssueServing(request, pki.ServingTerms{Names: []string{"panel"}, Lifetime: 90 * day}, time.Now())
			if err := errors.Join(err, os.WriteFile(path, append(encoded, pki.EncodeChain(ca.Chain(leaf))...), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		renew()
		file := certs.NewFile(slog.New(slog.DiscardHandler), path, path)
		var all adminCertificates
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			all.check("api.tls_cert", file)
			for _, p := range all.problems() {
				if text := p.Look(time.Now()); strings.Contains(text, "api.tls_cert") != slices.Contains(want, p.Code) {
					t.Errorf("%s says %q; want the problems %v", p.Code, text, want)
				}
			}
		}
		after(62 * day)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		after(time.Minute, "tls_cert_unreadable")
		after(11*day, "tls_cert_unreadable", "tls_cert_expiring")
		renew()
		after(time.Minute)
	})
}

func TestTheMachinesFullName(t *testing.T) {
	for _, c := range []struct{ hostname, hosts, want string }{
		{"KVM1.example.com", "", "kvm1.example.com"},
		{"kvm1", "10.0.0.1 kvm1.example.com kvm1 # kvm1.old\n\n10.0.0.10 kvm10.example.com", "kvm1 kvm1.example.com"},
		{"kvm1", "127.0.0.1 localhost", "kvm1 kvm1.example.net"},
	} {
		root := fstest.MapFS{"etc/hosts": {Data: []byte(c.hosts)}, "etc/resolv.conf": {Data: []byte("search example.net.\n")}}
		if got := strings.Join(machineNames(root, c.hostname), " "); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
