// Package policystep lets a policy move an attacked VM to a node that has room.
package policystep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
)

const (
	// maxMoves is the number of moves under way at which policies start no further one. Policies also leave out nodes that already take
	// part in a move.
	maxMoves = 2
	// maxCandidates is the largest number of nodes that are asked whether they have room.
	maxCandidates = 16
	// capacityTimeout is how long these nodes get to answer. Each measures its uplink first.
	capacityTimeout = 5 * time.Second
	// restTime is how long policies leave a VM on its node after a move. Otherwise an attack that follows the VM would drive it through the
	// fleet.
	restTime = time.Hour
	// fullUplink is the load of an uplink, in percent, at or above which policies move no VM to the node.
	fullUplink = 50
)

// moveStep is the step of policies that moves a VM.
type moveStep struct{ node feature.Node }

// New returns the step for a node.
func New(n feature.Node) feature.Step {
	g := &moveStep{n}
	return feature.Step{
		Kind: "move",
		Help: "Moves the VM to the node in the parameter or, without one, to a node in another network that has room. " +
			"If the VM gets no second address there, the move is only proposed.",
		Check: func(to string) error {
			if _, known := g.node.View().Node(to); to != "" && !known {
				return errors.New("there is no such node")
			}
			return nil
		},
		Take: g.take,
	}
}

// take moves a VM that is attacked to a node that has room. The flood still goes to the VM's own address, and so to its home node. Clients
// can avoid that node only if the VM gets a second address. Without one, people have to decide whether the move helps.
func (g *moveStep) take(ctx context.Context, incident, id, to string) error {
	view := g.node.View()
	vm, known := view.VM(id)
	if !known {
		return fmt.Errorf("there is no VM %s", id)
	}
	if move, moved := migrate.Moves.Get(view, id); moved && move.Incident == incident &&
		move.State != migrate.Failed {
		return nil // an earlier leader has done this
	}
	if err := mayMove(view, vm, g.node.Now()); err != nil {
		return err
	}
	answer, err := g.ask(ctx, vm)
	if err != nil {
		return err
	}
	if answer.ManagedBy != "" {
		return fmt.Errorf("%s manages the VM's network, so no policy moves it. Migrate it with %[1]s", answer.ManagedBy)
	}
	nodes := []string{to}
	if to == "" {
		nodes = elsewhere(view, vm.Node)
	}
	to, second, err := g.choose(ctx, vm, nodes, answer.Memory)
	if err != nil {
		return err
	}
	if !second {
		return fmt.Errorf("the move is only proposed, because the VM would have no second address there, and the flood follows its own. "+
			"To move it, run palisade vm move %s %s", cmp.Or(vm.Name, id), to)
	}
	move, old, err := migrate.Plan(view, vm, to, g.node.Now().UTC())
	if err != nil {
		return err
	}
	move.By, move.Incident = "policy", incident
	_, err = g.node.Commit(ctx, "node:"+g.node.ID, migrate.Moves.Replace(id, move, old))
	return err
}

// ask asks the VM's node whether it can move the VM.
func (g *moveStep) ask(ctx context.Context, vm *fsm.VM) (*migrate.CanMigrate, error) {
	report, err := g.node.Ask(ctx, vm.Node, migrate.AskMigrate.Ask(vm.ID))
	if err != nil {
		return nil, err
	}
	answer := migrate.AskMigrate.Answer(&report)
	return answer, answer.Refusal(vm.Node)
}

// mayMove returns why a policy must not move a VM now, or nil.
func mayMove(view *fsm.View, vm *fsm.VM, now time.Time) error {
	moves := 0
	for _, move := range migrate.Moves.All(view) {
		switch {
		case move.UnderWay(now):
			moves++
		case move.VM == vm.ID && move.State == migrate.Done && now.Sub(move.Ended) < restTime:
			return fmt.Errorf("it was moved to %s at %s, and stays there for an hour", move.To, move.Ended.Format(time.TimeOnly))
		}
	}
	if other := busyNodes(view, now)[vm.Node]; other != "" {
		return fmt.Errorf("%s is busy with the move of VM %s", vm.Node, other)
	}
	if moves >= maxMoves {
		return fmt.Errorf("%d other VMs are being moved", moves)
	}
	return nil
}

// busyNodes returns the nodes from which and to which VMs are being moved, with the id of the VM.
func busyNodes(view *fsm.View, now time.Time) map[string]string {
	busy := map[string]string{}
	for _, move := range migrate.Moves.All(view) {
		if move.UnderWay(now) {
			busy[move.From], busy[move.To] = move.VM, move.VM
		}
	}
	return busy
}

// elsewhere returns the nodes to which a VM could move. Those whose addresses differ most from the VM's node come first, because they are
// likely to have another uplink.
func elsewhere(view *fsm.View, from string) (nodes []string) {
	node, known := view.Node(from)
	if !known {
		return nil
	}
	near := map[string]int{}
	for n := range view.Nodes() {
		if n.ID == from || n.State == fsm.NodeRetired || n.State == fsm.NodeDrained {
			continue
		}
		for _, a := range n.Addresses {
			for _, b := range node.Addresses {
				near[n.ID] = max(near[n.ID], state.CommonBits(a, b))
			}
		}
		nodes = append(nodes, n.ID)
	}
	slices.SortFunc(nodes, func(a, b string) int { return cmp.Or(near[a]-near[b], cmp.Compare(a, b)) })
	return nodes[:min(len(nodes), maxCandidates)]
}

// choose returns the first node that has room for the VM. It prefers nodes where the VM gets a second address.
func (g *moveStep) choose(ctx context.Context, vm *fsm.VM, nodes []string, memory uint64) (to string, second bool, err error) {
	if len(nodes) == 0 {
		return "", false, errors.New("there is no other node to which the VM could move")
	}
	view := g.node.View()
	routed := slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return state.Network(view, vm.ID, n) == fsm.NetworkRouted })
	canHaveSecond := !routed && migrate.AddressOf(view, vm.ID).IsValid()
	group, busy := fanout.Nodes{Call: g.node.Ask, Timeout: capacityTimeout}, busyNodes(view, g.node.Now())
	var whys []error
	for _, to := range nodes {
		switch _, _, why := migrate.Plan(view, vm, to, g.node.Now()); {
		case why != nil:
			whys = append(whys, why)
		case busy[to] != "":
			whys = append(whys, fmt.Errorf("%s is busy with the move of VM %s", to, busy[to]))
		default:
			group.IDs = append(group.IDs, to)
		}
	}
	answers, silent := fanout.Ask(ctx, group, protocol.AskCapacity, struct{}{})
	for _, s := range silent {
		whys = append(whys, fmt.Errorf("%s does not report how much room it has: %s", s.Node, s.Why))
	}
	seconds := map[string]bool{} // by node with room: whether the VM gets a second address there
	for _, a := range answers {
		switch r := a.Answer; {
		case r.Memory < memory:
			whys = append(whys, fmt.Errorf("%s has %d MiB of free memory, and the VM needs %d", a.Node, r.Memory>>20, memory>>20))
		case r.Uplink >= fullUplink:
			whys = append(whys, fmt.Errorf("the uplink of %s is %d %% full", a.Node, r.Uplink))
		default:
			seconds[a.Node] = r.Second > 0 && canHaveSecond
		}
	}
	for _, preferred := range []bool{true, false} {
		for _, to := range nodes {
			if second, hasRoom := seconds[to]; hasRoom && second == preferred {
				return to, second, nil
			}
		}
	}
	return "", false, fmt.Errorf("no node has room: %w", errors.Join(whys...))
}
