package feature

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// Tables opens the nftables tables of features on this node. The agent closes them; only it imports enforce/nft.
type Tables struct {
	// New opens the tables of a name; features call Open instead.
	New func(name string) Table
}

// Open returns the driver of the nftables tables palisade_NAME. Only one feature may use a name, and may open it only once. Open returns
// nil if New is not set.
func (t Tables) Open(name string) Table {
	if t.New == nil {
		return nil
	}
	return t.New(name)
}

// Table makes this node's kernel contain tables as a feature declares them. Its methods are safe for concurrent use and run one after the
// other. Nothing is removed because of an error, or when the agent ends.
type Table interface {
	// Apply makes the kernel contain these tables and no others of this name; without any, it removes them. It writes only the difference, in
	// one transaction, and returns nil only after it has read the tables back. Tables that an earlier start of the agent has left are
	// compared in the same way.
	Apply(ctx context.Context, tables ...table.Table) error
	// Check returns an error if another program changed the tables. The next Apply restores them. Without changes it takes some microseconds.
	Check(ctx context.Context) error
	// Supports returns an error if the kernel can't contain these tables, table.ErrUnsupported if the kernel lacks something that they need.
	// Supports changes nothing.
	Supports(ctx context.Context, tables ...table.Table) error
	// Elements returns what each set contains now, by the name of the set, also in tables that an earlier start of the agent has left. Sets
	// that rules fill are returned empty. Without tables of this name it returns no sets.
	Elements(ctx context.Context) (map[string]table.Elements, error)
	// Counters returns what the elements of a set have counted, see table.Set.
	Counters(ctx context.Context, set string) (map[string]enforce.Counter, error)
}

// Connections copies conntrack entries between nodes, so that connections do not break when their packets begin to pass another node: List
// on the old node, Add on the new one. Entries are in the kernel's encoding.
type Connections interface {
	// List returns the entries of connections from and to these prefixes. Called on Responding.Proxied, it returns only those of connections
	// to the prefixes. It leaves out connections whose addresses or ports the node translates (NAT). With 100,000 entries in the kernel, it
	// takes about 0.1 s for up to four single addresses, and a second for more or for larger prefixes.
	List(ctx context.Context, of []netip.Prefix) ([][]byte, error)
	// Add adds entries. Entries that exist already are kept, or overwritten if replace is set.
	Add(ctx context.Context, entries [][]byte, replace bool) error
	// Delete deletes the entries that List returns. A firewall on this node then no longer knows these connections, and may drop their next
	// packets.
	Delete(ctx context.Context, of []netip.Prefix) error
}

// IsPhysicalNIC reports whether an interface, given by its path below /sys/class/net, is a physical NIC of the host. Bridges, taps and
// bonds have no device, and virtual functions of a NIC are for guests.
func IsPhysicalNIC(path string) bool {
	_, device := os.Stat(filepath.Join(path, "device"))
	_, function := os.Stat(filepath.Join(path, "device/physfn"))
	return device == nil && function != nil
}

// Reconciler keeps nftables tables of this node equal to the replicated state. The agent calls its functions one at a time, starting before
// the node takes part in the fleet. It retries what fails and reports changes by other programs.
type Reconciler struct {
	Tables string // what the tables contain, in one word: the label "tables" of the metrics of drift
	Title  string // the same for people; it precedes errors in the node's report
	// Reconcile brings the kernel to a state. It is called after every change of the state, and again after an error, or after Check
	// returned one.
	Reconcile func(ctx context.Context, s State) error
	// Check returns an error if another program changed the tables. It is called 20 times a second, or once a second while Empty returns true.
	Check func(ctx context.Context) error
	Empty func() bool               // reports whether the kernel contains no rules that another program could remove
	Count func(ctx context.Context) // reads counters, once a second
	// Receipt is optional. If these tables enforce the block (see fsm.Block.Enforcer), it adds counters and failures to the receipt.
	// It may be called at any time. Such a block counts as enforced only after Reconcile was called with a state that has it.
	Receipt func(ctx context.Context, b *fsm.Block, r *fsm.BlockReport)
}

// State is the state to which Reconcile brings the kernel.
type State struct {
	View   *fsm.View
	Events []*fsm.Event // since the last call of Reconcile, whether it succeeded or not
	Reset  bool         // events are missing: compare everything
	Local  enforce.Local
	// CaughtUp is true once View was as new as the leader's state. Before that, the kernel may contain rules from a later state.
	CaughtUp bool
}
