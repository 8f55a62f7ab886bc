// Package migrate carries out `palisade vm move`: it asks the hypervisor to migrate a VM, and records how that went.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// startTimeout is the age at which a move that has not begun is given up. Nobody expects the VM to migrate any more.
	startTimeout = 5 * time.Minute
	// moveTimeout is the longest time for a migration.
	moveTimeout = time.Hour
	// writePause is the time between two attempts to record a move.
	writePause = 500 * time.Millisecond
	// arrivalTime is how long the fleet may need to notice that a VM has arrived.
	arrivalTime = 15 * time.Second
)

// CanMigrate is the answer to AskMigrate.
type CanMigrate struct {
	Why    string `json:"why"`    // why the node can't; "" if it can
	Memory uint64 `json:"memory"` // of the VM, in bytes; 0 if unknown
	// ManagedBy is the platform that manages one of the VM's networks, "" if none does.
	ManagedBy string `json:"managed_by,omitempty"`
}

// Refusal returns why a node can't migrate a VM, given the node's answer, or nil.
func (c *CanMigrate) Refusal(node string) error {
	switch {
	case c == nil:
		return fmt.Errorf("%s does not say whether it can move VMs", node)
	case c.Why != "":
		return fmt.Errorf("%s can't move the VM: %s", node, c.Why)
	}
	return nil
}

// AskMigrate asks the node of a VM whether it may ask its hypervisor to migrate the VM. The question is the VM's id.
const AskMigrate fsm.Question[string, CanMigrate] = "migrate"

// Migrator carries out the moves of VMs that run on this node.
type Migrator struct {
	node    feature.Node
	allowed func() bool // by the config
	moves   sync.WaitGroup
}

// New returns the migrator of a node. allowed says whether its config lets it migrate VMs.
func New(n feature.Node, allowed func() bool) *Migrator {
	return &Migrator{node: n, allowed: allowed}
}

// Can answers AskMigrate.
func (g *Migrator) Can(ctx context.Context, vm string) *CanMigrate {
	if !g.allowed() {
		return &CanMigrate{Why: `its config does not have [move] migrate = true, or has mode = "off"`}
	}
	size, err := g.hypervisor().Memory(ctx, vm)
	if err != nil {
		return &CanMigrate{Why: err.Error()}
	}
	answer := &CanMigrate{Memory: size}
	for _, n := range maps.Collect(g.node.Guests())[vm] {
		answer.ManagedBy = cmp.Or(answer.ManagedBy, n.ManagedBy)
	}
	return answer
}

// Run carries out the moves in the replicated state, until ctx ends.
func (g *Migrator) Run(ctx context.Context) error {
	defer g.moves.Wait()
	select {
	case <-ctx.Done():
		return nil
	case <-g.node.CaughtUp:
	}
	begun := map[string]time.Time{} // Move.Began of the last move of each VM that was begun here
	round := func(ctx context.Context) (time.Duration, error) {
		for o, move := range Moves.All(g.node.View()) {
			if move.From == g.node.ID && move.Open() && !begun[move.VM].Equal(move.Began) {
				begun[move.VM] = move.Began
				g.moves.Go(func() {
					defer supervise.Recover(ctx)
					g.carryOut(ctx, &move, o)
				})
			}
		}
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &g.node, Reconcile: round, Kinds: []string{Moves.Name()}}.Run(ctx)
}

// carryOut migrates a VM and writes the outcome. If the agent stops meanwhile, its next start goes on with the move.
func (g *Migrator) carryOut(ctx context.Context, move *Move, stored *fsm.Object) {
	r := &recorder{node: &g.node, move: *move, stored: stored, began: time.Now().Add(move.Began.Sub(g.node.Now()))}
	if move.State == Migrating {
		r.end(ctx, g.outcome(ctx, move, "the agent was restarted meanwhile"), nil)
		return
	}
	to, known := g.node.View().Node(move.To)
	if !known {
		r.end(ctx, fmt.Errorf("there is no node %s any more", move.To), nil)
		return
	}
	if vm, known := g.node.View().VM(move.VM); known {
		r.before = vm.Migration
	}
	r.move.State = Migrating
	if err := r.persist(ctx); err != nil {
		g.node.Log.Warn("a VM is not moved, because the replicated state can't record the move", "vm", move.VM, "err", err)
		return
	}
	if g.node.Now().Sub(move.Began) > startTimeout { // the agent did not run, or the fleet had no leader
		r.end(ctx, fmt.Errorf("%s did not begin within %v", g.node.ID, startTimeout), nil)
		return
	}
	g.node.Log.Info("moving a VM", "vm", move.VM, "to", move.To, "by", move.By)
	ping := newPinger(ctx, AddressOf(g.node.View(), move.VM))
	followed := make(chan struct{})
	following, stop := context.WithCancel(ctx)
	go func() {
		defer supervise.Recover(ctx)
		defer close(followed)
		r.follow(following)
	}()
	limited, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	err := g.hypervisor().Migrate(limited, move.VM, to)
	if err == nil {
		select {
		case <-followed:
		case <-time.After(arrivalTime):
		}
	}
	stop()
	<-followed
	switch {
	case err != nil && limited.Err() != nil:
		err = fmt.Errorf("it was not finished after %v; \"palisade vm show\" says where the VM runs", moveTimeout)
	case err == nil:
		err = g.outcome(ctx, move, "its hypervisor reports success")
	case r.begun() && g.outcome(ctx, move, "") == nil:
		g.node.Log.Warn("a VM has migrated, but its hypervisor reports a problem", "vm", move.VM, "err", err)
		err = nil
	}
	r.end(ctx, err, ping.End(ctx))
}

// outcome waits until the registry shows how a migration has ended. What the hypervisor reports does not count. outcome returns nil if the
// VM has arrived, and otherwise an error whose text begins with circumstance.
func (g *Migrator) outcome(ctx context.Context, move *Move, circumstance string) error {
	for last := time.Now(); ; { // when the VM was last seen to migrate
		vm, known := g.node.View().VM(move.VM)
		switch {
		case known && vm.State == fsm.VMRunning && vm.Node == move.To:
			return nil
		case known && vm.State == fsm.VMMigrating && move.UnderWay(g.node.Now()):
			last = time.Now()
		case time.Since(last) > arrivalTime:
			return fmt.Errorf(`%s, but the VM has not arrived; "palisade vm show" says where it runs`, circumstance)
		}
		if !loop.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// TidyInterval is the time between two searches for old moves.
const TidyInterval = time.Hour

// Tidy deletes old moves, and marks a move as failed if its node has not reported the outcome. It runs on the leader.
func (g *Migrator) Tidy(ctx context.Context) error {
	return reconcile.Loop{
		Node: &g.node, Reconcile: g.tidy, Every: TidyInterval, While: reconcile.HasObjects(Moves.Name()),
		Delay: TidyInterval, // after an outage, nodes must first report how their moves have ended
	}.Run(ctx)
}

func (g *Migrator) tidy(ctx context.Context) (next time.Duration, failed error) {
	view, now := g.node.View(), g.node.Now()
	for o, move := range Moves.All(view) {
		var op fsm.Op
		switch {
		case move.obsolete(view, now):
			op = Moves.Delete(o.ID, o.Revision)
		case move.Open() && now.Sub(move.Began) > 2*moveTimeout:
			move.State, move.Ended, move.Why = Failed, now.UTC(), move.From+" has not reported how it ended"
			op = Moves.Put(o.ID, move, o)
		default:
			continue
		}
		if _, err := g.node.Commit(ctx, "node:"+g.node.ID, op); err != nil {
			failed = errors.Join(failed, fmt.Errorf("the old move of VM %s: %w", move.VM, err))
		}
	}
	return reconcile.Idle, failed
}

// recorder writes the progress of a move into the replicated state.
type recorder struct {
	node   *feature.Node
	move   Move
	stored *fsm.Object    // has the move
	began  time.Time      // by this node's clock
	before *fsm.Migration // the VM's last one, nil if there was none
}

func (r *recorder) write(ctx context.Context) error {
	// An earlier write may have succeeded although its answer was lost.
	if o, known := Moves.Object(r.node.View(), r.move.VM); known && o.Revision > r.stored.Revision {
		if stored, ok := Moves.Decode(o); ok && stored.Began.Equal(r.move.Began) {
			r.stored = o
		}
	}
	res, err := r.node.Commit(ctx, "node:"+r.node.ID, Moves.Put(r.move.VM, r.move, r.stored))
	if err == nil && res.Items[0].Object != nil {
		r.stored = res.Items[0].Object
	}
	return err
}

// persist writes the move, and tries again while the fleet has no leader. It returns an error if the write is refused, for example because
// there is a newer move of the VM, or if ctx has ended.
func (r *recorder) persist(ctx context.Context) error {
	for {
		err := r.write(ctx)
		if _, refused := errors.AsType[*fsm.Error](err); err == nil || refused || !loop.Sleep(ctx, writePause) {
			return err
		}
	}
}

// follow records the phases of the migration until it is settled or ctx ends.
func (r *recorder) follow(ctx context.Context) {
	wait := r.node.Waiter(func(e *fsm.Event) bool { return e.VM != nil })
	for {
		vm, known := r.node.View().VM(r.move.VM)
		if known && vm.Migration != nil && (r.before == nil || !vm.Migration.StartedAt.Equal(r.before.StartedAt)) {
			phase := vm.Migration.Phase
			if n := len(r.move.Phases); n == 0 || r.move.Phases[n-1].Phase != phase {
				r.move.Phases = append(slices.Clone(r.move.Phases), MovePhase{phase, time.Since(r.began).Milliseconds()})
				if err := r.write(ctx); err != nil && ctx.Err() == nil {
					r.node.Log.Warn("a phase of a migration could not be recorded", "vm", r.move.VM, "phase", phase, "err", err)
				}
			}
			if phase == fsm.MigrationSettled {
				return
			}
		}
		if wait(ctx, 0); ctx.Err() != nil {
			return
		}
	}
}

// begun reports whether the VM was on its way to the new node, and the migration was not aborted.
func (r *recorder) begun() bool {
	n := len(r.move.Phases)
	return n > 0 && r.move.Phases[n-1].Phase != fsm.MigrationAborted
}

// end writes the outcome of the move. measured is nil if the VM never answered pings.
func (r *recorder) end(ctx context.Context, failed error, measured *silence) {
	r.move.State, r.move.Ended = Done, r.move.Began.Add(time.Since(r.began))
	if measured != nil {
		r.move.SilenceMS, r.move.Silent = new(float64(measured.longest)/float64(time.Millisecond)), measured.goesOn
	}
	if failed != nil {
		r.move.State, r.move.Why = Failed, failed.Error()
	}
	if ctx.Err() != nil {
		return // the agent stops, and its next start writes the outcome
	}
	if err := r.persist(ctx); err != nil {
		r.node.Log.Warn("the end of a move could not be recorded", "vm", r.move.VM, "failed", failed, "err", err)
		return
	}
	r.node.Log.Info("a move has ended", "vm", r.move.VM, "to", r.move.To, "state", r.move.State, "why", r.move.Why)
}

func (g *Migrator) hypervisor() feature.Hypervisor {
	return feature.Find[feature.Migration](g.node.Extras).Hypervisor
}
