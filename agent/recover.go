package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/datadir"
)

// RecoverPlan describes what its method Do would do, for people to check.
type RecoverPlan struct {
	Fleet string `json:"fleet"`
	Node  string `json:"node"`
	Epoch uint64 `json:"epoch"` // the epoch that the recovery would begin
	// Index is the log index of the last entry on this node's disk. Other nodes may have had later ones.
	Index  uint64 `json:"index"`
	Blocks int    `json:"active_blocks"`
	VMs    int    `json:"vms"`
	// Voters are the voters in this node's store, and Members all nodes of the fleet. Both include this node.
	Voters  []string `json:"voters"`
	Members []string `json:"members"`
	// Gated reports that this voter's store was lost and has not been filled again since, so it may lack entries that this node once had.
	Gated bool `json:"gated,omitempty"`
	// Salvaged is the damaged store whose log and snapshot have the state, nil if the node's store is intact.
	Salvaged *fsm.SetAside `json:"salvaged,omitempty"`

	cfg Config
	off *cluster.Offline
	log *slog.Logger
}

// storeDir is the directory of the cluster's store.
func (c *Config) storeDir() string { return filepath.Join(c.DataDir, "raft") }

// PlanRecover reads the store of this node. No agent may be running on its data directory.
func PlanRecover(cfg Config, log *slog.Logger) (*RecoverPlan, error) {
	id, err := cluster.LoadIdentity(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	off, err := readOffline(&cfg, log)
	if errors.Is(err, cluster.ErrInUse) {
		return nil, fmt.Errorf("this node's store can't be used: %w", err)
	} else if err != nil {
		return nil, fmt.Errorf("this node's store can't be used: %w; keep its files, and recover on another node or restore a backup", err)
	}
	view := off.State.View()
	f, ok := view.Fleet()
	if !ok {
		return nil, errors.New("this node's store is empty, because it was lost or never filled; recover on another node, or restore a backup")
	}
	if n, known := view.Node(id.Node()); !known || !n.Member() {
		return nil, fmt.Errorf("node %s is not a member of the fleet according to its own store", id.Node())
	}
	p := &RecoverPlan{
		Fleet: f.ID, Node: id.Node(), Epoch: max(f.Epoch, id.Epoch()) + 1, Index: off.Index, Blocks: view.CountActive(), VMs: view.CountVMs(),
		Voters: off.Voters, Members: []string{}, Salvaged: off.Salvaged, cfg: cfg, off: off, log: log,
		Gated: off.Gated && slices.Contains(off.Voters, id.Node()), // a node is gated from its join until it first votes
	}
	for n := range view.Members() {
		p.Members = append(p.Members, n.ID)
	}
	return p, nil
}

// Lost returns the other voters, which lose their votes in the recovery.
func (p *RecoverPlan) Lost() []string {
	return slices.DeleteFunc(slices.Clone(p.Voters), func(id string) bool { return id == p.Node })
}

// Do makes this node the only voter of its fleet, under a new epoch.
func (p *RecoverPlan) Do(ctx context.Context, actor string, sealKey []byte) (cluster.Refounded, error) {
	peer, gossip := p.cfg.Cluster.advertised()
	out, err := cluster.Refound(ctx, cluster.RefoundOptions{
		DataDir: p.cfg.DataDir, Actor: actor, How: fsm.EpochRecovered, View: p.off.State.View(), Index: p.off.Index, Term: p.off.Term,
		SealKey: sealKey, Node: p.Node, Address: peer, Gossip: gossip, API: p.cfg.advertisedAPI(),
		Why: fmt.Sprintf("the fleet was recovered on this node as epoch %d, from log index %d", p.Epoch, p.Index), Logger: p.log,
	})
	return out, errors.Join(err, datadir.HandOver(p.cfg.DataDir))
}
