package members

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// relocations maps node ids to announced addresses that are newer than those in the replicated state. A signed one is kept until the state
// has a later start of the node: other nodes may have an older state and still need the announcement. Unsigned ones were entered by an
// admin on this node and are not sent to others.
type relocations map[string]*peerpb.Announcement

// prune deletes the addresses of nodes that have started again since, are retired, or are not in the roster.
func (m relocations) prune(r Roster) {
	for id, a := range m {
		at := slices.IndexFunc(r.Peers, func(p Peer) bool { return p.ID == id })
		if at < 0 || r.Peers[at].Retired || r.Peers[at].Generation > a.GetGeneration() {
			delete(m, id)
		}
	}
}

// apply returns a copy of the roster in which announced addresses replace older ones.
func (m relocations) apply(r Roster) Roster {
	if len(m) == 0 {
		return r
	}
	r.Peers = slices.Clone(r.Peers)
	for i := range r.Peers {
		if a, ok := m[r.Peers[i].ID]; ok && supersedes(a, r.Peers[i]) {
			r.Peers[i].Address = a.GetAddress()
			if a.GetGossip() != "" {
				r.Peers[i].Gossip = a.GetGossip()
			}
		}
	}
	return r
}

// supersedes reports whether an announced address is newer than the address in the roster.
func supersedes(a *peerpb.Announcement, p Peer) bool {
	if p.Retired {
		return false
	}
	return a.GetGeneration() > p.Generation || len(a.GetSignature()) == 0 && a.GetGeneration() == p.Generation
}

// Relocate makes this node connect to another node at a new address, until the replicated state has a newer one.
func (d *Directory) Relocate(a *peerpb.Announcement) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	current := d.Now()
	at := slices.IndexFunc(current.Roster.Peers, func(p Peer) bool { return p.ID == a.GetNode() })
	known := d.moved[a.GetNode()]
	if at < 0 || !supersedes(a, current.Roster.Peers[at]) || len(known.GetSignature()) > 0 && known.GetGeneration() >= a.GetGeneration() {
		return nil // the state or another announcement is newer
	}
	d.moved[a.GetNode()] = a
	next, err := NewListing(d.moved.apply(current.Roster))
	if err != nil {
		return err
	}
	next.Roster = current.Roster
	d.cur.Store(next)
	close(current.Superseded)
	return nil
}

// Announcements returns the signed addresses to send to other nodes.
func (d *Directory) Announcements() []*peerpb.Announcement {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []*peerpb.Announcement
	for _, a := range d.moved {
		if len(a.GetSignature()) > 0 && len(out) < MaxAnnouncements {
			out = append(out, a)
		}
	}
	return out
}

// Sign signs an announcement with the node's private key, and adds the public key if it is missing.
func Sign(fleet string, key *ecdsa.PrivateKey, a *peerpb.Announcement) (err error) {
	if a.Key == nil {
		if a.Key, err = x509.MarshalPKIXPublicKey(key.Public()); err != nil {
			return err
		}
	}
	hash := digest(fleet, a)
	a.Signature, err = ecdsa.SignASN1(rand.Reader, key, hash[:])
	return err
}

// genuine returns an error unless an announcement is valid, newer than the state, and signed with the node's key, whose hash the state has.
func genuine(fleet string, a *peerpb.Announcement, p Peer) error {
	if len(a.GetSignature()) == 0 || !supersedes(a, p) {
		return errors.New("the announcement is not newer than the state")
	}
	if err := fsm.CheckAddress(a.GetAddress()); err != nil {
		return err
	}
	if a.GetGossip() != "" {
		if err := fsm.CheckAddress(a.GetGossip()); err != nil {
			return err
		}
	}
	if sum := sha256.Sum256(a.GetKey()); hex.EncodeToString(sum[:]) != p.KeyHash {
		return fmt.Errorf("the key is not that of node %q", p.ID)
	}
	parsed, err := x509.ParsePKIXPublicKey(a.GetKey())
	if err != nil {
		return err
	}
	key, ok := parsed.(*ecdsa.PublicKey)
	hash := digest(fleet, a)
	if !ok || !ecdsa.VerifyASN1(key, hash[:], a.GetSignature()) {
		return errors.New("the signature is wrong")
	}
	return nil
}

// digest returns the hash of an announcement, which its node signs.
func digest(fleet string, a *peerpb.Announcement) [32]byte {
	return pki.Digest("palisade address 1", a.GetGeneration(), fleet, a.GetNode(), a.GetAddress(), a.GetGossip())
}

// MaxAnnouncements is the largest number of announcements in one message.
const MaxAnnouncements = 256

// Wants reports whether an announcement is newer than the known address of its node, and signed by that node.
func (d *Directory) Wants(fleet string, a *peerpb.Announcement) bool {
	d.mu.Lock()
	known := d.moved[a.GetNode()]
	d.mu.Unlock()
	if len(known.GetSignature()) > 0 && known.GetGeneration() >= a.GetGeneration() {
		return false
	}
	p, ok := d.Now().All[a.GetNode()]
	return ok && genuine(fleet, a, p) == nil
}
