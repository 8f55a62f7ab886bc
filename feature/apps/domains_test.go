package apps

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/domain/domaintest"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// webEntryHost is a front with real sites, at ports of this machine.
type webEntryHost struct {
	*machine
	sites       entryhost.Sites
	web, secure string
}

// serve carries out the front's assignments, and reports to the fleet.
func (w *webEntryHost) serve(t *testing.T) {
	t.Helper()
	a, err := w.Assignments(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	w.want = *a
	var certificates []entryhost.Certificate
	for _, c := range a.Certificates {
		secrets, err := w.open(c.ID, c.Key)
		if err != nil {
			t.Fatal(err)
		}
		key, err := base64.StdEncoding.DecodeString(secrets[hostapi.KeyVariable])
		if err != nil {
			t.Fatal(err)
		}
		certificates = append(certificates, entryhost.Certificate{Chain: c.Chain, Key: key})
	}
	if err := w.sites.SetCertificates(certificates, a.Thumbprint); err != nil {
		t.Fatal(err)
	}
	var sites []entryhost.Site
	r := hostapi.Report{Revision: a.Revision, Level: hostapi.Level}
	for _, f := range a.Fronts {
		app := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, f.App+" "+r.Proto) })
		sites = append(sites, entryhost.Site{Listen: w.web, Names: f.Domains, Handler: w.sites.Redirect()},
			entryhost.Site{Listen: w.secure, Names: f.Domains, Handler: app, Secure: true})
		p := w.place(f.ID)
		for _, name := range f.Domains {
			p.Domains = append(p.Domains, hostapi.DomainState{Name: name, Secure: w.sites.Secure(name)})
		}
		for _, b := range f.Backs {
			p.Backs = append(p.Backs, hostapi.BackState{ID: b.ID, Up: true})
		}
		r.Places = append(r.Places, p)
	}
	if failed := w.sites.Set(sites); len(failed) > 0 {
		t.Fatal(failed)
	}
	if err := w.Report(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

// visit requests https://NAME/ like a browser that trusts these authorities.
func (w *webEntryHost) visit(t *testing.T, name string, roots *x509.CertPool) (string, *x509.Certificate) {
	t.Helper()
	c := &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: name, MinVersion: tls.VersionTLS12}}}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+w.secure+"/", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = name
	res, err := c.Do(r)
	if err != nil {
		return err.Error(), nil
	}
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body)
	return string(b), res.TLS.PeerCertificates[0]
}

// street is a fleet with a domain, a certificate authority and two hosts.
type street struct {
	*bed
	*domaintest.Authority
	front  *webEntryHost
	back   *machine
	image  string
	status apitypes.AppStatus // of the app "shop", as last shown
}

// newStreet starts a street. With records, the fleet can write DNS records.
func newStreet(t *testing.T, records bool) *street {
	t.Helper()
	web, secure := testenv.FreeAddress(t), testenv.FreeAddress(t)
	authority := domaintest.New(t, domaintest.Options{Port: web.Port})
	authority.Start(t)
	b := newBed(t, func(c *Config) {
		c.webConfig = webConfig{Domain: "apps.example.net", Resolver: authority.DNS, ACME: authority.Directory, ACMERoots: authority.Roots}
		if records {
			c.DNSCommand = []string{authority.Program}
		}
	})
	b.start(b.catalogs.Run)
	b.start(b.scheduler.Run)
	b.start(b.issuer.Run)
	s := &street{bed: b, Authority: authority, back: b.join(apitypes.Invitation{Role: "back"})}
	s.front = &webEntryHost{machine: b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		web:    web.String(),
		secure: secure.String()}
	t.Cleanup(func() { s.front.sites.Set(nil) })
	s.image = call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200).Digest
	return s
}

// work makes the hosts carry out their assignments.
func (s *street) work(t *testing.T) apitypes.AppStatus {
	t.Helper()
	s.issuer.Wake() // the issuer does not notice that the test has changed the clock
	if _, revision := splitRevision(s.back.want.Revision); assign.ForHost(s.catalogs.Now(), s.back.id).Revision != revision {
		s.back.follow()
	}
	s.back.tell()
	s.front.serve(t)
	s.status = call[apitypes.AppStatus](s.bed, "GET", "/v1/apps/shop", nil, 200)
	return s.status
}

// named waits until the app "shop" answers at its name, and returns the authorities that verify its certificate.
func (s *street) named(t *testing.T) *x509.CertPool {
	t.Helper()
	wait.Until(t, "the app answers at its name", func() bool {
		return s.work(t).State == "running" && strings.Join(s.status.Addresses, " ") == "https://shop.apps.example.net/"
	})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.Issued(t))
	return roots
}

// TestSlowAnAppHasACertificateOfItsOwn: if the fleet can't write DNS records, it gets a certificate for each app instead of one for all.
func TestSlowAnAppHasACertificateOfItsOwn(t *testing.T) {
	s := newStreet(t, false)
	call[apitypes.AppStatus](s.bed, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: s.image}, 200)
	if got, c := s.front.visit(t, "shop.apps.example.net", s.named(t)); got != "shop HTTP/2.0" || c.DNSNames[0] != "shop.apps.example.net" {
		t.Errorf("a visitor reads %q under %v", got, c)
	}
}

// TestSlowAppsAnswerAtTheirNames: an app answers below the fleet's domain, with one certificate for all apps. Then it also answers at a
// customer's own name, once an alias proves that the customer agrees. Certificates are renewed.
func TestSlowAppsAnswerAtTheirNames(t *testing.T) {
	s := newStreet(t, true)
	b, w, authority := s.bed, s.front, s.Authority
	wait.Until(t, "the first certificate is there before any app", func() bool { return len(b.catalogs.Now().Certificates) == 1 })
	account := "acct-42"
	for _, name := range []string{"shop", "blog"} {
		call[apitypes.AppStatus](b, "PUT", "/v1/apps/"+name, apitypes.AppRequest{Image: s.image, Account: &account}, 200)
	}
	work := func() apitypes.AppStatus { return s.work(t) }
	roots := s.named(t)
	for _, name := range []string{"shop", "blog"} {
		if got, _ := w.visit(t, name+".apps.example.net", roots); got != name+" HTTP/2.0" {
			t.Errorf("a visitor of %s reads %q", name, got)
		}
	}
	if n := len(b.catalogs.Now().Certificates); n != 1 {
		t.Errorf("two apps have %d certificates", n)
	}

	// The customer's own name.
	d := call[apitypes.AppDomain](b, "PUT", "/v1/apps/shop/domains/WWW.example.org", nil, 200)
	if d.Record != "www.example.org. CNAME shop.apps.example.net." || d.State != "waiting" {
		t.Errorf("the new domain is %+v", d)
	}
	wait.Until(t, "it says what it waits for", func() bool {
		return strings.Contains(work().Domains[1].Reason, "its DNS record does not lead to this app")
	})
	authority.Alias(t, "www.example.org", "blog.apps.example.net")
	b.later(time.Minute)
	work()
	if len(w.want.Fronts[0].Domains)+len(w.want.Fronts[1].Domains) != 2 {
		t.Error("a name whose DNS record leads to another app was assigned to a front")
	}
	authority.Alias(t, "www.example.org", "shop.apps.example.net")
	wait.Until(t, "it answers", func() bool { b.later(time.Second); return work().Domains[1].State == "ready" })
	got, first := w.visit(t, "www.example.org", roots)
	if got != "shop HTTP/2.0" {
		t.Errorf("a visitor of the customer's name reads %q", got)
	}
	for o := range state.Certificates.Objects(b.View()) {
		if c, _ := state.Certificates.Decode(o); len(c.Hosts) != 1 || c.Hosts[w.id] == nil {
			t.Errorf("the key of %s was given to %d hosts", o.ID, len(c.Hosts))
		}
	}

	// Other customers can't have the name, even after the app was stopped.
	call[apitypes.AppStatus](b, "POST", "/v1/apps/blog/transfer", apitypes.AppTransfer{Account: "acct-66"}, 200)
	call[any](b, "PUT", "/v1/apps/blog/domains/www.example.org", nil, 409)
	call[any](b, "PUT", "/v1/apps/blog/domains/shop.apps.example.net", nil, 422)

	b.later(80 * 24 * time.Hour)
	wait.Until(t, "the certificate was renewed", func() bool {
		work()
		_, now := w.visit(t, "www.example.org", roots)
		return now != nil && !now.Equal(first)
	})
	call[any](b, "DELETE", "/v1/apps/shop", nil, 204)
	wait.Until(t, "the name is kept for the account", func() bool { return !b.catalogs.Now().Domains["www.example.org"].Free.IsZero() })
	call[any](b, "PUT", "/v1/apps/blog/domains/www.example.org", nil, 409)
	b.later(state.KeepName + time.Hour)
	wait.Until(t, "the name is free", func() bool { return b.catalogs.Now().Domains["www.example.org"] == nil })
}
