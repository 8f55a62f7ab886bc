package fsm

import (
	"fmt"
	"time"
)

// MigrationPhase is a step of a migration.
type MigrationPhase string

// The phases of a migration, in order. MigrationAborted can follow the first two.
const (
	MigrationArming MigrationPhase = "arming" // announced; the destination's kernel may lack blocks that apply to the guest
	MigrationArmed  MigrationPhase = "armed"  // the destination has read its kernel back, and all blocks that apply are there
	MigrationLive   MigrationPhase = "live"   // the guest runs at the destination
	// MigrationSettled means that the migration is over: the source has reported that it no longer has the guest. It also reports this if it
	// still runs the guest long after the destination has started it, because then the guest was copied, or the hypervisor failed to stop it
	// at the source. If the source never reports again, the migration stays live.
	MigrationSettled MigrationPhase = "settled"
	MigrationAborted MigrationPhase = "aborted" // failed or cancelled; the guest is where it was
)

// Open reports whether the guest may still arrive at the destination.
func (p MigrationPhase) Open() bool { return p == MigrationArming || p == MigrationArmed }

// Migration is the last migration of a VM. It is immutable.
type Migration struct {
	Phase MigrationPhase `pb:"1,required" audit:"phase"`
	From  string         `pb:"2,intern" audit:"from"` // id of a node; empty for a VM that was seen nowhere before
	To    string         `pb:"3,intern" audit:"to"`
	// Cold is set if the VM was stopped when the migration began. It is not expected to run at the destination.
	Cold      bool      `pb:"6" audit:"cold"`
	StartedAt time.Time `pb:"4" audit:"started_at"` // state time, UTC
	ChangedAt time.Time `pb:"5"`                    // since when it is in this phase
}

func sameMigration(a, b *Migration) bool {
	return a == b || a != nil && b != nil && *a == *b
}

// in returns a copy of the migration in another phase.
func (m *Migration) in(p MigrationPhase, now time.Time) *Migration {
	if m.Phase == p {
		return m
	}
	next := *m
	next.Phase, next.ChangedAt = p, now
	return &next
}

// migrate returns the state of a VM's migration after a node has observed the VM. old is the VM before the observation, and vm the VM after
// it. If no node announced the migration, it begins in phase live.
func migrate(old, vm *VM, op ObserveVM, now time.Time) *Migration {
	m := old.Migration
	open := m != nil && m.Phase.Open()
	switch {
	case vm.State == VMMigrating && open && m.To == vm.Destination:
		if op.Node == m.To && op.Migration == MigrationArmed {
			return m.in(MigrationArmed, now)
		}
		return m
	case vm.State == VMMigrating:
		phase := MigrationArming
		if op.Migration == MigrationArmed {
			phase = MigrationArmed
		}
		cold := old.State == VMStopped
		if old.State == VMMigrating && m != nil { // the destination has changed
			cold = m.Cold
		}
		return &Migration{Phase: phase, From: vm.Node, To: vm.Destination, StartedAt: now, ChangedAt: now, Cold: cold}
	case open && vm.Node == m.To && vm.State == VMRunning:
		return m.in(MigrationLive, now)
	case open && vm.Node == m.To && vm.State == VMStopped && m.Cold:
		return m.in(MigrationSettled, now) // the source has nothing to end, because the VM did not run there
	case open:
		return m.in(MigrationAborted, now)
	case vm.State == VMRunning && old.State == VMRunning && vm.Node != old.Node:
		return &Migration{Phase: MigrationLive, From: old.Node, To: vm.Node, StartedAt: now, ChangedAt: now}
	}
	return m
}

// landing reports whether a stopped VM has arrived at its destination: that is how a cold migration ends.
func landing(vm *VM, p Phase) bool {
	return p == PhaseStopped && vm.Migration != nil && vm.Migration.Cold && vm.Migration.Phase.Open()
}

// settleMigration ends a migration when the source reports that the VM has left. The VM belongs to another node by then, so the source can
// change nothing else about it.
func (a *applier) settleMigration(old *VM, op ObserveVM) Result {
	m := old.Migration
	if m == nil || m.Phase != MigrationLive || m.From != op.Node || op.Epoch != old.Epoch {
		return Result{Err: &Error{CodeStale, "migration", fmt.Sprintf("VM %s is in no migration from node %s at epoch %d that is live", old.ID,
			op.Node, op.Epoch)}}
	}
	vm := *old
	vm.Migration = m.in(MigrationSettled, a.Time())
	return Result{VM: a.changeVM(old, &vm, EventVMMigration)}
}

func migrationPhases() []MigrationPhase {
	return []MigrationPhase{MigrationArming, MigrationArmed, MigrationLive, MigrationSettled, MigrationAborted}
}
