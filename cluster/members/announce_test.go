package members

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/internal/pki"
)

// TestOnlyTheNodeItselfAnnouncesItsAddress: whoever could send peers to another address could cut a node off.
func TestOnlyTheNodeItselfAnnouncesItsAddress(t *testing.T) {
	const fleet = "fedcba9876543210"
	keys := map[string]*ecdsa.PrivateKey{}
	for _, id := range []string{"n1", "n2"} {
		key, err := pki.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		keys[id] = key
	}
	sign := func(by string, change func(*peerpb.Announcement)) *peerpb.Announcement {
		key := keys[by]
		der, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		a := &peerpb.Announcement{Node: "n1", Generation: 7, Address: "192.0.2.1:7420", Gossip: "192.0.2.1:7421", Key: der}
		change(a)
		if err := Sign(fleet, key, a); err != nil {
			t.Fatal(err)
		}
		return a
	}
	hash := pki.KeyHash(&x509.Certificate{RawSubjectPublicKeyInfo: sign("n1", func(*peerpb.Announcement) {}).GetKey()})
	known := Peer{ID: "n1", Address: "198.51.100.1:7420", Generation: 6, KeyHash: hex.EncodeToString(hash[:])}
	same := func(*peerpb.Announcement) {}
	good := sign("n1", same)
	if err := genuine(fleet, good, known); err != nil {
		t.Fatalf("a genuine one: %v", err)
	}
	changed := func(change func(*peerpb.Announcement)) *peerpb.Announcement {
		a, _ := proto.Clone(good).(*peerpb.Announcement)
		change(a)
		return a
	}
	retired := known
	retired.Retired = true
	current := known
	current.Generation = 7
	for name, c := range map[string]struct {
		a     *peerpb.Announcement
		p     Peer
		fleet string
	}{
		"by another member":       {sign("n2", same), known, fleet},
		"of another fleet":        {good, known, "0123456789abcdef"},
		"with another address":    {changed(func(a *peerpb.Announcement) { a.Address = "203.0.113.1:7420" }), known, fleet},
		"with another gossip":     {changed(func(a *peerpb.Announcement) { a.Gossip = "203.0.113.1:7421" }), known, fleet},
		"of a later start":        {changed(func(a *peerpb.Announcement) { a.Generation++ }), known, fleet},
		"without a signature":     {changed(func(a *peerpb.Announcement) { a.Signature = nil }), known, fleet},
		"that the state overtook": {good, current, fleet},
		"of a retired node":       {good, retired, fleet},
		"of no address":           {sign("n1", func(a *peerpb.Announcement) { a.Address = "nowhere" }), known, fleet},
		"of every address":        {sign("n1", func(a *peerpb.Announcement) { a.Address = "0.0.0.0:1" }), known, fleet},
		"with a key that is none": {sign("n1", func(a *peerpb.Announcement) { a.Key = []byte("key") }),
			Peer{ID: "n1", KeyHash: hexSum("key")}, fleet},
	} {
		if genuine(c.fleet, c.a, c.p) == nil {
			t.Errorf("an announcement %s is taken", name)
		}
	}
}

func hexSum(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}
