package fsm

import (
	"iter"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// DrainNode removes a node from the voters, or with Undo allows it to vote again. VMs on the node stay there.
type DrainNode struct {
	ID   string `pb:"1,intern"`
	Undo bool   `pb:"2"`
}

// RetireNode ends the membership of a node for ever: its certificates are refused, and its id is never admitted again. The VMs that were
// last seen there become lost. It is refused with CodeConflict if no other node could vote, even with Force. Without Force, the node must
// also be drained.
type RetireNode struct {
	ID    string `pb:"1,intern"`
	Force bool   `pb:"2" audit:"force"`
}

// Epoch records when and how the fleet continued after a loss. It is zero for a fleet that never lost its state.
type Epoch struct {
	At   time.Time `pb:"10" audit:"epoch_at"`
	Node string    `pb:"11,intern" audit:"epoch_node"` // from which the fleet continued
	How  EpochHow  `pb:"12" audit:"epoch_how"`
	// Index is the log index of the epoch's first entry. Elements that a kernel got at a lower index are from before the epoch.
	Index uint64 `pb:"14" audit:"epoch_index"`
	// Settled is the last epoch for which SettleEpoch was applied. Nodes may remove kernel elements from before that epoch that the state
	// does not know.
	Settled uint64 `pb:"13" audit:"epoch_settled"`
}

// EpochHow is how a fleet continued after a loss.
type EpochHow string

// The ways to continue.
const (
	EpochRecovered EpochHow = "recover" // from a remaining node
	EpochRestored  EpochHow = "restore" // from a backup
)

// EpochBlockGap is how many block numbers a new epoch skips, so that the ids of lost blocks, which people may remember, do not get another
// meaning. A backup may be months old, and one bulk request adds 100,000 blocks.
const EpochBlockGap = 1_000_000_000

// EpochIndexGap is how many log indexes a new epoch skips. Every index that a kernel has stored is then lower than the new ones, which
// shows that its elements are from before the loss. A fleet with 1,000 writes a second needs 30 years for as many entries.
const EpochIndexGap = 1_000_000_000_000

// BeginEpoch is the first entry of a fleet that continues from one node. It is never proposed: the command that recovers or restores a
// fleet applies it to the saved state before a node starts with that state. All join tokens become invalid.
type BeginEpoch struct {
	Fleet string   `pb:"1"` // must be the fleet's id
	Epoch uint64   `pb:"2"` // must be higher than the fleet's
	How   EpochHow `pb:"3,required"`
	Node  string   `pb:"4,intern"` // an existing member, or the node that Admit makes a member
	// Address, Gossip and API are the new addresses of Node; an empty one stays as it was.
	Address string `pb:"5"`
	Gossip  string `pb:"6"`
	API     string `pb:"7"`
	// Admit, if not nil, makes Node a member.
	Admit *Admission `pb:"8"`
	// CA and GossipKeys, if given, replace those whose secrets nobody can decrypt any more. Certificates of earlier authorities stay trusted.
	CA         *CA         `pb:"9"`
	GossipKeys []GossipKey `pb:"10"`
	// Retire has the nodes that are known to have been retired after the state was saved.
	Retire []string `pb:"11"`
}

// SettleEpoch allows all nodes to remove elements that their kernels have from before the epoch and that the state does not know. It is
// refused with CodeConflict unless Epoch is the fleet's.
type SettleEpoch struct {
	Epoch uint64 `pb:"1"`
}

// Lost iterates over the VMs that were last seen on nodes which were retired.
func (v *View) Lost() iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		for n := range table.All(&v.nodes) {
			if n.Member() {
				continue
			}
			for vm := range v.VMsOn(n.ID) {
				if vm.State == VMLost && !yield(vm) {
					return
				}
			}
		}
	}
}

func epochHows() []EpochHow { return []EpochHow{EpochRecovered, EpochRestored} }
