package identity

import (
	"crypto/ecdsa"
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/pki"
)

// testFleet is a fleet of the nodes n1, n2 and n3.
type testFleet struct {
	t         testing.TB
	fleet     string
	authority *pki.Authority
	seal      []byte
	roster    members.Roster
	creds     map[string]*Credentials
}

func newFleet(t testing.TB) *testFleet {
	t.Helper()
	f := &testFleet{t: t, creds: map[string]*Credentials{}}
	f.fleet, f.seal = pki.NewID(), pki.NewSecret()
	var err error
	if f.authority, err = pki.NewAuthority(f.fleet, time.Now()); err != nil {
		t.Fatal(err)
	}
	f.roster = members.Roster{Epoch: 1, Index: 9, Authorities: [][]byte{f.authority.Certificate()}}
	for i, id := range []string{"n1", "n2", "n3"} {
		c := f.issue(mustKey(t), id, uint64(i)+1, 0)
		f.creds[id] = c
		f.roster.Peers = append(f.roster.Peers, members.Peer{
			ID: id, Address: "192.0.2.1:1", Confirmed: c.Member.Serial, KeyHash: hex.EncodeToString(c.Member.KeyHash[:]),
		})
	}
	return f
}

func (f *testFleet) issue(key *ecdsa.PrivateKey, node string, serial uint64, lifetime time.Duration) *Credentials {
	f.t.Helper()
	return issueBy(f.t, f.authority, f.fleet, key, node, serial, lifetime)
}

func issueBy(t testing.TB, a *pki.Authority, fleet string, key *ecdsa.PrivateKey, node string, serial uint64,
	lifetime time.Duration) *Credentials {
	t.Helper()
	leaf, err := a.IssueNode(mustRequest(t, key), pki.NodeTerms{Fleet: fleet, Node: node, Serial: serial, Lifetime: lifetime}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewCredentials(key, a.Chain(leaf))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// identity saves an identity in a new data directory and loads it from there. If seal is nil, the node has no seal key.
func (f *testFleet) identity(c *Credentials, seal []byte) *Identity {
	f.t.Helper()
	base := f.t.TempDir()
	f.save(c, base)
	if seal != nil {
		if err := os.WriteFile(filepath.Join(base, SealName), seal, 0o600); err != nil {
			f.t.Fatal(err)
		}
	}
	i, err := Load(base)
	if err != nil {
		f.t.Fatal(err)
	}
	return i
}

func (f *testFleet) save(c *Credentials, dataDir string) {
	f.t.Helper()
	dir := filepath.Join(dataDir, DirName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		f.t.Fatal(err)
	}
	if err := Create(dir, c, About{}); err != nil {
		f.t.Fatal(err)
	}
}
