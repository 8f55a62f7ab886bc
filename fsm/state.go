package fsm

import (
	"cmp"
	"iter"
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// state is the result of applying the log. A View has a frozen one. The writer changes a copy.
//
// Events and results are append-only slices whose arrays all copies share. The writer only appends to the newest copy, beyond what any
// reader can see. To remove old elements, it moves the front of its own slice.
type state struct {
	index       uint64
	time        int64  // nanoseconds since the epoch, 0 before the first command
	lastBlock   uint64 // number of the newest block
	lastResult  uint64 // seq of the newest result
	lastEvent   uint64 // seq of the newest event
	eventsAfter uint64 // events has every event after this log index
	format      uint32 // highest command format that was applied; 0 stands for 1

	nodes    table[*Node] // by id
	vms      table[*VM]   // by id
	names    table[*VM]   // by name and id; VMs without a name are absent
	places   table[*VM]   // by node or destination, and id
	owners   table[*VM]   // by owner and id; VMs without an owner are absent
	archived table[*VM]   // by id; they are in the other tables too
	// hardware has the VMs by the last five bytes of each of their MAC addresses, and by id.
	hardware table[*VM]
	// addresses has the addresses of all VMs, by prefix and VM id.
	addresses table[located]
	blocks    table[*Block]        // by number
	active    table[*Block]        // by target and number
	pending   table[*Block]        // by target and number
	over      table[*Block]        // by the log index at which the block ended, and by number
	endedBans table[*Block]        // the bans in over, by the same key
	due       table[*Block]        // by due time and number
	guards    table[*Guard]        // by prefix, or VM
	accounts  table[*Account]      // by id
	lists     table[*List]         // by name
	contents  table[PrefixSet]     // of the lists, by name
	uploads   table[*uploadRecord] // by id
	settings  *Settings            // nil while they are the defaults
	fleet     *Fleet               // nil until it is formed
	// overridden has the blocks with an Override, in any state, by target and number.
	overridden table[*Block]
	// joinTokens are by id.
	joinTokens table[*JoinToken]
	access     access
	objects    table[*Object] // of features, by kind and id
	exemptions exemptionTables
	// objectChanges has the latest change of each kind.
	objectChanges table[*ObjectChange]

	lengths   prefixLengths // of the active prefix blocks
	agreed    prefixLengths // of the pending prefix blocks
	vmLengths prefixLengths // of the addresses of VMs
	guarded   *guardSet
	networks  *networkSet
	bans      banCounts

	results table[*remembered] // by actor and key
	order   []*remembered      // by seq
	items   int                // number of items in all results together
	events  []storedEvent      // by seq
	recent  []*Event           // the newest elements of events, decoded
	audit   auditLines

	sum multisetHash
}

// located is an address of a VM.
type located struct {
	prefix netip.Prefix
	vm     *VM
}

func newState() state {
	s := state{guarded: &guardSet{}, networks: &networkSet{}}
	for _, t := range s.tables() {
		t.clear()
	}
	return s
}

func (s *state) freeze() {
	for _, t := range s.tables() {
		t.freeze()
	}
}

func (s *state) tables() [34]anyTable {
	a := &s.access
	return [...]anyTable{
		&s.nodes, &s.vms, &s.names, &s.places, &s.owners, &s.hardware, &s.addresses,
		&s.blocks, &s.active, &s.pending, &s.over, &s.due, &s.guards, &s.accounts, &s.lists, &s.contents, &s.uploads,
		&s.joinTokens, &a.tokens, &a.tokenHashes, &a.users, &a.sessions, &a.secrets, &a.userSessions, &a.sessionEnds,
		&s.objects, &s.results, &s.overridden, &s.objectChanges, &s.archived, &s.endedBans,
		&s.exemptions.byID, &s.exemptions.bySubject, &s.exemptions.byList,
	}
}

// utc returns the form in which times are stored, so that a restored snapshot is equal to the original.
func utc(t time.Time) time.Time { return schema.Time(schema.Nanos(t)) }

func toNanos(t time.Time) int64 { return schema.Nanos(t) }

// Block returns a retained block by id.
func (s *state) Block(id string) (*Block, bool) {
	n, _ := ParseBlockID(id) // for an invalid id, this is a number that no block has
	return s.blocks.get(numberKey(n))
}

// within iterates over the blocks on prefixes inside p, p itself included.
func within(in *table[*Block], p netip.Prefix) iter.Seq[*Block] {
	return func(yield func(*Block) bool) {
		for b := range in.from(targetKey(Target{Prefix: p})) {
			// After p, the order is by address, so nothing inside p comes after the first prefix that is outside.
			if !b.Target.Prefix.IsValid() || !p.Contains(b.Target.Prefix.Addr()) || !yield(b) {
				return
			}
		}
	}
}

// Functions that replace an object by another in every table and in the state hash. nil stands for an object that does not exist.

func (a *applier) setNode(old, node *Node) {
	replaceHash(a, old, node)
	a.nodes.put([]byte(node.ID), node)
	a.guarded = &guardSet{}
}

func (a *applier) setVM(old, vm *VM) {
	replaceHash(a, old, vm)
	a.noteHolderChange(old, vm)
	a.listed = nil
	if old != nil {
		a.unindexVM(old, vm)
	}
	if vm != nil {
		a.indexVM(vm)
	}
	if _, guarded := a.guards.get(vmGuardKey(cmp.Or(vm, old).ID)); guarded {
		a.guarded = &guardSet{}
	}
}

// unindexVM removes a VM from the tables in which its new version, if any, has another key.
func (a *applier) unindexVM(old, vm *VM) {
	if vm == nil {
		a.vms.remove([]byte(old.ID))
		vm = &VM{}
	}
	if old.Archived() {
		a.archived.remove([]byte(old.ID))
	}
	if old.Name != "" && old.Name != vm.Name {
		a.names.remove(pairKey(old.Name, old.ID))
	}
	for _, place := range []string{old.Node, old.Destination} {
		if place != "" && place != vm.Node && place != vm.Destination {
			a.places.remove(pairKey(place, old.ID))
		}
	}
	if old.Owner != "" && old.Owner != vm.Owner {
		a.owners.remove(pairKey(old.Owner, old.ID))
	}
	for _, n := range old.NICs {
		a.hardware.remove(hardwareKey(n.MAC, old.ID))
	}
	for _, p := range old.AllAddresses() {
		a.addresses.remove(addressKey(p, old.ID))
		a.vmLengths.remove(p)
	}
}

func (s *state) indexVM(vm *VM) {
	s.vms.put([]byte(vm.ID), vm)
	if vm.Archived() {
		s.archived.put([]byte(vm.ID), vm)
	}
	if vm.Name != "" {
		s.names.put(pairKey(vm.Name, vm.ID), vm)
	}
	for _, place := range []string{vm.Node, vm.Destination} {
		if place != "" {
			s.places.put(pairKey(place, vm.ID), vm)
		}
	}
	if vm.Owner != "" {
		s.owners.put(pairKey(vm.Owner, vm.ID), vm)
	}
	for _, n := range vm.NICs {
		s.hardware.put(hardwareKey(n.MAC, vm.ID), vm)
	}
	for _, p := range vm.AllAddresses() {
		s.addresses.put(addressKey(p, vm.ID), located{p, vm})
		s.vmLengths.add(p)
	}
}

func (a *applier) setBlock(old, block *Block) {
	replaceHash(a, old, block)
	if old != nil {
		a.unindexBlock(old)
	}
	a.blocks.put(numberKey(blockNumber(block)), block)
	in, key, lengths := a.placeOf(block)
	in.put(key, block)
	if lengths != nil && block.Target.Prefix.IsValid() {
		lengths.add(block.Target.Prefix)
	}
	a.bans.add(block, 1)
	if block.State.Over() && block.IsBan() {
		a.endedBans.put(key, block)
	}
	if block.Override != nil {
		a.overridden.put(activeKey(block.Target, blockNumber(block)), block)
	}
	if due := block.Due(); !due.IsZero() {
		a.due.put(dueKey(due, blockNumber(block)), block)
	}
}

// unindexBlock removes a block from every table except blocks.
func (s *state) unindexBlock(b *Block) {
	in, key, lengths := s.placeOf(b)
	in.remove(key)
	if lengths != nil && b.Target.Prefix.IsValid() {
		lengths.remove(b.Target.Prefix)
	}
	s.bans.add(b, -1)
	if b.State.Over() && b.IsBan() {
		s.endedBans.remove(key)
	}
	if b.Override != nil {
		s.overridden.remove(activeKey(b.Target, blockNumber(b)))
	}
	if due := b.Due(); !due.IsZero() {
		s.due.remove(dueKey(due, blockNumber(b)))
	}
}

// placeOf returns the table for the state of a block, the block's key there, and the prefix lengths in use in that table, nil if they are
// not counted.
func (s *state) placeOf(b *Block) (in *table[*Block], key []byte, lengths *prefixLengths) {
	switch b.State {
	case BlockPending:
		return &s.pending, activeKey(b.Target, blockNumber(b)), &s.agreed
	case BlockActive:
		return &s.active, activeKey(b.Target, blockNumber(b)), &s.lengths
	default:
		return &s.over, overKey(b), nil
	}
}

func (a *applier) setAccount(old, account *Account)   { setNamed(a, &a.accounts, old, account) }
func (a *applier) setJoinToken(old, token *JoinToken) { setNamed(a, &a.joinTokens, old, token) }
func (a *applier) setUser(old, user *User)            { setNamed(a, &a.access.users, old, user) }

// setNamed replaces an object that is stored in only one table. Its key there is its auditName.
func setNamed[T any, P interface {
	*T
	object
}](a *applier, in *table[P], old, updated P) {
	replaceHash(a, old, updated)
	if updated == nil {
		in.remove([]byte(old.auditName()))
		return
	}
	in.put([]byte(updated.auditName()), updated)
}

func (a *applier) setGuard(old, guard *Guard) {
	replaceHash(a, old, guard)
	a.listed = nil
	if guard != nil {
		a.guards.put(guardKey(guard), guard)
	} else {
		a.guards.remove(guardKey(old))
	}
	a.guarded = &guardSet{}
}

func (a *applier) setFleet(fleet *Fleet) {
	replaceHash(a, a.fleet, fleet)
	a.fleet = fleet
}
