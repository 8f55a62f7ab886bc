package identity

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/pki"
)

func mustDirectory(t testing.TB, self string, r members.Roster) *members.Directory {
	t.Helper()
	d, err := members.New(self, "", r)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func mustKey(t testing.TB) (key *ecdsa.PrivateKey) {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// handshake runs a TLS handshake over loopback and returns both sides' errors. The client reads a byte, because in TLS 1.3 its handshake
// ends before the server has checked its certificate.
func handshake(client, server *tls.Config) (clientErr, serverErr error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err, err
	}
	defer ln.Close()
	a, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		return err, err
	}
	b, err := ln.Accept()
	if err != nil {
		return err, err
	}
	cc, sc := tls.Client(a, client), tls.Server(b, server)
	done := make(chan error, 1)
	go func() {
		err := sc.Handshake()
		if err == nil {
			_, err = sc.Write([]byte{1})
		}
		b.Close()
		done <- err
	}()
	clientErr = cc.Handshake()
	if clientErr == nil {
		_, clientErr = cc.Read(make([]byte, 1))
	}
	a.Close()
	return clientErr, <-done
}

func TestOnlyMembersShakeHands(t *testing.T) {
	b, other := newFleet(t), newFleet(t)
	roster := b.roster
	n1, n2 := b.creds["n1"], b.creds["n2"]
	forged := issueBy(t, other.authority, b.fleet, mustKey(t), "n2", n2.Member.Serial, 0)
	expired := b.issue(mustKey(t), "n2", n2.Member.Serial, -time.Minute)
	unknown := b.issue(mustKey(t), "n9", 99, 0)
	retired := roster
	retired.Peers = []members.Peer{roster.Peers[0], roster.Peers[1], roster.Peers[2]}
	retired.Peers[1].Retired = true
	replaced := roster
	replaced.Peers = []members.Peer{roster.Peers[0], roster.Peers[1], roster.Peers[2]}
	replaced.Peers[1].Confirmed = n2.Member.Serial + 1

	for name, c := range map[string]struct {
		peer   *Credentials
		roster members.Roster
		refuse string // the expected reason of the refusal; empty: accepted
	}{
		"a member":                       {n2, roster, ""},
		"a node not known yet":           {unknown, roster, ""},
		"a renewed certificate":          {b.issue(n2.Key, "n2", n2.Member.Serial+7, 0), roster, ""},
		"an authority of the same name":  {forged, roster, "not signed by a trusted authority"},
		"another fleet":                  {other.creds["n2"], roster, "not signed by a trusted authority"},
		"another fleet, our authority":   {issueBy(t, b.authority, other.fleet, mustKey(t), "n2", 5, 0), roster, "belongs to another fleet"},
		"expired":                        {expired, roster, "not valid at this time"},
		"retired":                        {n2, retired, `node "n2" is retired`},
		"an older certificate, replayed": {n2, replaced, "has a newer certificate"},
		"the certificate of an authority": {&Credentials{tls: tls.Certificate{Certificate: [][]byte{other.authority.Certificate()},
			PrivateKey: mustKey(t)}}, roster, ""},
	} {
		t.Run(name, func(t *testing.T) {
			here := b.identity(n1, nil)
			dir := mustDirectory(t, "n1", c.roster)
			there := &Identity{about: About{Fleet: b.fleet, Node: "n2"}}
			there.cur.Store(c.peer)
			node := c.peer.Member.Node
			careless := there.ClientConfig(mustDirectory(t, "n2", roster), "n1", ProtoRPC)
			careless.VerifyConnection = nil
			ce, se := handshake(careless, here.ServerConfig(dir))
			if name == "the certificate of an authority" {
				if se == nil {
					t.Error("a certificate without its key was accepted")
				}
				return
			}
			lax := there.ServerConfig(mustDirectory(t, "n2", roster))
			lax.GetConfigForClient = nil
			lax.VerifyConnection = nil
			ce2, _ := handshake(here.ClientConfig(dir, node, ProtoRPC), lax)
			if c.refuse == "" {
				if ce != nil || se != nil || ce2 != nil {
					t.Errorf("refused: %v, %v; as a server: %v", ce, se, ce2)
				}
				return
			}
			if !errors.Is(se, members.ErrRefused) || !strings.Contains(se.Error(), c.refuse) || ce == nil {
				t.Errorf("with the peer as the client, the server returned %v and the client %v; want %q on the server", se, ce, c.refuse)
			}
			if !errors.Is(ce2, members.ErrRefused) || !strings.Contains(ce2.Error(), c.refuse) {
				t.Errorf("with the peer as the server, the client returned %v; want %q", ce2, c.refuse)
			}
		})
	}

	here, dir := b.identity(n1, nil), mustDirectory(t, "n1", roster)
	there := b.identity(n2, nil)
	if _, se := handshake(&tls.Config{InsecureSkipVerify: true, NextProtos: []string{ProtoRPC}}, here.ServerConfig(dir)); se == nil {
		t.Error("a client without a certificate was accepted")
	}
	if ce, _ := handshake(here.ClientConfig(dir, "n3", ProtoRPC), there.ServerConfig(dir)); ce == nil ||
		!strings.Contains(ce.Error(), `"n2" where node "n3"`) {
		t.Errorf("a client reached another node than it wanted and went on: %v", ce)
	}
	old := here.ClientConfig(dir, "n2", ProtoRPC)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if ce, se := handshake(old, there.ServerConfig(dir)); ce == nil || se == nil {
		t.Error("TLS 1.2 was accepted")
	}
	serving, err := b.authority.IssueServing(mustRequest(t, n2.Key), pki.ServingTerms{Node: "n2", Names: []string{"n2"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	api := there.ClientConfig(dir, "n1", ProtoRPC)
	api.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &tls.Certificate{Certificate: b.authority.Chain(serving), PrivateKey: n2.Key}, nil
	}
	if _, se := handshake(api, here.ServerConfig(dir)); !errors.Is(se, members.ErrRefused) {
		t.Errorf("the certificate of an API was taken for that of a node: %v", se)
	}
}

func mustRequest(t testing.TB, key *ecdsa.PrivateKey) []byte {
	t.Helper()
	request, err := pki.Request(key)
	if err != nil {
		t.Fatal(err)
	}
	return request
}

// TestRotatedAuthority: a node that trusts only the old authority accepts certificates of the new one. A node that trusts only the new one
// refuses those of the old one.
func TestRotatedAuthority(t *testing.T) {
	b := newFleet(t)
	next, err := b.authority.Next(b.fleet, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	after := b.roster
	after.Authorities = [][]byte{next.Certificate()}
	renewed := b.identity(issueBy(t, next, b.fleet, mustKey(t), "n2", 90, 0), nil)
	old := b.identity(b.creds["n1"], nil)
	before, rotated := mustDirectory(t, "n1", b.roster), mustDirectory(t, "n2", after)
	if ce, se := handshake(renewed.ClientConfig(before, "n1", ProtoRPC), old.ServerConfig(before)); ce != nil || se != nil {
		t.Errorf("before the end of a rotation: %v, %v", ce, se)
	}
	if _, se := handshake(old.ClientConfig(before, "n2", ProtoRPC), renewed.ServerConfig(rotated)); !errors.Is(se, members.ErrRefused) {
		t.Errorf("a certificate of the old authority after the rotation: %v", se)
	}
}

func TestCertificateIsSwapped(t *testing.T) {
	b := newFleet(t)
	base := t.TempDir()
	b.save(b.creds["n2"], base)
	i, err := Load(base)
	if err != nil {
		t.Fatal(err)
	}
	dir := mustDirectory(t, "n1", b.roster)
	server, client := b.identity(b.creds["n1"], nil).ServerConfig(dir), i.ClientConfig(dir, "n1", ProtoRPC)
	seen := uint64(0)
	inner := server.GetConfigForClient
	server.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := inner(h)
		c = c.Clone()
		check := c.VerifyConnection
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			seen = cs.PeerCertificates[0].SerialNumber.Uint64()
			return check(cs)
		}
		return c, err
	}
	for _, serial := range []uint64{b.creds["n2"].Member.Serial, 50} {
		if serial == 50 {
			if err := i.Replace(b.issue(b.creds["n2"].Key, "n2", 50, 0).Chain); err != nil {
				t.Fatal(err)
			}
		}
		if ce, se := handshake(client, server); ce != nil || se != nil || seen != serial {
			t.Errorf("presented certificate %d, want %d: %v, %v", seen, serial, ce, se)
		}
	}
	reloaded, err := Load(base)
	if err != nil || reloaded.Certificate().Serial != 50 {
		t.Errorf("after a restart: %+v, %v", reloaded.Certificate(), err)
	}
	if err := i.Replace(b.issue(mustKey(t), "n2", 51, 0).Chain); err == nil {
		t.Error("a certificate over another key was taken")
	}
	if i.Certificate().Serial != 50 {
		t.Error("a bad certificate took the place of a good one")
	}
}

func TestIdentityFilesAreChecked(t *testing.T) {
	b := newFleet(t)
	if _, err := Load(t.TempDir()); !errors.Is(err, ErrNone) {
		t.Errorf("an empty directory: %v", err)
	}
	for name, spoil := range map[string]func(dir string) error{
		keyFile:   func(dir string) error { return os.WriteFile(filepath.Join(dir, keyFile), []byte("secret?"), 0o600) },
		chainFile: func(dir string) error { return os.Remove(filepath.Join(dir, chainFile)) },
		fleetFile: func(dir string) error { return os.WriteFile(filepath.Join(dir, fleetFile), []byte("{"), 0o600) },
		"of node": func(dir string) error { return b.creds["n3"].Save(dir) },
		SealName: func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "..", SealName), []byte("short"), 0o600)
		},
	} {
		base := t.TempDir()
		b.save(b.creds["n2"], base)
		if err := spoil(filepath.Join(base, DirName)); err != nil {
			t.Fatal(err)
		}
		_, err := Load(base)
		if err == nil || errors.Is(err, ErrNone) || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "secret?") {
			t.Errorf("%s: %v", name, err)
		}
	}
	base := t.TempDir()
	b.save(b.creds["n2"], base)
	for _, name := range []string{fleetFile, keyFile, chainFile} {
		st, err := os.Stat(filepath.Join(base, DirName, name))
		if err != nil || st.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, st, err)
		}
	}
}

// TestOnlyVotersSpeakRaft: the proof of the seal key is bound to its connection, and a wrong proof is refused.
func TestOnlyVotersSpeakRaft(t *testing.T) {
	b := newFleet(t)
	for name, c := range map[string]struct {
		client, server []byte
		proven         bool
	}{
		"a voter":            {b.seal, b.seal, true},
		"no seal key":        {nil, b.seal, false},
		"another seal key":   {make([]byte, 32), b.seal, false},
		"nothing to tell by": {b.seal, nil, false},
	} {
		dir := mustDirectory(t, "n1", b.roster)
		from, to := b.identity(b.creds["n2"], c.client), b.identity(b.creds["n1"], c.server)
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			conn, err := tls.Dial("tcp", ln.Addr().String(), from.ClientConfig(dir, "n1", ProtoRaft))
			if err == nil {
				_ = from.SendProof(context.Background(), conn)
			}
		}()
		raw, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		proven, err := to.ReadProof(t.Context(), tls.Server(raw, to.ServerConfig(dir)))
		if err != nil || proven != c.proven {
			t.Errorf("%s: proven %v, %v", name, proven, err)
		}
		raw.Close()
		ln.Close()
	}
}
