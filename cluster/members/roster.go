package members

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// Peer is one node of the fleet as the others reach it.
type Peer struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"` // shown to people; the id if empty
	// Address is the host:port of the peer port (raft and calls, TCP).
	Address string `json:"address"`
	// Gossip is the ip:port of the gossip port (UDP and TCP). A peer without one takes no part in gossip, and counts as alive while this
	// node hears from it by raft or calls.
	Gossip string `json:"gossip,omitempty"`
	// Confirmed is the serial of the newest certificate that the node is known to use: an older one is refused.
	Confirmed uint64 `json:"confirmed,omitempty"`
	// KeyHash is the SHA-256 of the public key of its newest certificate, hex.
	KeyHash string `json:"key_hash,omitempty"`
	// Generation is the number of starts that the node has reported. A node that reports a lower number runs from a copied or restored
	// disk.
	Generation uint64 `json:"generation,omitempty"`
	// Retired reports that the node was removed from the fleet for good.
	Retired bool `json:"retired,omitempty"`
}

// Roster lists the members of the fleet and the authorities that sign their certificates, as of one log index in one epoch.
type Roster struct {
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"`
	Peers []Peer `json:"peers"` // retired ones included
	// Authorities are the certificates of the trusted authorities in DER, the current one first.
	Authorities [][]byte `json:"authorities"`
}

// newer reports whether the roster is at least as new as another.
func (r Roster) newer(than Roster) bool {
	return r.Epoch > than.Epoch || r.Epoch == than.Epoch && r.Index >= than.Index
}

// Names of the files in a node's identity directory.
const (
	rosterFile   = "peers.json"
	authorityPEM = "ca.pem" // the trusted authorities, for people and for clients of the API
)

// Load reads the roster that Save wrote. It is empty if there is none.
func Load(dir string) (Roster, error) {
	var r Roster
	data, err := os.ReadFile(filepath.Join(dir, rosterFile))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil {
		return Roster{}, fmt.Errorf("read the known peers: %w", err)
	}
	return r, nil
}

// Save writes the roster and the trusted authorities to a node's identity directory.
func Save(dir string, r Roster) error {
	return errors.Join(
		files.ReplaceJSON(filepath.Join(dir, rosterFile), r),
		files.ReplaceBytes(filepath.Join(dir, authorityPEM), pki.EncodeChain(r.Authorities)),
	)
}

// FromView returns the roster of a state; false before there is a fleet.
func FromView(view *fsm.View) (Roster, bool) {
	f, ok := view.Fleet()
	if !ok {
		return Roster{}, false
	}
	r := Roster{Epoch: f.Epoch, Index: view.Index()}
	for n := range view.Nodes() {
		if n.Serial == 0 {
			continue // it was never admitted
		}
		r.Peers = append(r.Peers, Peer{
			ID: n.ID, Name: n.Name, Address: n.Address, Gossip: n.Gossip, Confirmed: n.Confirmed,
			KeyHash: hex.EncodeToString(n.KeyHash[:]), Generation: n.Generation, Retired: !n.Member(),
		})
	}
	for i := len(f.CAs) - 1; i >= 0; i-- { // the current one is the last
		r.Authorities = append(r.Authorities, f.CAs[i].Certificate)
	}
	return r, true
}

// Encode encodes the roster for a node that joins.
func Encode(r Roster) *peerpb.Roster {
	out := &peerpb.Roster{Epoch: r.Epoch, Index: r.Index, Authorities: r.Authorities}
	for _, p := range r.Peers {
		out.Peers = append(out.Peers, &peerpb.Peer{
			Id: p.ID, Name: p.Name, Address: p.Address, Gossip: p.Gossip, Confirmed: p.Confirmed,
			KeyHash: p.KeyHash, Retired: p.Retired,
		})
	}
	return out
}

// Decode reverses Encode.
func Decode(p *peerpb.Roster) Roster {
	r := Roster{Epoch: p.GetEpoch(), Index: p.GetIndex(), Authorities: p.GetAuthorities()}
	for _, m := range p.GetPeers() {
		r.Peers = append(r.Peers, Peer{
			ID: m.GetId(), Name: m.GetName(), Address: m.GetAddress(), Gossip: m.GetGossip(), Confirmed: m.GetConfirmed(),
			KeyHash: m.GetKeyHash(), Retired: m.GetRetired(),
		})
	}
	return r
}
