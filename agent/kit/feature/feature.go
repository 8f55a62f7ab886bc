// Package feature defines the interface between the agent and its features. A feature is a capability, such as traffic monitoring, that the
// agent runs without knowing what it does. Features never import each other; they exchange data through the replicated state and its
// events. cmd/palisade lists them.
package feature

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/wan"
)

// Feature is one capability.
type Feature struct {
	// Name is the feature's name in the config file, in logs and in metrics, so it never changes.
	Name string
	// Config points to a struct with toml tags that holds the defaults. The section of the config file is decoded into it. nil: no section.
	Config Config
	// New returns the parts of the feature. It must not start anything, and must accept an empty Node: the OpenAPI document is generated
	// that way. The agent calls it again after a failure of the feature, so it must return the same set of parts each time, and they must
	// share no mutable state with earlier ones.
	New func(n Node) Parts
	// Commands points to a struct whose fields are commands for the command line, with kong tags and a method Run(context.Context,
	// console.Terminal) error. nil: no commands.
	Commands any
	// Describe returns the lines that "palisade vm show" prints about the feature's document on a VM, see Parts.VMDetail; date formats a time.
	// nil: nothing.
	Describe func(document json.RawMessage, date func(time.Time) string) []Fact
	// Subcommands are structs like Commands, by the group of commands that they extend: "vm" for "palisade vm NAME". The groups are account,
	// block, keys, node and vm.
	Subcommands map[string]any
}

// Fact is a line of text about a VM. Name has at most 10 letters.
type Fact struct{ Name, Text string }

// Output is the answer of a route that returns only a body.
type Output[T any] struct{ Body T }

// VMID returns the id of the VM that a request names in a field, or "" if the field is empty.
func VMID(f api.Fleet, field, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	vm, err := f.ResolveVM(field, name)
	if err != nil {
		return "", err
	}
	return vm.ID, nil
}

// Config is a feature's section of the config file.
type Config interface {
	// Validate returns an error that begins with the key that is wrong, for example "counters: want …".
	Validate() error
}

// Node gives a feature access to the node that it runs on. All functions are safe for concurrent use.
type Node struct {
	ID      string
	DataDir string // where the agent keeps its files
	Log     *slog.Logger
	Metrics prometheus.Registerer
	// Scope ends when this instance of the feature has failed. From then on, its writes to the state, to files and to tables are refused.
	// It is nil outside an agent.
	Scope *supervise.Scope

	// View returns the replicated state that this node has now. Watch returns a watcher of all changes after a log index.
	View  func() *fsm.View
	Watch func(from uint64) *fsm.Watcher
	// Propose changes the replicated state. It blocks until the outcome is known, or ctx ends.
	Propose func(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// Ask asks another node; see fsm.Question.
	Ask func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
	// Distance extends the timeout of a question if the fleet spans a WAN, as in Distance.Call(time.Second).
	Distance wan.Distance
	// Reports has, on the leader, the last report of each node. Loops read these reports instead of asking all nodes; see Parts.Reported.
	Reports *nodereport.Exchange
	// Now returns the time by the voters' clocks, as far as it is known. Take the times that you put into the state from Now: other nodes act
	// by them, and this node's own clock may be wrong.
	Now func() time.Time
	// CaughtUp is closed once this node has caught up with the leader's state. Before that, the state may lack changes that this node itself
	// has proposed.
	CaughtUp <-chan struct{}
	// Doubt returns why this node's state may be old or wrong now: there is no contact with a leader, entries are missing, or the leader's
	// state differs. It returns "" if there is no such reason.
	Doubt func() string
	// Leaderless iterates over the periods in which the fleet had no leader, the latest first: their start and end. after is a log index:
	// periods that ended before it are left out, and so are those shorter than least. Only the leader should call it.
	Leaderless func(after uint64, least time.Duration) iter.Seq2[time.Time, time.Time]
	// Guests iterates over the VMs on this node: id and network interfaces.
	Guests func() iter.Seq2[string, []fsm.NIC]
	// Links knows this node's network interfaces and reports their changes.
	Links  *links.Monitor
	Tables Tables
	// Publish passes samples to every feature of this node that takes them, see Parts.Samples. Nobody may change them afterwards.
	Publish func(*Samples)
	// Secrets encrypts values that only voters may read. All nodes have the replicated state, so such a value must be encrypted there.
	Secrets Secrets
	// Voters returns the ids of the nodes that vote, sorted.
	Voters func() []string
	// Extras has what only one feature needs of the node.
	Extras Extras
}

// Commit changes the replicated state by several ops at once, or by none of them if one is refused. The result has an item for each.
func (n *Node) Commit(ctx context.Context, actor string, ops ...fsm.Op) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	res, err := n.Propose(ctx, fsm.Command{Actor: actor, Op: fsm.Batch{Ops: ops, Atomic: true}})
	if err != nil {
		return res, err
	}
	if res.Err != nil {
		return res, res.Err
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return res, item.Err
		}
	}
	if len(res.Items) != len(ops) {
		return res, fmt.Errorf("%d ops have %d results", len(ops), len(res.Items))
	}
	return res, nil
}

const commitTimeout = 5 * time.Second

// Secrets encrypts with a key that only voters have; on other nodes it returns errors. kind and id say what the secret belongs to. Open
// fails if they differ from those given to Seal.
type Secrets interface {
	// Seal gives the same result for the same secret.
	Seal(kind, id string, secret []byte) (sealed []byte, err error)
	Open(kind, id string, sealed []byte) (secret []byte, err error)
}

// Parts is everything that a feature adds to the agent. Every field is optional.
type Parts struct {
	Loops   []Loop // run on every node, once the state has been read from the disk
	Leading []Loop // run on the node that leads, while it does
	// Restrictions are rules for the packets of VMs, which the agent enforces with the promises of a block.
	Restrictions []restrict.Any
	Stores       []*filestore.Store // the agent keeps their files on three nodes and in backups
	Answers      map[string]fsm.Answerer
	Reported     nodereport.Contribution // which of the Answers each node sends to the leader by itself
	Problems     []Problem
	Routes       []api.Route
	VMDetail     *api.VMDetail // what the API's answers about a single VM have under the feature's name
	Steps        []Step        // kinds of steps that policies can have
	// Discarded returns what the feature has discarded of a VM's packets on this node.
	Discarded func(ctx context.Context, vm string) ([]Discarded, error)
	// Samples is called with what features of this node publish, for example to store it. It must not block.
	Samples func(*Samples)
	// Screen is called on the leader with each op before it is appended to the log. It returns an op to append instead, or nil to keep the
	// given one; refused if the op is not allowed; or err if that can't be decided now.
	Screen func(op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error)
	// Screened limits Screen to the ops that put objects of these kinds; see also ScreenedFeeds. While the feature is unavailable on the
	// leader, these ops are refused. If it is empty, Screen gets all ops, and so delays blocks.
	Screened []string
	// Extras has the parts that no other feature has.
	Extras Extras
}

// ScreenedFeeds stands in Parts.Screened for the ops that set the feed of a list.
const ScreenedFeeds = "feeds of lists"

// Guest is a VM that migrates to this node.
type Guest struct {
	ID   string
	Name string
	NICs []fsm.NIC // as announced: Tap is empty while the interface does not exist here
	From string    // id of the other node on which the registry has the VM, "" if there is none
}

// Discarded counts packets of a VM that this node's kernel has discarded.
type Discarded struct {
	Kind           fsm.Kind      // of the blocks
	Direction      fsm.Direction // of the blocks; fsm.Both: of packets in both directions together
	Packets, Bytes uint64

	// Sampled is set by a gate, which judges what it drops by what it lets through. ClientShare is then the part of its latest drops that
	// the VM would have served, and SYNFloodShare the part that are SYNs without a handshake, each from 0 to 1.
	Sampled                    bool
	ClientShare, SYNFloodShare float64
}

// Loop is a goroutine that runs until ctx ends. If it panics or returns an error, or one of Parts.Loops returns earlier, the agent
// restarts the feature.
type Loop struct {
	Name string
	Run  func(ctx context.Context) error
}

// Problem is a check of the node's health. While Look returns a text, the problem is shown in "palisade status", on the web page and in the
// metrics. docs/problems.md documents every problem.
type Problem struct {
	Code     string
	Severity fsm.Severity
	After    time.Duration              // how long it must have lasted before it is reported
	Advice   string                     // what to do
	Look     func(now time.Time) string // "" if nothing is wrong; must not block
}

// Samples are what a feature measured on this node over a span of time: figures of each VM, or of the node itself.
type Samples struct {
	Kind    string // the name of the measurement, for example "traffic"
	Begin   time.Time
	Length  time.Duration
	Figures []string // the names of the values in each row
	Rows    []Sample
}

// Sample has the figures of a VM or of the node.
type Sample struct {
	ID     string    // of the VM or the node
	Values []float64 // NaN where unknown
}
