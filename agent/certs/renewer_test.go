package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/util/files"
)

const testFleet = "0123456789abcdef"

// authorityFleet replaces the cluster in a test of the renewer. It has a state, and an authority that signs certificates.
type authorityFleet struct {
	t     *testing.T
	store *fsm.Store

	mu        sync.Mutex
	index     uint64
	authority *pki.Authority
	member    pki.Member
	renewed   int
	served    int
	lifetime  time.Duration
	fails     error
	onDisk    *pki.Member // the certificate that "palisade join" has written
}

func newAuthorityFleet(t *testing.T, lifetime time.Duration) *authorityFleet {
	t.Helper()
	a, err := pki.NewAuthority(testFleet, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	f := &authorityFleet{t: t, store: fsm.NewStore(), authority: a, lifetime: lifetime}
	f.member = f.issue(fsm.FirstSerial)
	f.apply(fsm.FormFleet{
		ID: testFleet, CA: sealed(a), GossipKey: fsm.GossipKey{ID: "g1", SealedKey: []byte("x")},
		Node: fsm.Admission{ID: "n1", Address: "192.0.2.1:1", Gossip: "192.0.2.1:2", KeyHash: [32]byte{1},
			Format: fsm.Format, NotAfter: f.member.NotAfter},
	})
	return f
}

func sealed(a *pki.Authority) fsm.CA {
	return fsm.CA{ID: a.ID(), Certificate: a.Certificate(), Cross: a.Cross(), SealedKey: []byte("x")}
}

func (f *authorityFleet) apply(op fsm.Op) fsm.Result {
	f.t.Helper()
	f.index++
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Now(), Actor: "t", Op: op})
	if err != nil {
		f.t.Fatal(err)
	}
	res, err := f.store.ApplyBatch([]fsm.Entry{{Index: f.index, Data: data}})
	if err != nil || res[0].Err != nil {
		f.t.Fatal(err, res)
	}
	return res[0]
}

func (f *authorityFleet) issue(serial uint64) pki.Member {
	now := time.Now()
	return pki.Member{Fleet: testFleet, Node: "n1", Serial: serial, NotBefore: now.Add(-pki.Backdate), NotAfter: now.Add(f.lifetime)}
}

func (f *authorityFleet) rotate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, err := f.authority.Next(testFleet, time.Now())
	if err != nil {
		f.t.Fatal(err)
	}
	f.authority = next
	f.apply(fsm.StartCA{CA: sealed(next)})
}

func (f *authorityFleet) Certificate() pki.Member {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.member
}

func (f *authorityFleet) AuthorityChanged() bool { return len(f.store.View().AwaitingCA()) > 0 }

func (f *authorityFleet) Renew(context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fails != nil {
		return f.fails
	}
	f.renewed++
	n := f.apply(fsm.RenewNode{ID: "n1", Using: f.member.Serial, KeyHash: [32]byte{2}}).Node
	f.member = f.issue(n.Serial)
	f.apply(fsm.ConfirmNode{ID: "n1", Serial: n.Serial})
	return nil
}

func (f *authorityFleet) Reload() (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.onDisk == nil {
		return false, nil
	}
	f.member, f.onDisk, f.fails = *f.onDisk, nil, nil
	return true, nil
}

func (f *authorityFleet) ServingCertificate(_ context.Context, request []byte, names []string, addrs []netip.Addr) ([][]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fails != nil {
		return nil, f.fails
	}
	f.served++
	leaf, err := f.authority.IssueServing(request, pki.ServingTerms{Node: "n1", Names: names, Addresses: addrs, Lifetime: f.lifetime},
		time.Now())
	return f.authority.Chain(leaf), err
}

func (f *authorityFleet) counts() (renewed, served int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.renewed, f.served
}

// renewing runs a Renewer for node n1 until stop is called.
func (f *authorityFleet) renewing(t *testing.T, names func() ([]string, []netip.Addr)) (api *Fleet, log *strings.Builder, stop func()) {
	t.Helper()
	dir := t.TempDir()
	api, err := NewFleet(dir)
	if err != nil {
		t.Fatal(err)
	}
	log = &strings.Builder{}
	r := NewRenewer(Options{
		Store: f.store, Cluster: f, API: api, Names: names, AuthorityFile: filepath.Join(dir, "ca.pem"),
		Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	r.check = time.Hour // these tests cover years of virtual time
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	return api, log, func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func local() ([]string, []netip.Addr) {
	return []string{"n1"}, []netip.Addr{netip.MustParseAddr("127.0.0.1")}
}

// TestAnEndedCertificateIsReplacedFromTheDisk: the peers refuse a node whose certificate has ended, so it can't request a new one. If
// "palisade join" writes one to the disk, the node uses it within a second or two, however long it has waited.
func TestAnEndedCertificateIsReplacedFromTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAuthorityFleet(t, 24*time.Hour)
		f.mu.Lock()
		f.fails = errors.New("refused")
		f.mu.Unlock()
		_, log, stop := f.renewing(t, local)
		defer stop()
		time.Sleep(25 * time.Hour)
		synctest.Wait()
		if got := f.Certificate(); time.Now().Before(got.NotAfter) {
			t.Fatalf("the certificate lasts until %s", got.NotAfter)
		}
		next := f.issue(fsm.FirstSerial + 7)
		f.mu.Lock()
		f.onDisk = &next
		f.mu.Unlock()
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if got := f.Certificate(); got.Serial != next.Serial {
			t.Errorf("the certificate is still %d", got.Serial)
		}
		if renewed, _ := f.counts(); renewed != 0 {
			t.Errorf("it was renewed %d times", renewed)
		}
		if text := log.String(); !strings.Contains(text, "--again") {
			t.Errorf("the log does not say what to do:\n%s", text)
		}
	})
}

func TestCertificatesRenewThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAuthorityFleet(t, 90*24*time.Hour)
		api, _, stop := f.renewing(t, local)
		defer stop()
		synctest.Wait()
		if renewed, served := f.counts(); renewed != 0 || served != 1 || api.cur.Load() == nil {
			t.Fatalf("at the start: %d renewals of the node's certificate, %d certificates issued for the API", renewed, served)
		}
		time.Sleep(59 * 24 * time.Hour)
		if renewed, _ := f.counts(); renewed != 0 {
			t.Fatal("renewed long before two thirds of the life")
		}
		time.Sleep(25 * time.Hour)
		if renewed, served := f.counts(); renewed != 1 || served != 2 {
			t.Fatalf("after two thirds of the life: %d renewals of the node's certificate, %d certificates issued for the API", renewed, served)
		}
		time.Sleep(600 * 24 * time.Hour)
		if renewed, served := f.counts(); renewed != 11 || served != 12 {
			t.Fatalf("after 660 days: %d renewals of the node's certificate, %d certificates issued for the API", renewed, served)
		}
	})
}

func TestANewAuthorityRenewsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAuthorityFleet(t, 90*24*time.Hour)
		api, _, stop := f.renewing(t, local)
		defer stop()
		synctest.Wait()
		f.rotate()
		time.Sleep(time.Second)
		if renewed, served := f.counts(); renewed != 1 || served != 2 {
			t.Fatalf("%d renewals of the node's certificate, %d certificates issued for the API", renewed, served)
		}
		if cert := api.cur.Load(); !pki.SignedBy(cert.Leaf, f.authority.ID()) || len(cert.Certificate) != 4 {
			t.Errorf("the API presents %d certificates", len(cert.Certificate))
		}
		text, err := os.ReadFile(filepath.Join(api.dir, "ca.pem"))
		if n := strings.Count(string(text), "BEGIN"); err != nil || n != 2 {
			t.Errorf("the file has %d authorities, %v", n, err)
		}
		for _, ca := range mustFleet(t, f.store).CAs {
			if ca.State == fsm.CATrusted {
				f.mu.Lock()
				f.apply(fsm.FinishCA{ID: ca.ID})
				f.mu.Unlock()
			}
		}
		time.Sleep(time.Minute)
		text, err = os.ReadFile(filepath.Join(api.dir, "ca.pem"))
		if n := strings.Count(string(text), "BEGIN"); err != nil || n != 1 {
			t.Errorf("at the end the file has %d authorities, %v", n, err)
		}
	})
}

func mustFleet(t *testing.T, s *fsm.Store) *fsm.Fleet {
	t.Helper()
	f, ok := s.View().Fleet()
	if !ok {
		t.Fatal("no fleet")
	}
	return f
}

// TestFailuresAreTriedAgain: the pauses between retries grow, the log messages become more urgent when time is short, and both end with the
// first success.
func TestFailuresAreTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAuthorityFleet(t, 90*24*time.Hour)
		_, log, stop := f.renewing(t, local)
		synctest.Wait()
		f.mu.Lock()
		f.fails = errors.New("no leader")
		f.mu.Unlock()
		time.Sleep(60*24*time.Hour + time.Hour)
		f.mu.Lock()
		f.fails = nil
		f.mu.Unlock()
		time.Sleep(6 * time.Minute)
		if renewed, _ := f.counts(); renewed != 1 {
			t.Errorf("renewed %d times", renewed)
		}
		f.mu.Lock()
		f.fails = errors.New("no leader")
		f.mu.Unlock()
		time.Sleep(90*24*time.Hour + time.Hour)
		stop()
		for _, want := range []string{"can't be renewed now", "expires soon: then its peers refuse it", "certificate has expired",
			"err=\"no leader\\nno leader\""} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log does not say %q", want)
			}
		}
		if n := strings.Count(log.String(), "\n"); n > 20_000 {
			t.Errorf("%d lines are logged", n)
		}
	})
}

// TestTheAPIFollowsItsNames: a new address gets into the API's certificate. If the fleet leaves a name out, the node does not request it
// again and again.
func TestTheAPIFollowsItsNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAuthorityFleet(t, 90*24*time.Hour)
		var mu sync.Mutex
		names, addrs := local()
		api, _, stop := f.renewing(t, func() ([]string, []netip.Addr) {
			mu.Lock()
			defer mu.Unlock()
			return append([]string(nil), names...), append([]netip.Addr(nil), addrs...)
		})
		defer stop()
		time.Sleep(10 * time.Hour)
		mu.Lock()
		addrs = append(addrs, netip.MustParseAddr("192.0.2.9"))
		names = append(names, "no_host_name")
		mu.Unlock()
		time.Sleep(10 * time.Hour)
		if _, served := f.counts(); served != 2 || api.cur.Load().Leaf.VerifyHostname("192.0.2.9") != nil {
			t.Errorf("the API got %d certificates, want 2; the last one is for %v", served, api.cur.Load().Leaf.IPAddresses)
		}
		reopened, err := NewFleet(api.dir)
		if err != nil || reopened.cur.Load() == nil || !reopened.cur.Load().Leaf.Equal(api.cur.Load().Leaf) {
			t.Errorf("after a restart: %v", err)
		}
	})
}

// TestFilesOfTheAdminAreReadAgain: the API uses a new certificate of the administrator without a restart, also if the certificate and its
// key are replaced one after the other.
func TestFilesOfTheAdminAreReadAgain(t *testing.T) {
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "c"), filepath.Join(dir, "k")
	write := func(path string, data []byte) {
		t.Helper()
		if err := files.ReplaceBytes(path, data); err != nil {
			t.Fatal(err)
		}
	}
	pair := func(name string) (c, k []byte) {
		t.Helper()
		a, err := pki.NewAuthority(testFleet, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		priv, err := pki.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		request, err := pki.Request(priv)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := a.IssueServing(request, pki.ServingTerms{Node: name, Names: []string{name}}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		k, err = pki.EncodeKey(priv)
		if err != nil {
			t.Fatal(err)
		}
		return pki.EncodeChain(a.Chain(leaf)), k
	}
	c1, k1 := pair("one")
	c2, k2 := pair("two")
	now := time.Now()
	clock := func() time.Time { return now }
	log := slog.New(slog.DiscardHandler)
	f := newFile(log, cert, key, clock) // a node must start and enforce without the files
	if got, err := f.Get(&tls.ClientHelloInfo{}); got != nil || err == nil {
		t.Errorf("without the files, Get returned %v, %v; want an error", got, err)
	}
	write(cert, c1)
	write(key, k1)
	now = now.Add(statInterval)
	expect := func(want string) {
		t.Helper()
		got, err := f.Get(&tls.ClientHelloInfo{})
		if err != nil || got.Leaf.DNSNames[0] != want {
			t.Errorf("got %v, %v, want %s", got, err, want)
		}
	}
	expect("one")
	write(cert, c2)
	now = now.Add(statInterval)
	expect("one") // the key file still has the first key, so the new certificate is not used yet
	write(key, k2)
	expect("one") // the files were read just now
	now = now.Add(statInterval)
	expect("two")
	if err := os.Remove(key); err != nil {
		t.Fatal(err)
	}
	now = now.Add(statInterval)
	expect("two")
	if _, err := x509.ParseCertificate(f.cur.Certificate[0]); err != nil {
		t.Error(err)
	}
}

func TestCertificatesFromTheFutureAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newAuthorityFleet(t, pki.LeafLifetime)
		f.member.NotBefore = time.Now().Add(2 * time.Hour)
		api, _, stop := f.renewing(t, local)
		synctest.Wait()
		stop()
		if renewed, _ := f.counts(); renewed != 1 {
			t.Errorf("the node's certificate was renewed %d times", renewed)
		}
		if why := api.due(time.Now().Add(-3*time.Hour), f.authority.ID(), nil, nil); why != notYetValid {
			t.Errorf("the reason to renew the API's certificate is %q", why)
		}
	})
}
