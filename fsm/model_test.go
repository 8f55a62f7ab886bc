package fsm

import (
	"net/netip"
	"slices"
	"sort"
	"time"
)

// model is the state machine with plain maps and scans: slow, but too simple for the mistakes that the real one could have.
type model struct {
	limits     limits
	index      uint64
	time       time.Time
	blockTime  time.Time
	actor      string
	nodes      map[string]Node
	vms        map[string]VM
	guards     map[string]Protected // by protectedName
	accounts   map[string]Account
	objects    map[[2]string]Object // by kind and id
	settings   Settings
	access     modelAccess
	exemptions map[Target]Exemption
	granted    int
	blocks     []Block // by number; forgotten ones are gone
	created    int
	events     []*Event
	after      uint64
	results    map[[2]string]modelResult
	keys       [][2]string // oldest first
}

type modelResult struct {
	op     string // encoded
	result Result
}

func newModel(l limits) *model {
	return &model{
		limits: l, nodes: map[string]Node{}, vms: map[string]VM{}, guards: map[string]Protected{}, accounts: map[string]Account{},
		objects: map[[2]string]Object{}, settings: DefaultSettings(), access: newModelAccess(),
		results: map[[2]string]modelResult{}, exemptions: map[Target]Exemption{},
	}
}

func (m *model) apply(index uint64, c Command) Result {
	m.index, m.actor, m.granted = index, c.Actor, 0
	if c.Time.After(m.time) {
		m.time = c.Time.UTC()
	}
	m.blockTime = m.time
	if m.time.Sub(c.Time) > clockTolerance {
		m.blockTime = c.Time.UTC()
	}
	if c.Key == "" {
		return m.op(c.Op)
	}
	encoded, err := MarshalCommand(Command{Op: c.Op})
	if err != nil {
		panic(err)
	}
	id := [2]string{c.Actor, c.Key}
	if known, ok := m.results[id]; ok {
		if known.op != string(encoded) {
			return Result{Index: index, Err: &Error{Code: CodeKeyReused, Field: "key"}}
		}
		r := known.result
		r.Replayed = true
		return r
	}
	r := m.op(c.Op)
	m.results[id] = modelResult{string(encoded), r}
	m.keys = append(m.keys, id)
	for len(m.keys) > 1 && (len(m.keys) > m.limits.results || m.countItems() > m.limits.items) {
		delete(m.results, m.keys[0])
		m.keys = m.keys[1:]
	}
	return r
}

func (m *model) countItems() (n int) {
	for _, r := range m.results {
		for _, item := range r.result.Items {
			n += 1 + len(item.Items)
		}
	}
	return n
}

func (m *model) op(op Op) Result {
	r := Result{Index: m.index}
	no := func(code Code, field string) Result {
		r.Err = &Error{Code: code, Field: field}
		return r
	}
	switch op := op.(type) {
	case Batch:
		before := m.clone()
		for i, item := range op.Ops {
			r.Items = append(r.Items, m.op(item))
			if !op.Atomic || r.Items[i].Err == nil {
				continue
			}
			failed := r.Items[i]
			*m = before
			r.Items = make([]Result, len(op.Ops))
			for k := range r.Items {
				r.Items[k] = Result{Index: m.index, Err: &Error{Code: CodeAborted}}
			}
			r.Items[i] = failed
			break
		}
	case AddBlock, LiftBlock, LiftReason, PatchBlock, FireBlock:
		return m.blockOp(op)
	case PutAccount:
		return m.putAccount(op)
	case PutObject, DeleteObject:
		return m.objectOp(op)
	case CreateToken, TouchToken, DeleteToken, PutUser, PutCodes, DeleteUser, CreateSession, TouchSession, EndSessions, RefusedLogins:
		return m.accessOp(op)
	case PutSettings:
		if op.IfRevision != 0 && op.IfRevision != m.settings.Revision {
			return no(CodeRevision, "if_revision")
		}
		if !slices.Contains([]int{1, 3, 5, 7}, op.Settings.WantedVoters()) {
			return no(CodeInvalid, "voters")
		}
		if d := op.Settings.ReplaceVoterAfter; d != 0 && (d < 10*time.Second || d > 720*time.Hour) {
			return no(CodeInvalid, "replace_voter_after")
		}
		if d := op.Settings.ForgetVMsAfter; d != 0 && (d < time.Minute || d > 87_600*time.Hour) {
			return no(CodeInvalid, "forget_vms_after")
		}
		if op.Settings.MinListShare > 100 {
			return no(CodeInvalid, "min_list_share")
		}
		settings := op.Settings
		if settings.Revision = m.settings.Revision; settings != m.settings {
			settings.Revision = m.index
			m.settings = settings
			m.emit(Event{Type: EventSettings, Settings: &settings})
		}
		r.Settings = &settings
	case DeclareVM:
		for _, p := range op.Addresses {
			if slices.ContainsFunc(m.alwaysProtected(), p.Overlaps) && !isLinkLocal(p) {
				return no(CodeGuardConflict, "addresses")
			}
		}
		old, known := m.vms[op.ID]
		if op.IfRevision != 0 && op.IfRevision != old.Revision {
			return no(CodeRevision, "if_revision")
		}
		vm := old
		if !known {
			vm = VM{ID: op.ID, State: VMDeclared, Life: m.index}
		}
		if op.Name != "" {
			vm.Name = op.Name
		}
		vm.Owner, vm.Declared = op.Owner, sortedSet(op.Addresses, comparePrefix)
		vm.DoNotBlockUntil = op.DoNotBlockUntil.UTC()
		if op.DoNotBlockUntil.IsZero() {
			vm.DoNotBlockUntil = time.Time{}
		}
		if op.SourceGuard != "" {
			vm.SourceGuard = map[AntiSpoofing]AntiSpoofing{"on": "on", "off": "off", "report": "report"}[op.SourceGuard]
		}
		if _, protected := m.guards[protectedName(Protected{VM: op.ID})]; protected {
			for _, b := range m.blocks {
				for _, p := range vm.Declared {
					if !b.State.Over() && inside(b.Target.Prefix, p) && !slices.Contains(old.Declared, p) {
						return no(CodeGuardConflict, "addresses")
					}
				}
			}
		}
		if limit := m.settings.MaxAddresses; declared(vm) > limit {
			free := known && declared(old) > limit
			accountFree := false
			for _, o := range m.vms {
				_, protected := m.guards[protectedName(Protected{VM: o.ID})]
				accountFree = accountFree || o.Owner == vm.Owner && declared(o) > limit && !protected && o.State != VMGone
			}
			for _, b := range m.blocks {
				if !b.State.Over() && (b.Target.VM == vm.ID && !free || vm.Owner != "" && b.Target.Account == vm.Owner && !accountFree) {
					return no(CodeConflict, "addresses")
				}
			}
		}
		m.sell(old, &vm)
		r.VM = m.putVM(old, vm, known, EventVMDeclared)
		if r.VM.Revision == m.index && (!known || !equalVMs(&old, r.VM)) {
			m.postpone(vm.Owner, vm)
		}
	case ObserveVM:
		return m.observe(op)
	case ForgetVM:
		vm, known := m.vms[op.ID]
		_, protected := m.guards[protectedName(Protected{VM: op.ID})]
		switch {
		case !known:
			return no(CodeNotFound, "id")
		case op.IfRevision != 0 && op.IfRevision != vm.Revision:
			return no(CodeRevision, "if_revision")
		case vm.State == VMRunning || vm.State == VMMigrating:
			return no(CodeConflict, "id")
		case protected:
			return no(CodeGuardConflict, "id")
		}
		delete(m.vms, op.ID)
		m.emit(Event{Type: EventVMForgotten, VM: &vm})
		m.doNotBlock(Target{VM: vm.ID}, vm.DoNotBlockUntil, time.Time{})
		r.VM = &vm
	case PutNode:
		n := op.Node
		n.Revision = m.nodes[n.ID].Revision
		old, known := m.nodes[n.ID]
		if !known || !equalNodes(&old, &n) {
			n.Revision = m.index
			m.nodes[n.ID] = n
			m.emit(Event{Type: EventNodeChanged, Node: &n})
		}
		r.Node = &n
	case PutProtected:
		id := op.VM
		if id != "" {
			if _, known := m.guards[protectedName(Protected{VM: id})]; !known {
				ids := m.resolve(id)
				switch {
				case len(ids) == 0:
					return no(CodeNotFound, "vm")
				case len(ids) > 1:
					return no(CodeAmbiguous, "vm")
				}
				id = ids[0]
			}
		}
		protection := Protected{Prefix: op.Prefix, VM: id, Note: op.Note, Actor: m.actor, Revision: m.index}
		for _, b := range m.blocks {
			field := "prefix"
			covered := inside(b.Target.Prefix, op.Prefix)
			if id != "" {
				vm := m.vms[id]
				field, covered = "vm", b.Target.VM == id
				for _, p := range vm.AllAddresses() {
					covered = covered || inside(b.Target.Prefix, p)
				}
			}
			if covered && !b.State.Over() {
				return no(CodeConflict, field)
			}
		}
		g, known := m.guards[protectedName(protection)]
		if !known || g.Note != op.Note {
			g = protection
			m.guards[protectedName(protection)] = g
			m.emit(Event{Type: EventGuardAdded, Guard: &g})
		}
		r.Guard = &g
	case DeleteProtected:
		name, field := protectedName(Protected{Prefix: op.Prefix, VM: op.VM}), "prefix"
		g, known := m.guards[name]
		if op.VM != "" && !known {
			field = "vm"
			ids := m.resolve(op.VM)
			switch {
			case len(ids) == 0:
				return no(CodeNotFound, "vm")
			case len(ids) > 1:
				return no(CodeAmbiguous, "vm")
			}
			name = protectedName(Protected{VM: ids[0]})
			g, known = m.guards[name]
		}
		if !known {
			return no(CodeNotFound, field)
		}
		delete(m.guards, name)
		m.emit(Event{Type: EventGuardRemoved, Guard: &g})
		r.Guard = &g
	}
	return r
}

func protectedName(g Protected) string {
	if g.VM != "" {
		return "vm " + g.VM
	}
	return g.Prefix.String()
}

// observe is the reference model of ObserveVM. It takes names and interfaces as they are reported, without the cleaning that ObserveVM
// does.
func (m *model) observe(op ObserveVM) Result {
	r := Result{Index: m.index}
	no := func(code Code, field string) Result {
		r.Err = &Error{Code: code, Field: field}
		return r
	}
	old, known := m.vms[op.ID]
	here, there := op.Node == old.Node, op.Node == old.Destination
	gone := op.Phase == PhaseGone || op.Phase == PhaseRemoved
	ends := gone || op.Phase == PhaseStopped
	alive := old.State == VMRunning || old.State == VMMigrating
	flying := old.State == VMMigrating
	claim := op.Epoch > old.Epoch
	switch {
	case op.Epoch == 0:
		return no(CodeInvalid, "epoch")
	case op.Migration == MigrationArmed && op.Phase != PhaseIncoming, op.Migration == MigrationSettled && !ends,
		op.Migration != "" && op.Migration != MigrationArmed && op.Migration != MigrationSettled:
		return no(CodeInvalid, "migration")
	case !known && gone:
		return no(CodeNotFound, "id")
	case op.Migration == MigrationSettled:
		if old.Migration == nil || old.Migration.Phase != MigrationLive || old.Migration.From != op.Node || claim || op.Epoch != old.Epoch {
			return no(CodeStale, "migration")
		}
		vm := old
		vm.Migration = &Migration{Phase: MigrationSettled, From: old.Migration.From, To: old.Migration.To, StartedAt: old.Migration.StartedAt,
			ChangedAt: m.time}
		r.VM = m.putVM(old, vm, known, EventVMMigration)
		return r
	case op.Epoch < old.Epoch, !claim && !here && !there, ends && alive && !here && !there:
		return no(CodeStale, "epoch")
	}
	vm := old
	if !known {
		vm = VM{ID: op.ID, State: VMDeclared, Life: m.index}
	}
	if op.Name != "" {
		vm.Name = op.Name
	}
	if vm.State == VMDeclared {
		vm.AppearedAt = m.time
	}
	vm.Kind, vm.Epoch = op.Kind, op.Epoch
	event := EventVMObserved
	switch {
	case op.Phase == PhaseRunning && flying && here && !claim:
		vm.NICs = op.NICs
	case op.Phase == PhaseRunning:
		vm.NICs, vm.Node, vm.Destination, vm.State = op.NICs, op.Node, "", VMRunning
		if old.Node != "" && !here {
			event = EventVMMoved
		}
	case op.Phase == PhaseIncoming:
		for _, n := range op.NICs {
			if !slices.ContainsFunc(old.NICs, func(k NIC) bool { return k.MAC == n.MAC }) {
				n.Tap = ""
				vm.NICs = append(slices.Clone(vm.NICs), n)
			}
		}
		sort.Slice(vm.NICs, func(i, j int) bool { return compareNIC(vm.NICs[i], vm.NICs[j]) < 0 })
		if !here {
			vm.Destination, vm.State = op.Node, VMMigrating
			if !there {
				event = EventVMMigrating
			}
		}
	case flying && there && op.Phase == PhaseStopped && old.Migration.Cold:
		vm.Node, vm.Destination, vm.State, event = op.Node, "", VMStopped, EventVMMoved
		vm.NICs = landed(vm.NICs, op.NICs)
	case flying && there && old.Node == "":
		vm.Destination, vm.State = "", VMDeclared
	case flying && there && old.Migration.Cold:
		vm.Destination, vm.State = "", VMStopped
	case flying && there:
		vm.Destination, vm.State = "", VMRunning
	case flying && here && !claim:
	case gone && !here:
	case op.Phase == PhaseRemoved:
		vm.NICs, vm.Destination, vm.State = nil, "", VMGone
	default:
		vm.NICs = landed(vm.NICs, op.NICs)
		vm.Node, vm.Destination, vm.State = op.Node, "", VMStopped
		if old.Node != "" && !here {
			event = EventVMMoved
		}
	}
	switch {
	case vm.State != VMGone:
		vm.GoneAt, vm.LastMACs = time.Time{}, nil
		if vm.Sale != nil {
			vm.Sale = new(*vm.Sale)
			vm.Sale.WhileGone = false
		}
	case old.State != VMGone:
		vm.GoneAt, vm.LastMACs = m.time, old.MACs()
	}
	// The model calls the real migrate, because TestPhasesOfMigrations checks that function.
	if vm.Migration = migrate(&old, &vm, op, m.time); event == EventVMObserved && !sameMigration(old.Migration, vm.Migration) {
		event = EventVMMigration
	}
	r.VM = m.putVM(old, vm, known, event)
	return r
}

// sell follows a change of the owner.
func (m *model) sell(old VM, vm *VM) {
	seller := old.Owner + old.LastOwner // at most one is set
	vm.LastOwner = ""
	if vm.Owner == "" {
		vm.LastOwner = seller
	}
	if vm.Owner == "" || seller == "" || seller == vm.Owner {
		return
	}
	vm.SoldAt = m.time
	if old.Sale == nil || !old.Sale.WhileGone {
		vm.Sale = &Sale{Seller: seller, Index: m.index, LastBlock: uint64(m.created), WhileGone: old.State == VMGone}
	}
	if old.SourceGuard != SourceOn && vm.SourceGuard == old.SourceGuard {
		vm.SourceGuard = SourceInherit
	}
	if old.DoNotBlockUntil.Equal(vm.DoNotBlockUntil) {
		vm.DoNotBlockUntil = time.Time{}
	}
}

// landed returns the interfaces of a VM that does not run.
func landed(known, reported []NIC) []NIC {
	if len(reported) > 0 {
		known = reported
	}
	known = slices.Clone(known)
	for i := range known {
		known[i].Tap = ""
	}
	return known
}

func (m *model) putVM(old, vm VM, known bool, event EventType) *VM {
	if !known || !equalVMs(&old, &vm) {
		vm.Revision = m.index
		m.vms[vm.ID] = vm
		m.emit(Event{Type: event, VM: &vm})
		m.doNotBlock(Target{VM: vm.ID}, old.DoNotBlockUntil, vm.DoNotBlockUntil)
	}
	return &vm
}

func (m *model) emit(e Event) {
	e.Index, e.Time, e.Actor = m.index, m.time, m.actor
	m.events = append(m.events, &e)
	if len(m.events) > m.limits.events {
		m.after = m.events[0].Index
		m.events = m.events[1:]
	}
}

func (m *model) resolve(ref string) []string {
	if _, ok := m.vms[ref]; ok {
		return []string{ref}
	}
	var ids []string
	for id, vm := range m.vms {
		if vm.Name == ref {
			ids = append(ids, id)
		}
	}
	return ids
}

func (m *model) alwaysProtected() []netip.Prefix {
	var all []netip.Prefix
	for _, g := range BuiltinProtected() {
		all = append(all, g.Prefix)
	}
	for _, n := range m.nodes {
		for _, a := range append(slices.Clone(n.Addresses), n.Gateways...) {
			all = append(all, netip.PrefixFrom(a, a.BitLen()))
		}
		all = append(all, n.Guards...)
	}
	for _, g := range m.guards {
		if g.VM == "" {
			all = append(all, g.Prefix)
		}
	}
	return all
}

func (m *model) protectedPrefixes() []netip.Prefix {
	all := m.alwaysProtected()
	for _, g := range m.guards {
		if vm, ok := m.vms[g.VM]; ok {
			all = append(all, vm.AllAddresses()...)
		}
	}
	slices.SortFunc(all, comparePrefix)
	return all
}

func (m *model) isProtected(p netip.Prefix) bool {
	return slices.ContainsFunc(m.protectedPrefixes(), p.Overlaps)
}

func inside(p, of netip.Prefix) bool {
	return p.IsValid() && of.Contains(p.Addr()) && p.Bits() >= of.Bits()
}
