// Package restrict enforces the restrictions of features, such as a port that is closed for all VMs, with the promises of an ordinary
// block. A feature gives two pure functions, see Definition. This package notices changes, writes and repairs the tables, saves them for
// the next boot, keeps what a restored state lacks, and gives receipts. See DESIGN.md.
package restrict

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// Definition is one kind of restriction. T has the terms of its measures. It is saved as JSON, so later releases must be able to read it.
type Definition[T any] struct {
	Names
	// Decide returns what the state wants on this node, in the same order each time. What it returns for one VM must not depend on which
	// others are in State.VMs, and on nothing but what follow.Touched and Reads cover.
	Decide func(s *State) []Measure[T]
	// Render returns the tables that enforce the measures. It is not called without measures.
	Render func(p *Plan[T]) Rules

	// The other fields are optional. Their functions are called one at a time.

	// Enforces reports whether these tables enforce a block, and so give its receipt. It must read only the block. A feature is not asked
	// about the blocks of fsm.EnforcerCore.
	Enforces func(b *fsm.Block) bool
	// Reads reports whether Decide depends on an object. Changes of this node's VMs and blocks, and of settings, are noticed anyway. So
	// are exemptions of addresses, and those of this node's VMs while a measure enforces a block on all VMs.
	Reads func(s *State, o *fsm.Object) bool
	// NamedIn returns the VMs that the terms of a measure name. It is needed if a VM can change the terms of a measure that is not its own.
	NamedIn func(terms *T) []string
	// Outdated reports whether a measure has to be decided again. It is called after any VM or node of the fleet has changed.
	Outdated func(s *State, m *Measure[T]) bool
	// Away returns the ids of VMs on other nodes whose packets pass this one. They are added to State.VMs.
	Away func(s *State) []string
	// Precedes makes every node enforce the blocks that Enforces accepts, so that they are in force before a VM arrives unannounced. See
	// State.Elsewhere and Measure.Ahead.
	Precedes bool
	// ByReference is Precedes for many blocks and large accounts. Decide returns one measure for each block, whichever VMs it names and
	// wherever these are, and Plan.Members says how to recognize them.
	ByReference bool
	// BeforeNAT makes Plan.Routes work.
	BeforeNAT bool
	// Share returns the data to which measures refer by name, such as the content of a list. It gets all measures, also those that are kept
	// although the state lacks them, and its previous result. It is also called after a list or a node has changed.
	Share func(s *State, measures []Measure[T], before Shared) Shared
	// Around is called instead of write, which brings the kernel to a plan. It is for features that must read counters before they go. If it
	// fails although write has succeeded, the node reports the error, and calls it again later.
	Around func(ctx context.Context, p *Plan[T], write func() error) error
	// Count is called once a second, to read counters.
	Count func(ctx context.Context)
}

// Shared is the data that the measures of a restriction share. It is saved with them, and must not be changed.
type Shared map[string][]byte

// Names are those of a kind of restriction.
type Names struct {
	Table string // the tables are palisade_TABLE
	Label string // the label "tables" of the metrics of drift
	Title string // for people; it precedes errors in the node's report
}

// State is what measures follow from.
type State struct {
	View  *fsm.View
	Local *enforce.Local
	// VMs are those of this node that may need a measure, by id: running, arriving and stopped ones. A VM may be left out if no measure of
	// the last round names it, and no change has touched it since. One that the log does not have yet has only its id. They are set only
	// for Definition.Decide.
	VMs []*fsm.VM
	// Elsewhere has the other VMs that the restriction's blocks name, also gone ones. It is set only with Definition.Precedes.
	Elsewhere []*fsm.VM

	withAddresses bool // for Guest.Addresses
	ofAnyVM       bool // the restriction must recognize VMs that it has never seen running
}

// InForce returns the blocks on a target that are in force on this node.
func (s *State) InForce(t fsm.Target) (blocks []*fsm.Block) {
	for b := range s.View.OpenOn(t) {
		if s.IsInForce(b) {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

// IsInForce reports whether an open block is active, or this node has started it.
func (s *State) IsInForce(b *fsm.Block) bool {
	_, started := s.Local.Started[b.ID]
	return started || b.State == fsm.BlockActive
}

// BlocksOf returns the blocks on a VM and on its account that are in force on this node.
func (s *State) BlocksOf(vm *fsm.VM) []*fsm.Block {
	blocks := slices.Concat(s.InForce(fsm.Target{VM: vm.ID}), s.InForce(fsm.Target{Account: vm.Owner}))
	return slices.DeleteFunc(blocks, func(b *fsm.Block) bool { return b.Excepts(fsm.Target{VM: vm.ID}) })
}

// Measure is something that is done to the packets of one VM, of an account's, or of all. It names no interface of a VM, so it still holds
// after a boot.
type Measure[T any] struct {
	VM      string   `json:"vm,omitempty"`
	Account string   `json:"account,omitempty"` // in the place of VM; only with Definition.ByReference
	Exempt  []string `json:"exempt,omitempty"`  // sorted ids of the VMs that a measure for all leaves out
	Block   string   `json:"block,omitempty"`   // id of the block that it enforces, if any
	// What describes it for people: "a gate". It is empty for a measure that drops nothing, such as counting, which a restore does not keep.
	What string `json:"what,omitempty"`
	// Effect tells measures with the same What apart. After a restore, one with the same VM, What and Effect takes the place of a kept one.
	Effect string `json:"effect,omitempty"`
	Terms  T      `json:"terms"`

	// Decide leaves the other fields empty.

	Ahead []NICMatch `json:"ahead,omitempty"` // the NICs of its VM, if that is one of State.Elsewhere
	Index uint64     `json:"index"`           // a log index at which the state wanted it
	Since time.Time  `json:"-"`               // when it began; zero if an earlier process may have enforced it

	text []byte // its JSON; nil if it has to be encoded
}

// ForAllVMs reports whether the measure names neither a VM nor an account.
func (m *Measure[T]) ForAllVMs() bool { return m.VM == "" && m.Account == "" }

// OfBlock returns the measure by which a block is enforced for a VM, or for all if vm is "".
func OfBlock[T any](b *fsm.Block, vm, what string, terms T) Measure[T] {
	return Measure[T]{VM: vm, Block: b.ID, What: what, Effect: fmt.Sprintf("%s %v %v", b.Direction, b.Ports, b.Rate), Terms: terms}
}

// Plan is what the tables of a node are made of.
type Plan[T any] struct {
	Measures []Measure[T]
	Shared   Shared
	Members  []*Member        // sorted by id; only with Definition.ByReference
	Guests   map[string]Guest // by id; empty without measures
	// Booting says that no interface of a VM is known, so that their NICs are recognized by addresses.
	Booting bool
	// Loading says that the last round has left gradual sets unfinished.
	Loading bool
	// View is the state from which the measures follow. It is nil if they are the saved ones, because this node's state is older.
	View  *fsm.View
	Index uint64 // the log index at which measures or guests last changed
	Links []Link
	Now   time.Time

	ids []string // the sorted keys of Guests; may be nil
}

// Link is a network interface of this node.
type Link struct {
	links.Link
	Since time.Time // when it appeared; zero if it is older than all measures, or than this process
}

// VMsOf returns the ids of the VMs to which a measure applies, in order. It is not for the measures of accounts.
func (p *Plan[T]) VMsOf(m *Measure[T]) []string {
	if m.VM != "" {
		return []string{m.VM}
	}
	rest := p.ids
	if rest == nil {
		rest = slices.Sorted(maps.Keys(p.Guests))
	}
	ids := make([]string, 0, len(rest))
	for _, exempt := range m.Exempt {
		if i, found := slices.BinarySearch(rest, exempt); found {
			ids, rest = append(ids, rest[:i]...), rest[i+1:]
		}
	}
	return append(ids, rest...)
}

// MatchesOf returns the matches for the NICs of VMs.
func (p *Plan[T]) MatchesOf(vms ...string) (matches []NICMatch) {
	for _, id := range vms {
		matches = append(matches, p.Guests[id].Matches...)
	}
	return matches
}

// MatchesOrMACs returns the matches for the NICs of a VM. If it has no interface yet, they are recognized by their fixed taps or MAC
// addresses, so that rules are in force before the VM starts or arrives. Other VMs can forge the latter, so they must earn no exception
// and cause no bill.
func (p *Plan[T]) MatchesOrMACs(vm string) []NICMatch {
	g := p.Guests[vm]
	if len(g.Matches) > 0 {
		return g.Matches
	}
	return slices.DeleteFunc(slices.Clone(g.AtBoot), func(c NICMatch) bool { return c.Key != ByMAC && c.Key != ByInterface })
}

// Rules is the result of Definition.Render.
type Rules struct {
	Tables []table.Table
	// Expires is when the same plan gives other tables; zero for never.
	Expires time.Time
	// Open has the blocks that these tables do not enforce yet, with the reason. Delayed says that one of them comes into force at Expires.
	Open    map[string]string
	Delayed bool
	// Needs has, by the name of a gradual set, the blocks that are in force only once that set is loaded.
	Needs map[string][]string
}

// ExpireAt moves Expires to a time, unless it is earlier already.
func (r *Rules) ExpireAt(t time.Time) {
	if r.Expires.IsZero() || t.Before(r.Expires) {
		r.Expires = t
	}
}

// Kernel has the tables of one name; see nft.Table.
type Kernel interface {
	Apply(ctx context.Context, tables ...table.Table) error
	Check(ctx context.Context) error
	Supports(ctx context.Context, tables ...table.Table) error
	Elements(ctx context.Context) (map[string]table.Elements, error)
	Counters(ctx context.Context, set string) (map[string]enforce.Counter, error)
	Unenforced() map[string]error
}

// Options connect a restriction to a node.
type Options struct {
	Kernel Kernel
	Dir    string         // for the saved measures
	Links  *links.Monitor // must have listed the interfaces before the first Sync
	// Floor is the log index that the kernel enforced when this process started. While the node's state is older than that and has not
	// caught up with the leader, Decide is not called, and the saved measures stay in force.
	Floor uint64
	Wake  func() // asks for a call of Sync; must not block
	Now   func() time.Time
	Log   *slog.Logger
	Done  <-chan struct{} // closed when the restriction is no longer used; may be nil
}

// Change is the newest state of a node. It has the fields of feature.State.
type Change struct {
	View     *fsm.View
	Events   []*fsm.Event
	Reset    bool
	Local    enforce.Local
	CaughtUp bool
}

// Any is a Restriction as the agent uses it, whatever its terms are.
type Any interface {
	Names() Names
	Boot(ctx context.Context, k Kernel, dir string) (measures int, err error)
	Start(ctx context.Context, o Options, id string, nics []fsm.NIC) error
	Open(o Options)
	Sync(ctx context.Context, c Change) error
	Check(ctx context.Context) error
	Count(ctx context.Context)
	Save(ctx context.Context) error
	Status() Status
	Enforces(b *fsm.Block) bool
	Receipt(ctx context.Context, b *fsm.Block, r *fsm.BlockReport)
}
