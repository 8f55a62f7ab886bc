package setup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/util/files"
)

// storeDir is the directory of the replicated state, below the data directory.
const storeDir = "raft"

// NumberedID returns the id for a machine whose name an earlier node had as its id, such as kvm2-2.
func NumberedID(name string, number int) string { return name + "-" + strconv.Itoa(number) }

// Unnumbered returns a node's id without the number that NumberedID has added.
func Unnumbered(node agent.NodeConfig) string {
	if strings.HasPrefix(node.ID, node.Name+"-") {
		return node.Name
	}
	return node.ID
}

// Successor returns the id with which this machine has joined in place of the retired one in its config, "" if it has not.
func Successor(cfg *agent.Config) string {
	id := MemberID(cfg)
	if id != cfg.Node.ID && entryOf(cfg, cfg.Node.ID).Retired && HasMembersAddress(cfg) {
		return id
	}
	return ""
}

// MemberID returns the id in this node's identity, "" if it has none.
func MemberID(cfg *agent.Config) string {
	id, err := cluster.LoadIdentity(cfg.DataDir)
	if err != nil {
		return ""
	}
	return id.Node()
}

// ownEntry returns this node as its saved list of members has it, or the zero value.
func ownEntry(cfg *agent.Config) members.Peer { return entryOf(cfg, MemberID(cfg)) }

func entryOf(cfg *agent.Config, id string) (entry members.Peer) {
	roster, _ := members.Load(filepath.Dir(cfg.CAFile())) // a new machine has none
	if l, err := members.NewListing(roster); err == nil {
		entry = l.All[id]
	}
	return entry
}

// HasMembersAddress reports whether the config has the address at which the fleet knows the node in the data directory.
func HasMembersAddress(cfg *agent.Config) bool {
	known, err := netip.ParseAddrPort(ownEntry(cfg).Address)
	listen, _ := netip.ParseAddrPort(cfg.Cluster.Listen)    // the config was validated
	advertised, _ := netip.ParseAddr(cfg.Cluster.Advertise) // may be empty
	return err == nil && known.Addr() == cmp.Or(advertised, listen.Addr())
}

// Retired returns an error if this node knows that it was retired.
func Retired(cfg *agent.Config) error {
	if ownEntry(cfg).Retired {
		return retiredError(cfg)
	}
	return nil
}

func retiredError(cfg *agent.Config) error {
	return fmt.Errorf("node %s was retired; to use this machine again, stop its agent, move %s aside and join again, which gives it a new id",
		MemberID(cfg), cfg.DataDir)
}

// FormedBefore reports whether an error of agent.Init means that this node has a fleet.
func FormedBefore(err error) bool { return errors.Is(err, cluster.ErrHasIdentity) }

// formedFile is an empty file in the data directory of a node on which init has formed the fleet.
const formedFile = "formed"

// Form is agent.Init, and leaves the mark by which FormedHere knows the node, also after an interruption.
func Form(cfg *agent.Config, o agent.InitOptions, log *slog.Logger) (agent.Formed, error) {
	if agent.Belongs(*cfg) {
		return agent.Init(*cfg, o, log)
	}
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return agent.Formed{}, fmt.Errorf("make the data directory: %w", err)
	}
	mark := filepath.Join(cfg.DataDir, formedFile)
	if err := files.ReplaceBytes(mark, nil); err != nil {
		return agent.Formed{}, err
	}
	formed, err := agent.Init(*cfg, o, log)
	if err != nil && !agent.Belongs(*cfg) {
		err = errors.Join(err, os.Remove(mark))
	}
	return formed, err
}

// FormedHere reports whether init has formed this node's fleet, and the node still has a store.
func FormedHere(dataDir string) bool {
	_, noMark := os.Stat(filepath.Join(dataDir, formedFile))
	_, noStore := os.Stat(filepath.Join(dataDir, storeDir))
	return noMark == nil && noStore == nil
}

// TakesPart reports whether an error of agent.Join means that this node's agent runs as a member.
func TakesPart(err error) bool { return errors.Is(err, cluster.ErrInUse) }

// Restore is the record of the last restore that was begun on this node.
type Restore struct {
	Backup     backup.Header `json:"backup"`
	Keep       bool          `json:"keep"`
	NoFiles    bool          `json:"no_files"`
	Epoch      uint64        `json:"epoch"`       // that the restore begins
	Index      uint64        `json:"index"`       // log index of the restored state, 0 until it is in place
	NewMachine bool          `json:"new_machine"` // the restore also writes the config and starts the agent
}

const restoreFile = "restore.json"

// Save writes the record.
func (r *Restore) Save(dataDir string) error {
	if err := os.MkdirAll(dataDir, 0o700); err != nil {
		return err
	}
	return files.ReplaceJSON(filepath.Join(dataDir, restoreFile), r)
}

// Restored returns the record if this node has begun its present epoch with that backup, and its store has not changed since. A running
// agent counts only on a new machine, where the restore itself starts it.
func Restored(dataDir string, h backup.Header) (r Restore, done bool) {
	id, err := cluster.LoadIdentity(dataDir)
	text, unread := os.ReadFile(filepath.Join(dataDir, restoreFile))
	if err != nil || unread != nil || json.Unmarshal(text, &r) != nil || id.EpochProof() == nil {
		return r, false
	}
	if r.Backup.Hash != h.Hash || !r.Backup.At.Equal(h.At) || r.Epoch != id.Epoch() || id.EpochProof().Node != id.Node() {
		return r, false
	}
	store, err := cluster.ReadOffline(filepath.Join(dataDir, storeDir), slog.New(slog.DiscardHandler))
	if errors.Is(err, cluster.ErrInUse) {
		return r, r.NewMachine
	}
	if r.Index == 0 { // the command broke off before it saved the index
		r.Index = store.Snapshot
	}
	return r, err == nil && r.Index > 0 && store.State.View().Index() == r.Index
}
