package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// FormOptions configures Form.
type FormOptions struct {
	DataDir string // gets the identity, the seal key and the store; must have none of them
	Actor   string // the user who asked for it

	Node string // id of this node
	Name string // shown to people; the id if empty
	Zone string

	// Addresses of this node's peer port, gossip port and API. API may be empty.
	Address, Gossip, API string

	// Commands are written to the log after the command that forms the fleet, for example to create the first API token. If the state
	// machine refuses one, Form returns an error.
	Commands []fsm.Op
	// Lifetime of the certificate; zero is pki.LeafLifetime.
	Lifetime time.Duration
	Logger   *slog.Logger
}

// storeDir is the name of the store in the data directory. The agent opens it there.
const storeDir = "raft"

// Form makes a fleet with this node as its first and only member. It creates the authority, the gossip key, the seal key that protects
// both, the node's certificate, and a store that begins with them.
//
// Starting an agent never makes a fleet, so a node that has lost its store does not begin a new fleet by mistake. An interrupted Form
// leaves nothing that an agent would use. If the fleet was complete by then, the next call moves it into place and returns ErrHasIdentity.
func Form(o FormOptions) (joined Joined, err error) {
	if err := checkNoIdentity(o.DataDir); err != nil {
		return Joined{}, err
	}
	if work := interruptedForm(o.DataDir); work != "" {
		return Joined{}, cmp.Or(moveIntoPlace(work, o.DataDir), ErrHasIdentity)
	}
	for _, name := range []string{storeDir, identity.SealName} {
		if !isAbsent(o.DataDir, name) {
			return Joined{}, fmt.Errorf("%s exists, but this node has no identity: if you do not need it any more, move it aside first",
				filepath.Join(o.DataDir, name))
		}
	}
	if err := os.MkdirAll(o.DataDir, 0o700); err != nil {
		return Joined{}, fmt.Errorf("make the data directory: %w", err)
	}
	work, err := os.MkdirTemp(o.DataDir, formingPrefix)
	if err != nil {
		return Joined{}, fmt.Errorf("form the fleet: %w", err)
	}
	if joined, err = formIn(work, o); err != nil {
		return Joined{}, errors.Join(err, os.RemoveAll(work))
	}
	return joined, moveIntoPlace(work, o.DataDir)
}

// formingPrefix begins the name of the directory in which Form prepares a fleet.
const formingPrefix = ".forming-"

func isAbsent(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return errors.Is(err, os.ErrNotExist)
}

// interruptedForm returns the directory from which moveIntoPlace has moved only a part, "" if there is none.
func interruptedForm(dataDir string) string {
	entries, _ := os.ReadDir(dataDir) // a new machine has no data directory
	for _, e := range entries {
		work := filepath.Join(dataDir, e.Name())
		if strings.HasPrefix(e.Name(), formingPrefix) && !isAbsent(work, identity.DirName) &&
			isAbsent(work, identity.SealName) && !isAbsent(dataDir, identity.SealName) {
			return work
		}
	}
	return ""
}

// moveIntoPlace moves a prepared fleet into a data directory without an identity. It can be repeated, and never replaces a store.
func moveIntoPlace(work, dataDir string) error {
	// There is no certificate, so the directory can only have the key of an unfinished Join.
	if err := os.RemoveAll(filepath.Join(dataDir, identity.DirName)); err != nil {
		return fmt.Errorf("form the fleet: %w", err)
	}
	// The identity comes last: without it no agent starts.
	for _, name := range []string{identity.SealName, storeDir, identity.DirName} {
		if err := os.Rename(filepath.Join(work, name), filepath.Join(dataDir, name)); err != nil && !isAbsent(work, name) {
			return fmt.Errorf("form the fleet: %w", err)
		}
	}
	return errors.Join(files.SyncDir(dataDir), os.RemoveAll(work))
}

func formIn(dir string, o FormOptions) (Joined, error) {
	now := time.Now().UTC()
	fleet, err := makeFleet(o, now)
	if err != nil {
		return Joined{}, err
	}
	state := fsm.NewStore()
	// The entry with index 1 makes this node the only voter, see logstore.Create.
	entries, err := applyFirst(state, 2, now, o.Actor, append([]fsm.Op{fleet.op}, o.Commands...))
	if err != nil {
		return Joined{}, fmt.Errorf("form the fleet: %w", err)
	}
	store := filepath.Join(dir, storeDir)
	if err := logstore.Create(store, o.Node, entries, o.Logger); err != nil {
		return Joined{}, err
	}
	if err := files.ReplaceBytes(filepath.Join(dir, identity.SealName), fleet.seal); err != nil {
		return Joined{}, fmt.Errorf("keep the seal key: %w", err)
	}
	joined, err := settle(filepath.Join(dir, identity.DirName), fleet.cred, state.View(), fleet.seal, identity.About{})
	joined.Index = 0 // the node formed the fleet, so no member has admitted it
	return joined, err
}

// applyFirst applies the first commands of a fleet or an epoch to a state, and returns them encoded. index is the log index of the first
// one. A refused op is an error. The commands have the format that the state writes, which is that of this build if the fleet is new.
func applyFirst(state *fsm.Store, index uint64, now time.Time, actor string, ops []fsm.Op) (entries [][]byte, err error) {
	for _, op := range ops {
		data, err := fsm.MarshalCommand(fsm.Command{Time: now, Actor: actor, From: "local", Op: op, Format: state.View().Writes()})
		if err != nil {
			return nil, err
		}
		res, err := state.ApplyBatch([]fsm.Entry{{Index: index, Data: data}})
		if err == nil && res[0].Err != nil {
			err = res[0].Err
		}
		if err != nil {
			return nil, fmt.Errorf("apply %T to the state: %w", op, err)
		}
		index++
		entries = append(entries, data)
	}
	return entries, nil
}

// settle saves the identity of a node into dir, together with the other nodes and the gossip keys from the state.
func settle(dir string, cred *identity.Credentials, view *fsm.View, seal []byte, about identity.About) (Joined, error) {
	r, _ := members.FromView(view)
	f, _ := view.Fleet()
	keys, err := gossip.OpenKeys(f, seal)
	if err != nil {
		return Joined{}, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Joined{}, err
	}
	return saveIdentity(dir, cred, r, keys, about)
}

// newFleet has what a new fleet begins with: its first command, its seal key, and the credentials of its first node.
type newFleet struct {
	op   fsm.FormFleet
	seal []byte
	cred *identity.Credentials
}

func makeFleet(o FormOptions, now time.Time) (*newFleet, error) {
	fleet, seal := pki.NewID(), pki.NewSecret()
	authority, err := pki.NewAuthority(fleet, now)
	if err != nil {
		return nil, err
	}
	ca, err := sealCA(fleet, seal, authority)
	if err != nil {
		return nil, err
	}
	gossipKey, err := gossip.NewKey(fleet, seal)
	if err != nil {
		return nil, err
	}
	key, err := pki.NewKey()
	if err != nil {
		return nil, err
	}
	request, err := pki.Request(key)
	if err != nil {
		return nil, err
	}
	hash, err := pki.RequestKey(request)
	if err != nil {
		return nil, err
	}
	terms := pki.NodeTerms{Fleet: fleet, Node: o.Node, Serial: fsm.FirstSerial, Lifetime: o.Lifetime}
	leaf, err := authority.IssueNode(request, terms, now)
	if err != nil {
		return nil, err
	}
	cred, err := identity.NewCredentials(key, authority.Chain(leaf))
	if err != nil {
		return nil, err
	}
	return &newFleet{seal: seal, cred: cred, op: fsm.FormFleet{
		ID: fleet, CA: ca, GossipKey: gossipKey,
		Node: fsm.Admission{
			ID: o.Node, Name: cmp.Or(o.Name, o.Node), Zone: o.Zone, Address: o.Address, Gossip: o.Gossip, API: o.API,
			KeyHash: hash, NotAfter: terms.NotAfter(now), Format: fsm.Format,
		},
	}}, nil
}

// sealCA returns an authority in the form of the replicated state, with its private key sealed.
func sealCA(fleet string, seal []byte, a *pki.Authority) (fsm.CA, error) {
	key, err := a.Key()
	if err != nil {
		return fsm.CA{}, err
	}
	sealed, err := pki.Seal(seal, pki.AuthorityPurpose(fleet, a.ID()), key)
	if err != nil {
		return fsm.CA{}, err
	}
	return fsm.CA{ID: a.ID(), Certificate: a.Certificate(), Cross: a.Cross(), SealedKey: sealed}, nil
}
