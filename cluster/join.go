package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// JoinOptions configures Join.
type JoinOptions struct {
	// DataDir is where Join saves the identity. Join uses the key that an earlier attempt has left there, because the fleet repeats a lost
	// answer only for the same key and token.
	DataDir string
	Remote  string // peer address of any member, host:port
	Token   pki.JoinToken

	Node string // id of this node
	Name string // shown to people; the id if empty
	Zone string // the token's zone if empty

	// Addresses at which this node can be reached, see Peer. API may be empty.
	Address, Gossip, API string

	// Again lets a member with a valid certificate ask too, because its disk was set back. The error is ErrInUse if its store is open.
	Again bool
}

// Joined describes the new identity of a node.
type Joined struct {
	Fleet     string    // id
	Node      string    // id
	Authority string    // id of the authority that signed, hex
	NotAfter  time.Time // of the certificate
	Index     uint64    // log index at which the node was admitted, 0 if it formed the fleet
	Peers     int       // members, this node included
	Again     bool      // the node was a member, and got a new certificate
}

// Identity has the key and the certificate with which a node authenticates itself to its peers.
type Identity = identity.Identity

// LoadIdentity reads the identity under a data directory. The error wraps ErrNoIdentity if there is none.
func LoadIdentity(dataDir string) (*Identity, error) { return identity.Load(dataDir) }

type (
	// SupersededError ends Run on a node that has heard that the fleet continues under a higher epoch, after a recovery or a restore. The
	// next Run sets the store aside and rejoins.
	SupersededError = peer.SupersededError
	// RefusedError ends Run on a node that the fleet refuses for good. The node's kernel goes on enforcing its blocks.
	RefusedError = peer.RefusedError
)

var (
	// ErrNoIdentity is the error for a data directory without an identity: the node has neither formed nor joined a fleet.
	ErrNoIdentity = identity.ErrNone
	// ErrOtherFleet is the error if the node at the address to join belongs to another fleet than the token.
	ErrOtherFleet = errors.New("the join token is of another fleet than the node at this address")
	// ErrHasIdentity is the error for a data directory that already has an identity with a valid certificate.
	ErrHasIdentity = errors.New("this node belongs to a fleet already")
)

// Join has a fleet admit this node, and saves its identity under the data directory, where LoadIdentity finds it. It checks the fleet by
// the token before it sends the token's secret. It blocks until that is done, ctx ends, or the fleet takes too long to answer, and can be
// repeated after any error. A refusal of the fleet is an *fsm.Error; the error can also be ErrOtherFleet or ErrHasIdentity.
//
// A node whose certificate has ended gets a new one for its old key, if an admin made the token for that node. Nothing else changes. A
// token is required, because otherwise a disk that was thrown away would give access to the fleet for ever. The key must be the old one,
// because otherwise anyone with a token could take a node's place.
func Join(ctx context.Context, o JoinOptions) (Joined, error) {
	id, err := endedIdentity(o)
	if err != nil {
		return Joined{}, err
	}
	var store *logstore.Store
	if o.Again && id != nil {
		if store, err = logstore.OpenStopped(filepath.Join(o.DataDir, storeDir), slog.New(slog.DiscardHandler)); err != nil {
			return Joined{}, err
		}
	}
	out, err := joinAs(ctx, o, id, store)
	if store != nil {
		err = errors.Join(err, store.Close())
	}
	return out, err
}

// joinAs asks for admission and saves the answer. id is nil for a new node; store is nil unless it was set back.
func joinAs(ctx context.Context, o JoinOptions, id *Identity, store *logstore.Store) (Joined, error) {
	dir := filepath.Join(o.DataDir, identity.DirName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Joined{}, fmt.Errorf("make the identity directory: %w", err)
	}
	key, err := identity.KeyFor(dir)
	if err != nil {
		return Joined{}, err
	}
	request, err := pki.Request(key)
	if err != nil {
		return Joined{}, err
	}
	fleet := ""
	if id != nil {
		fleet = id.Fleet()
	}
	resp, err := askToJoin(ctx, o.Remote, o.Token.Pin(), fleet, &peerpb.AdmitRequest{
		Token: o.Token.ID(), Secret: o.Token.Secret(), Node: o.Node, Name: cmp.Or(o.Name, o.Node), Zone: o.Zone,
		Address: o.Address, Gossip: o.Gossip, Api: o.API, Request: request, Format: fsm.Format,
	})
	if err != nil {
		return Joined{}, err
	}
	switch {
	case resp.GetRefusal() != nil:
		return Joined{}, decodeRefusal(resp.GetRefusal())
	case resp.GetProblem() != "":
		return Joined{}, errors.New(resp.GetProblem())
	}
	cred, err := identity.NewCredentials(key, resp.GetChain())
	if err != nil {
		return Joined{}, fmt.Errorf("the certificate that the fleet gave: %w", err)
	}
	if cred.Member.Node != o.Node || cred.Member.Fleet != resp.GetFleet() {
		return Joined{}, fmt.Errorf("the fleet gave a certificate of node %q, this is node %q", cred.Member.Node, o.Node)
	}
	if id != nil && o.Again {
		if err := acceptSetBack(id, store, resp.GetGeneration()); err != nil {
			return Joined{}, err
		}
	}
	if id != nil {
		return renewIdentity(id, cred, members.Decode(resp.GetRoster()), gossip.DecodeKeys(resp.GetKeys()))
	}
	return saveIdentity(dir, cred, members.Decode(resp.GetRoster()), gossip.DecodeKeys(resp.GetKeys()),
		identity.About{Proof: decodeProof(resp.GetEpochProof()), Generation: resp.GetGeneration()})
}

// acceptSetBack makes the next start of a node newer than the fleet's count of its starts. The node may have forgotten votes and log
// entries, so its store is gated first: it votes only after a leader has brought it up to date.
func acceptSetBack(id *Identity, store *logstore.Store, starts uint64) error {
	if store != nil {
		if err := store.SetGated(true); err != nil {
			return err
		}
	}
	return id.RaiseGeneration(starts)
}

// checkNoIdentity refuses a data directory that has an identity.
func checkNoIdentity(dataDir string) error {
	_, err := LoadIdentity(dataDir)
	switch {
	case errors.Is(err, ErrNoIdentity):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("%w: see %s", ErrHasIdentity, filepath.Join(dataDir, identity.DirName))
}

// endedIdentity returns the identity of a node whose certificate has ended, nil if there is no identity. It returns an error for an
// identity that is still valid, except with o.Again.
func endedIdentity(o JoinOptions) (*Identity, error) {
	id, err := LoadIdentity(o.DataDir)
	switch {
	case errors.Is(err, ErrNoIdentity):
		return nil, nil //nolint:nilnil // it is a new node
	case err != nil:
		return nil, err
	case id.Node() != o.Node:
		return nil, fmt.Errorf("%w: %s holds the identity of node %q, this is to be node %q", ErrHasIdentity, o.DataDir, id.Node(), o.Node)
	}
	if !id.Expired() && !o.Again {
		return nil, fmt.Errorf("%w: as node %q, with a certificate until %s, which renews itself; see %s",
			ErrHasIdentity, id.Node(), id.Certificate().NotAfter.Format(time.RFC3339), id.Dir())
	}
	return id, nil
}

// renewIdentity saves a new certificate for a node that was away until its old one ended. Epoch and generation stay as they are: if the
// fleet has a later epoch by now, the node learns that from its peers.
func renewIdentity(id *Identity, cred *identity.Credentials, r members.Roster, keys gossip.Keys) (Joined, error) {
	if err := errors.Join(
		keys.Save(id.Dir()),
		members.Save(id.Dir(), r),
		cred.Save(id.Dir()), // last: a running agent reloads everything once this file has changed
	); err != nil {
		return Joined{}, fmt.Errorf("keep the certificate: %w", err)
	}
	out, err := joined(cred, r)
	out.Again = true
	return out, err
}

// askToJoin makes the one call that a node without a valid certificate can make. If fleet is not empty, only a node of that fleet may
// answer.
func askToJoin(ctx context.Context, remote string, pin [32]byte, fleet string, req *peerpb.AdmitRequest) (*peerpb.AdmitResponse, error) {
	return callJoinPort(ctx, remote, func(chain []*x509.Certificate) error { return verifyPinned(chain, pin, fleet) }, req)
}

// callJoinPort sends a request to a node whose certificates pass verify.
func callJoinPort(ctx context.Context, remote string, verify func([]*x509.Certificate) error,
	req *peerpb.AdmitRequest) (*peerpb.AdmitResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*joinTime)
	defer cancel()
	var d net.Dialer
	tcp, err := d.DialContext(ctx, "tcp", remote)
	if err != nil {
		return nil, fmt.Errorf("reach the fleet: %w", err)
	}
	defer tcp.Close()
	conn := tls.Client(tcp, &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{identity.ProtoJoin},
		// The name of the answering node is not known, so VerifyConnection checks the certificate instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if cs.NegotiatedProtocol != identity.ProtoJoin {
				return errors.New("this address does not admit nodes")
			}
			return verify(cs.PeerCertificates)
		},
	})
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS with %s: %w%s", remote, err, joinAdvice(err))
	}
	defer context.AfterFunc(ctx, func() { _ = tcp.Close() })()
	if err := peer.WriteMessage(conn, req); err != nil {
		return nil, fmt.Errorf("ask %s: %w", remote, err)
	}
	resp := &peerpb.AdmitResponse{}
	if err := peer.ReadMessage(conn, maxAdmitResponse, resp); err != nil {
		return nil, fmt.Errorf("the answer of %s was lost, the same command again is safe: %w%s", remote, err, joinAdvice(err))
	}
	return resp, nil
}

// joinAdvice returns the likely cause of an error on a connection that a member has accepted, "" if none is known.
func joinAdvice(err error) string {
	if errors.Is(err, pki.ErrTime) {
		return "; set the clocks of both machines by NTP (timedatectl), and restart the member's agent if its clock was wrong"
	}
	if _, broken := errors.AsType[net.Error](err); broken || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "; if this happens again, large packets may get lost: compare the MTU of both machines and of the path between them"
	}
	return ""
}

func verifyPinned(chain []*x509.Certificate, pin [32]byte, fleet string) error {
	m, err := pki.VerifyPinned(chain, pin, time.Now())
	if err == nil && fleet != "" && m.Fleet != fleet {
		return fmt.Errorf("%w: this node is of the fleet %s, the token and the node at this address are of the fleet %s",
			ErrOtherFleet, fleet, m.Fleet)
	}
	if errors.Is(err, pki.ErrUntrusted) {
		return fmt.Errorf("%w: %w", ErrOtherFleet, err)
	}
	return err
}

// saveIdentity saves a new identity, the roster and the gossip keys.
func saveIdentity(dir string, cred *identity.Credentials, r members.Roster, keys gossip.Keys, about identity.About) (Joined, error) {
	// The identity comes last, because a node that has one counts as a member.
	if err := errors.Join(members.Save(dir, r), keys.Save(dir)); err != nil {
		return Joined{}, fmt.Errorf("keep the identity: %w", err)
	}
	if err := identity.Create(dir, cred, about); err != nil {
		return Joined{}, err
	}
	return joined(cred, r)
}

// joined describes the new identity.
func joined(cred *identity.Credentials, r members.Roster) (Joined, error) {
	l, err := members.NewListing(r)
	if err != nil {
		return Joined{}, err
	}
	j := Joined{Fleet: cred.Member.Fleet, Node: cred.Member.Node, NotAfter: cred.Member.NotAfter, Index: r.Index, Peers: len(l.Active)}
	if len(l.Trusted) > 0 {
		j.Authority = fmt.Sprintf("%x", pki.KeyHash(l.Trusted[0]))
	}
	return j, nil
}
