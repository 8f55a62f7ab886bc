// Package identity has the means by which a node proves to its peers who it is: a private key, a certificate of the fleet's authority, and
// on voters the seal key, which decrypts the fleet's secrets. It also has the rules by which a node accepts peers.
//
// A node accepts a peer with a certificate of a trusted authority of the fleet, unless the node's state says that the peer was retired or
// has confirmed a newer certificate. It also accepts a peer that its state does not have, because the state may be old, and the authority
// signs only for admitted nodes. Renewing a certificate closes no connection, because each new handshake looks up the present one.
package identity

import (
	"crypto/ecdsa"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// Names in a node's data directory.
const (
	DirName  = "identity"
	SealName = "seal.key" // the file of the seal key
)

// Names of the files in DirName.
const (
	fleetFile = "fleet.json" // written last: it makes the identity complete
	keyFile   = "node.key"
	chainFile = "node.crt"
)

// ErrNone is the error for a data directory without an identity: the node has neither formed nor joined a fleet.
var ErrNone = errors.New("this node belongs to no fleet yet")

// Identity is the identity of a running node. It lives in files under the data directory, and is safe for concurrent use.
type Identity struct {
	dir  string // directory of all files but the seal key
	seal string // path of the seal key

	cur      atomic.Pointer[Credentials]
	sealKeys atomic.Pointer[sealKeys]
	wasOff   atomic.Pointer[func(time.Time) bool] // nil until SetWasOff is called

	mu    sync.Mutex // held while the files change; guards the field about, except its Fleet and Node, which never change
	about About
}

// About is what a node stores about its fleet and itself.
type About struct {
	Fleet string `json:"fleet"`
	Node  string `json:"node"`
	// Proof has the authority's signature for the present epoch. It is nil in the first epoch. A new epoch begins when the fleet is
	// recovered from one node or restored from a backup.
	Proof *pki.EpochProof `json:"epoch_proof,omitempty"`
	// Generation is the number of starts of the agent.
	Generation uint64 `json:"generation"`
}

func (a *About) epoch() uint64 {
	if a.Proof != nil {
		return a.Proof.Epoch
	}
	return 1
}

// Load reads the identity under a data directory. The error wraps ErrNone if there is none. Any other error names the file that can't be
// used, and never quotes its content.
func Load(dataDir string) (*Identity, error) {
	dir := filepath.Join(dataDir, DirName)
	i := &Identity{dir: dir, seal: filepath.Join(dataDir, SealName)}
	path := filepath.Join(dir, fleetFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: there is no %s", ErrNone, path)
	}
	if err != nil {
		return nil, fmt.Errorf("read the identity: %w", err)
	}
	if err := json.Unmarshal(data, &i.about); err != nil {
		return nil, fmt.Errorf("read the identity %s: %w", path, err)
	}
	c, err := loadCredentials(dir)
	if err != nil {
		return nil, err
	}
	if c.Member.Fleet != i.about.Fleet || c.Member.Node != i.about.Node {
		return nil, fmt.Errorf("the certificate %s is of node %q in fleet %s, the identity is of node %q in fleet %s",
			filepath.Join(dir, chainFile), c.Member.Node, c.Member.Fleet, i.about.Node, i.about.Fleet)
	}
	i.cur.Store(c)
	keys, err := loadSealKeys(i.seal)
	if err != nil {
		return nil, err
	}
	i.sealKeys.Store(keys)
	return i, nil
}

// Create writes a new identity into dir, which is DirName under a data directory. Fleet and Node of about are taken from the certificate.
func Create(dir string, c *Credentials, about About) error {
	about.Fleet, about.Node = c.Member.Fleet, c.Member.Node
	if err := c.Save(dir); err != nil {
		return fmt.Errorf("keep the identity: %w", err)
	}
	return about.save(dir)
}

func (a *About) save(dir string) error {
	if err := files.ReplaceJSON(filepath.Join(dir, fleetFile), a); err != nil {
		return fmt.Errorf("keep the identity: %w", err)
	}
	return nil
}

// Dir is the directory of the identity's files.
func (i *Identity) Dir() string { return i.dir }

// Node is the id of this node.
func (i *Identity) Node() string { return i.about.Node }

// Fleet is the id of the fleet.
func (i *Identity) Fleet() string { return i.about.Fleet }

// Key is the private key of this node. It never changes.
func (i *Identity) Key() *ecdsa.PrivateKey { return i.cur.Load().Key }

// Certificate describes this node's present certificate.
func (i *Identity) Certificate() pki.Member { return i.cur.Load().Member }

// Cross returns the cross certificate in this node's chain in DER, nil if the fleet's first authority has signed the node's certificate.
func (i *Identity) Cross() []byte {
	if chain := i.cur.Load().Chain; len(chain) > 2 { // see pki.Authority.Chain
		return chain[1]
	}
	return nil
}

// Expired reports whether the present certificate has ended.
func (i *Identity) Expired() bool { return !time.Now().Before(i.Certificate().NotAfter) }

// Replace saves a renewed certificate, and uses it for new connections. Open connections stay open.
func (i *Identity) Replace(chain [][]byte) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	c, err := NewCredentials(i.Key(), chain)
	if err != nil {
		return fmt.Errorf("the renewed certificate: %w", err)
	}
	if err := c.Save(i.dir); err != nil {
		return fmt.Errorf("keep the renewed certificate: %w", err)
	}
	i.cur.Store(c)
	return nil
}

// Reload replaces the present certificate by the one on the disk if that is newer, and reports whether it did.
func (i *Identity) Reload() (bool, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	c, err := loadCredentials(i.dir)
	if err != nil {
		return false, err
	}
	if current := i.Certificate(); c.Member.Serial <= current.Serial {
		return false, nil
	} else if c.Member.Fleet != current.Fleet || c.Member.Node != current.Node {
		return false, fmt.Errorf("the certificate %s is now of node %q in fleet %s: an agent that runs can't become another node",
			filepath.Join(i.dir, chainFile), c.Member.Node, c.Member.Fleet)
	}
	i.cur.Store(c)
	return true, nil
}

// Incarnation is one start of an agent. Generation grows with each start and is kept on the node's disk; Instance is random. Two
// incarnations with the same generation can't come from one disk, unless the disk was copied or an older state of it restored.
type Incarnation struct {
	Generation uint64
	Instance   uint64
}

// Epoch is the epoch of the fleet in which this node takes part.
func (i *Identity) Epoch() uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.about.epoch()
}

// EpochProof is the proof of the present epoch, nil in the first one.
func (i *Identity) EpochProof() *pki.EpochProof {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.about.Proof
}

// Generation is the number of this start of the agent.
func (i *Identity) Generation() uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.about.Generation
}

// FollowEpoch makes the node take part in a later epoch from its next start on.
func (i *Identity) FollowEpoch(p *pki.EpochProof) error {
	return i.change(func(a *About) {
		if p.Epoch > a.epoch() {
			a.Proof = p
		}
	})
}

// Start counts a start of the agent, and returns its incarnation.
func (i *Identity) Start() (Incarnation, error) {
	n := Incarnation{Instance: rand.Uint64()}
	err := i.change(func(a *About) { a.Generation++; n.Generation = a.Generation })
	return n, err
}

// UndoStart reverses Start after the fleet has refused this node. Otherwise a copy of a node that is started again and again would look
// newer than the original.
func (i *Identity) UndoStart() error {
	return i.change(func(a *About) { a.Generation-- })
}

// RaiseGeneration raises the number of starts to the one that the fleet knows.
func (i *Identity) RaiseGeneration(starts uint64) error {
	return i.change(func(a *About) { a.Generation = max(a.Generation, starts) })
}

// change changes the epoch or the generation. The new value is on the disk when change returns.
func (i *Identity) change(edit func(*About)) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	next := i.about
	edit(&next)
	if err := next.save(i.dir); err != nil {
		return err
	}
	i.about.Proof, i.about.Generation = next.Proof, next.Generation // Fleet and Node never change, and are read without the lock
	return nil
}
