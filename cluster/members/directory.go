// Package members knows which nodes belong to the fleet, where they are reached, and when they were heard.
package members

import (
	"bytes"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/pki"
)

// Directory knows the members of the fleet. It starts with the roster that was saved last, and then follows the replicated state. While the
// log is replayed at the start, the state is older than the saved roster and is ignored.
//
// Its methods are safe for concurrent use.
type Directory struct {
	Self string
	dir  string // where the roster is saved for the next start; empty: nowhere

	mu    sync.Mutex // held while the listing is replaced; guards the field moved
	moved relocations
	cur   atomic.Pointer[Listing]
}

// Listing is an immutable roster with indexes for lookups.
type Listing struct {
	Roster     Roster
	Trusted    []*x509.Certificate
	All        map[string]Peer // retired ones included
	Active     []string        // ids, sorted
	Hosts      map[string]bool // hosts of the members' addresses
	Superseded chan struct{}   // closed once a newer listing is current
}

// New returns the directory of node self. It saves the roster in dir for the next start, or nowhere if dir is empty.
func New(self, dir string, r Roster) (*Directory, error) {
	d := &Directory{Self: self, dir: dir}
	d.moved = relocations{}
	l, err := NewListing(r)
	if err != nil {
		return nil, err
	}
	d.cur.Store(l)
	return d, nil
}

// NewListing prepares a roster for lookups.
func NewListing(r Roster) (*Listing, error) {
	trusted, err := pki.ParseChain(r.Authorities)
	if err != nil {
		return nil, fmt.Errorf("an authority of the fleet: %w", err)
	}
	l := &Listing{Trusted: trusted, Roster: r, All: make(map[string]Peer, len(r.Peers)), Hosts: map[string]bool{},
		Superseded: make(chan struct{})}
	for _, p := range r.Peers {
		l.All[p.ID] = p
		if !p.Retired {
			l.Active = append(l.Active, p.ID)
			l.Hosts[Host(p.Address)], l.Hosts[Host(p.Gossip)] = true, true
		}
	}
	slices.Sort(l.Active)
	return l, nil
}

// Now returns the current listing.
func (d *Directory) Now() *Listing { return d.cur.Load() }

// Peer returns a member of the fleet; false for a retired or unknown node.
func (d *Directory) Peer(id string) (Peer, bool) { return d.Now().Peer(id) }

// Peer returns a member of the fleet; false for a retired or unknown node.
func (l *Listing) Peer(id string) (Peer, bool) {
	p, ok := l.All[id]
	return p, ok && !p.Retired
}

// Others returns the ids of all members except self.
func (l *Listing) Others(self string) []string {
	return slices.DeleteFunc(slices.Clone(l.Active), func(id string) bool { return id == self })
}

// Put replaces the roster unless the known one is newer. It reports whether anything changed.
func (d *Directory) Put(r Roster) (changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	current := d.Now()
	if !r.newer(current.Roster) {
		return false, nil
	}
	d.moved.prune(r)
	next, err := NewListing(d.moved.apply(r))
	if err != nil {
		return false, err
	}
	next.Roster = r
	if r.Epoch == current.Roster.Epoch && maps.Equal(next.All, current.All) &&
		slices.EqualFunc(r.Authorities, current.Roster.Authorities, bytes.Equal) {
		return false, nil
	}
	d.cur.Store(next)
	close(current.Superseded)
	return true, nil
}

// Save saves the roster for the next start.
func (d *Directory) Save() error {
	if d.dir == "" {
		return nil
	}
	return Save(d.dir, d.Now().Roster)
}

// Accepts returns an error that wraps ErrRefused if a node with a valid certificate may not take part. An unknown node may: the authority
// has signed its certificate, and this node's state may be too old to know it.
func (d *Directory) Accepts(m pki.Member) error {
	p, known := d.Now().All[m.Node]
	switch {
	case !known:
		return nil
	case p.Retired:
		return fmt.Errorf("%w: node %q is retired", ErrRefused, m.Node)
	case m.Serial < p.Confirmed:
		return fmt.Errorf("%w: node %q has a newer certificate (serial %d) than this one (serial %d)", ErrRefused, m.Node, p.Confirmed, m.Serial)
	}
	return nil
}

// MustCut reports whether an open connection must be closed because of the certificate at its other end. A certificate that was renewed for
// the same key is not a reason, because the holder of the key could reconnect at once.
func (d *Directory) MustCut(m pki.Member) bool {
	p, known := d.Now().All[m.Node]
	return known && (p.Retired || m.Serial < p.Confirmed && p.KeyHash != hex.EncodeToString(m.KeyHash[:]))
}

// Continue moves the roster to a later epoch and saves it for the next start. id and address are those of a node that is already in that
// epoch: it may be new, or have moved. If the address is empty, the nodes stay as they are.
func (d *Directory) Continue(epoch uint64, id, address string) error {
	r := d.Now().Roster
	r.Epoch, r.Index, r.Peers = epoch, 0, slices.Clone(r.Peers)
	if address != "" {
		at := slices.IndexFunc(r.Peers, func(p Peer) bool { return p.ID == id })
		if at < 0 {
			at, r.Peers = len(r.Peers), append(r.Peers, Peer{ID: id})
		}
		r.Peers[at].Address = address
	}
	if _, err := d.Put(r); err != nil {
		return err
	}
	return d.Save()
}

// ErrRefused is the error for a peer that does not belong to this fleet, or no longer does.
var ErrRefused = errors.New("the peer was refused")

// Host returns the host of a host:port, "" if it is malformed.
func Host(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// RemoteHost returns the host at the other end of a connection.
func RemoteHost(conn net.Conn) string {
	host, _, err := net.SplitHostPort(conn.RemoteAddr().String())
	if err != nil {
		return conn.RemoteAddr().String()
	}
	return host
}

// Heard records when this node last heard from each member, by raft, a call or gossip. Its methods are safe for concurrent use.
type Heard struct {
	dir   *Directory
	mu    sync.Mutex
	at    map[string]time.Time
	since map[string]time.Time // when Since was first called for a member
}

// Note records that a member was heard just now. It ignores nodes that are not members.
func (e *Heard) Note(id string) {
	if _, ok := e.dir.Peer(id); !ok {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.at[id] = time.Now()
}

// Last returns when a member was last heard, zero if never.
func (e *Heard) Last(id string) time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.at[id]
}

// Since returns the time of the first call of Since for a member. Callers use it to give a new member time for its first contact.
func (e *Heard) Since(id string) time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	t, ok := e.since[id]
	if !ok {
		t = time.Now()
		e.since[id] = t
	}
	return t
}

// Tidy forgets the nodes that are no longer members.
func (e *Heard) Tidy() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, times := range []map[string]time.Time{e.at, e.since} {
		maps.DeleteFunc(times, func(id string, _ time.Time) bool {
			_, member := e.dir.Peer(id)
			return !member
		})
	}
}

// NewHeard makes an empty record.
func NewHeard(dir *Directory) *Heard {
	return &Heard{dir: dir, at: map[string]time.Time{}, since: map[string]time.Time{}}
}
