package cluster

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/floor"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/files"
)

// RefoundOptions configures Refound.
type RefoundOptions struct {
	DataDir string
	Actor   string // the user who asked for it
	How     fsm.EpochHow

	View *fsm.View // the state with which the fleet continues
	// Index and Term are the highest log index and raft term known from earlier epochs, wherever they were found.
	Index, Term uint64
	// SealKey decrypts the secrets in the state. If it is nil, the key in DataDir is used.
	SealKey []byte

	// Node is the id of this node. Without an identity in DataDir, the node becomes a new member, with Name and Zone.
	Node, Name, Zone string
	// Addresses of this node, see Peer. An empty one stays as it was. A new member needs Address and Gossip.
	Address, Gossip, API string

	Commands []fsm.Op // applied after the beginning of the epoch and the raise to fsm.Floor; a refused one is an error
	Retire   []string // nodes that were retired after the state was saved
	Why      string   // recorded reason for setting the old store aside
	Lifetime time.Duration
	Logger   *slog.Logger
}

// Refounded describes the fleet after a recovery.
type Refounded struct {
	Fleet, Node string
	Epoch       uint64
	Index       uint64 // first log index of the epoch
	Kept        string // path of the old store, empty if there was none
}

// Refound makes this node the only voter of its fleet, under a new epoch, after a recovery or a restore. The other nodes set their stores
// aside as soon as they hear of the new epoch, and rejoin by themselves. No agent may run on DataDir. If Refound is interrupted before the
// new store is in place, the agent goes on with the old one. If it is interrupted later, the agent's next start completes the change. A new
// member has no identity until Refound has ended, so its agent uses nothing that an interrupted call has left.
func Refound(ctx context.Context, o RefoundOptions) (Refounded, error) {
	f, ok := o.View.Fleet()
	if !ok {
		return Refounded{}, errors.New("this state belongs to no fleet; choose a backup of a running fleet")
	}
	r := refounding{o: o, fleet: f}
	if err := r.who(); err != nil {
		return Refounded{}, err
	}
	if err := r.sign(); err != nil {
		return Refounded{}, err
	}
	state, err := r.begin()
	if err != nil {
		return Refounded{}, err
	}
	store := filepath.Join(o.DataDir, storeDir)
	if err := os.MkdirAll(o.DataDir, 0o700); err != nil {
		return Refounded{}, fmt.Errorf("make the data directory: %w", err)
	}
	if r.identity != nil { // only staged, because the old store may need another key until it is replaced
		err = r.identity.StageSealKey(f.SealKey.Generation, r.seal)
	} else {
		err = files.ReplaceBytes(filepath.Join(o.DataDir, identity.SealName), r.seal)
	}
	if err != nil {
		return Refounded{}, fmt.Errorf("keep the seal key: %w", err)
	}
	kept, err := logstore.Epoch{Node: o.Node, Term: o.Term + 1, View: state.View(), Proof: r.proof, Why: o.Why}.Replace(ctx, store, o.Logger)
	if err != nil {
		return Refounded{}, err
	}
	out := Refounded{Fleet: f.ID, Node: o.Node, Epoch: r.proof.Epoch, Index: state.View().Index(), Kept: kept}
	return out, r.identify(state.View())
}

type refounding struct {
	o        RefoundOptions
	fleet    *fsm.Fleet
	identity *Identity // nil for a new member
	seal     []byte
	proof    *pki.EpochProof
	ca       *pki.Authority
	key      *ecdsa.PrivateKey // of a new member
	request  []byte
	now      time.Time
}

// who reads the identity in the data directory. If there is none, it makes the key and the certificate request of a new member.
func (r *refounding) who() error {
	r.now = time.Now().UTC()
	var err error
	r.identity, err = LoadIdentity(r.o.DataDir)
	switch {
	case errors.Is(err, ErrNoIdentity):
		r.identity = nil
		if r.key, err = pki.NewKey(); err != nil {
			return err
		}
		r.request, err = pki.Request(r.key)
		return err
	case err != nil:
		return err
	case r.identity.Fleet() != r.fleet.ID:
		return fmt.Errorf("this node belongs to the fleet %s, the state is of the fleet %s", r.identity.Fleet(), r.fleet.ID)
	case r.identity.Node() != r.o.Node:
		return fmt.Errorf("the identity here is of node %q, not of %q", r.identity.Node(), r.o.Node)
	}
	return nil
}

func (r *refounding) sign() error {
	candidates := [][]byte{r.o.SealKey}
	if r.o.SealKey == nil {
		if r.identity == nil || len(r.identity.SealKeys()) == 0 {
			return fmt.Errorf("%w; %s", errNoSeal, backupAdvice(r.fleet))
		}
		candidates = r.identity.SealKeys()
	}
	if r.seal = sealed.Unlock(r.fleet, candidates...).Current(); r.seal == nil {
		return fmt.Errorf("the seal key does not open this fleet's secrets; %s: %w", backupAdvice(r.fleet), pki.ErrSealed)
	}
	epoch := r.fleet.Epoch
	if r.identity != nil {
		epoch = max(epoch, r.identity.Epoch())
	}
	var err error
	if r.proof, r.ca, err = signEpoch(r.fleet, r.seal, epoch+1, r.o.Node); err != nil {
		return fmt.Errorf("the seal key does not open this fleet's secrets: %w", err)
	}
	_, err = gossip.OpenKeys(r.fleet, r.seal)
	return err
}

// backupAdvice says which backups have the seal key of a state.
func backupAdvice(f *fsm.Fleet) string {
	since := ""
	if f.SealKey.Generation > 0 {
		since = " since " + f.SealKey.Since.Format(time.RFC3339)
	}
	return "every backup of this fleet" + since + " has the key, unless the keys were rotated in between: give one with --backup FILE"
}

// begin returns the state with the first entries of the new epoch applied.
func (r *refounding) begin() (*fsm.Store, error) {
	op := fsm.BeginEpoch{
		Fleet: r.fleet.ID, Epoch: r.proof.Epoch, How: r.o.How, Node: r.o.Node,
		Address: r.o.Address, Gossip: r.o.Gossip, API: r.o.API, Retire: r.o.Retire,
	}
	if r.identity == nil {
		hash, err := pki.RequestKey(r.request)
		if err != nil {
			return nil, err
		}
		op.Admit = &fsm.Admission{
			ID: r.o.Node, Name: cmp.Or(r.o.Name, r.o.Node), Zone: r.o.Zone, Address: r.o.Address, Gossip: r.o.Gossip, API: r.o.API,
			KeyHash: hash, NotAfter: pki.NodeTerms{Lifetime: r.o.Lifetime}.NotAfter(r.now), Format: fsm.Format,
		}
	}
	state, err := r.o.View.Clone()
	if err != nil {
		return nil, err
	}
	index := max(r.o.View.Index(), r.o.Index) + fsm.EpochIndexGap
	// The members' entries do not hold the raise back: they say which builds ran when the state was saved, and only this node votes now.
	_, err = applyFirst(state, index, r.now, r.o.Actor, slices.Concat([]fsm.Op{op}, floor.Ops(r.o.View), r.o.Commands))
	return state, err
}

// identify saves the identity that this node has in the new state.
func (r *refounding) identify(view *fsm.View) error {
	dir := filepath.Join(r.o.DataDir, identity.DirName)
	if r.identity != nil {
		roster, _ := members.FromView(view)
		return errors.Join(r.identity.PutSealKey(r.seal), r.identity.FollowEpoch(r.proof), members.Save(dir, roster))
	}
	n, _ := view.Node(r.o.Node)
	leaf, err := r.ca.IssueNode(r.request, pki.NodeTerms{Fleet: r.fleet.ID, Node: n.ID, Serial: n.Serial, Lifetime: r.o.Lifetime}, r.now)
	if err != nil {
		return err
	}
	cred, err := identity.NewCredentials(r.key, r.ca.Chain(leaf))
	if err != nil {
		return err
	}
	_, err = settle(dir, cred, view, r.seal, identity.About{Proof: r.proof})
	return err
}
