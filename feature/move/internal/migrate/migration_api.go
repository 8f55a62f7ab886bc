package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

type moveInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"The VM: its id, or a name that only one has"`
	Body MoveRequest
}

// MoveRequest is the body of POST /v1/vms/{id}/move.
type MoveRequest struct {
	To string `json:"to" minLength:"1" maxLength:"255" doc:"Id of the node" example:"node-7"`
}

type moveOutput = feature.Output[Move]

// Routes returns the routes that ask for a move and show it.
func Routes(n feature.Node) []api.Route {
	codes := []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade}
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/vms/{id}/move", ID: "move-vm",
			Summary: "Ask a VM's hypervisor to migrate it to another node",
			Status:  http.StatusAccepted, Scope: fsm.ScopeOperator, Codes: codes,
		}, func(ctx context.Context, f api.Fleet, in *moveInput) (*moveOutput, error) {
			return postMove(ctx, f, in, n.Now().UTC())
		}),
		api.Get("/v1/vms/{id}/move", "show-move", "Show the last move of a VM by Palisade", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, in *struct {
				ID string `path:"id" maxLength:"255"`
			}) (*moveOutput, error) {
				vm, err := f.ResolveVM("id", in.ID)
				if err != nil {
					return nil, err
				}
				move, known := Moves.Get(f.View(), vm.ID)
				if !known {
					return nil, api.Refuse(wire.CodeNotFound, "nobody has asked Palisade to move VM %s in the last 30 days", vm.ID)
				}
				return &moveOutput{Body: move}, nil
			}, wire.CodeNotFound, wire.CodeAmbiguous),
	}
}

func postMove(ctx context.Context, f api.Fleet, in *moveInput, now time.Time) (*moveOutput, error) {
	vm, err := f.ResolveVM("id", in.ID)
	if err != nil {
		return nil, err
	}
	move, old, why := Plan(f.View(), vm, in.Body.To, now)
	if why != nil {
		return nil, api.Refuse(wire.CodeConflict, "%s", why)
	}
	answer, err := api.AskOne(ctx, f, AskMigrate, vm.ID, vm.Node)
	if err != nil {
		return nil, api.Refuse(wire.CodeConflict, "%s, where the VM runs, %s", vm.Node, err)
	}
	if why := answer.Refusal(vm.Node); why != nil {
		return nil, api.Refuse(wire.CodeConflict, "%s", why)
	}
	move.By = f.Caller(ctx)
	if _, err := f.Propose(ctx, in.WriteInput, Moves.Replace(vm.ID, move, old), api.Fields{}); err != nil {
		return nil, err
	}
	return &moveOutput{Body: move}, nil
}

// Plan returns a new move of a VM to a node, with the object that has the VM's last move. The error says why the move is
// not possible.
func Plan(view *fsm.View, vm *fsm.VM, to string, now time.Time) (move Move, old *fsm.Object, why error) {
	node, known := view.Node(to)
	switch {
	case vm.State != fsm.VMRunning:
		return move, nil, fmt.Errorf("VM %s is %s; only running VMs can move", vm.ID, vm.State)
	case !known || node.State == fsm.NodeRetired:
		return move, nil, fmt.Errorf("there is no node %q", to)
	case node.State == fsm.NodeDrained:
		return move, nil, fmt.Errorf("%s is drained", to)
	case vm.Node == to:
		return move, nil, fmt.Errorf("VM %s runs on %s already", vm.ID, to)
	}
	move = Move{VM: vm.ID, From: vm.Node, To: to, State: Asked, Began: now, Phases: []MovePhase{}}
	if o, moved := Moves.Object(view, vm.ID); moved {
		last, _ := Moves.Decode(o)
		if last.UnderWay(now) {
			return move, nil, fmt.Errorf("VM %s is on its way to %s", vm.ID, last.To)
		}
		old, move.Second = o, last.Second
	}
	return move, old, nil
}

// Command is `palisade vm move`.
type Command struct {
	VM     string `arg:"" name:"vm" sets:"id" names:"vm" help:"Its id, or a unique name."`
	Node   string `arg:"" name:"node" sets:"to" help:"Id of the new node."`
	NoWait bool   `help:"Do not wait for the end of the migration."`
}

// Run implements kong's command.
func (c *Command) Run(ctx context.Context, t console.Terminal) error {
	path := "/v1/vms/" + url.PathEscape(c.VM) + "/move"
	var move Move
	if err := t.Send(ctx, http.MethodPost, path, MoveRequest{To: c.Node}, &move); err != nil {
		return err
	}
	began, shown := move.Began, 0
	for move.Open() && !c.NoWait && loop.Sleep(ctx, 200*time.Millisecond) {
		if err := t.Get(ctx, path, nil, &move); err != nil {
			return err
		}
		if !move.Began.Equal(began) {
			return errors.New("the VM has been moved again meanwhile, by somebody else")
		}
		for ; shown < len(move.Phases) && !t.JSON(); shown++ {
			p := move.Phases[shown]
			t.Note("%6.1f s  %s\n", float64(p.AfterMS)/1000, cmp.Or(phaseTexts()[p.Phase], string(p.Phase)))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if t.JSON() {
		if err := t.PrintJSON(move); err != nil {
			return err
		}
	}
	switch {
	case move.State == Failed:
		return fmt.Errorf("VM %s was not moved to %s: %s", c.VM, move.To, move.Why)
	case t.JSON():
		return nil
	case move.Open():
		return t.PrintText(fmt.Sprintf("%s is migrating to %s\n", c.VM, move.To))
	}
	text := fmt.Sprintf("%s runs on %s. It took %.1f s", c.VM, move.To, move.Ended.Sub(move.Began).Seconds())
	return t.PrintText(text + move.silenceText() + "\n")
}

// phaseTexts has the lines that "palisade vm move" prints.
func phaseTexts() map[fsm.MigrationPhase]string {
	return map[fsm.MigrationPhase]string{
		fsm.MigrationArming: "announced to the new node", fsm.MigrationArmed: "the new node is ready",
		fsm.MigrationLive: "the VM runs there", fsm.MigrationSettled: "it has left the old node", fsm.MigrationAborted: "aborted",
	}
}
