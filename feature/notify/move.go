package notify

import (
	"time"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Events of a VM that a policy has moved. They go to the people who are told of its incident, and not to webhooks, whose programs have
// not asked for them. Their Target is the node to which the VM can return.
const (
	moveTopic     = "move"
	moveDone      = "move_done"
	moveStillAway = "move_still_away" // the incident is over, and the VM's traffic still passes a tunnel
)

// storedMove has those fields of a VM's last move that notifications need.
type storedMove struct {
	shared.Move
	From     string    `json:"from"`
	To       string    `json:"to"`
	State    string    `json:"state"`
	Incident string    `json:"incident"`
	Ended    time.Time `json:"ended"`
}

var kindMove = objects.Extend[storedMove](shared.Moves) //nolint:gochecknoglobals // kinds are declared as variables

// moveOf returns the event for a changed move, or for the end of the incident that has caused a move. Otherwise it returns nil.
func moveOf(view *fsm.View, o *fsm.Object) *Occurrence {
	switch o.Kind {
	case kindMove.Name():
		return lastPolicyMove(view, o.ID)
	case incident.Object:
		if i, ok := shared.Incidents.Decode(o); ok && i.Ended != nil {
			if e := lastPolicyMove(view, i.VM); e != nil && e.Incident == o.ID {
				return e
			}
		}
	}
	return nil
}

// lastPolicyMove returns the present event for a VM, or nil if the VM is not where a policy has moved it.
func lastPolicyMove(view *fsm.View, id string) *Occurrence {
	move, _ := kindMove.Get(view, id)
	attack, byPolicy := shared.Incidents.Get(view, move.Incident)
	if !byPolicy || move.State != "done" {
		return nil
	}
	vm, known := view.VM(id)
	if !known || vm.State == fsm.VMGone || vm.Node != move.To || move.Ended.Before(vm.IDReusedAt) {
		return nil
	}
	e := &Occurrence{Type: moveDone, At: move.Ended, Kind: attack.Kind, Incident: move.Incident, Target: move.From, staffOnly: true}
	e.setVM(vm)
	if home := homeNode(view, vm); home != "" {
		e.Target = home // it differs from move.From after a second move
		if attack.Ended != nil {
			e.Type, e.At = moveStillAway, *attack.Ended
		}
	}
	e.key = e.Type + " " + move.Incident
	return e
}

// homeNode returns the node at the other end of a VM's newest tunnel, or "" if it has none.
func homeNode(view *fsm.View, vm *fsm.VM) (home string) {
	var newest uint64
	for o, link := range shared.Links.All(view) {
		if link.VM == vm.ID && link.Away.Node == vm.Node && o.Revision > newest {
			home, newest = link.Home.Node, o.Revision
		}
	}
	return home
}

// returnCommand returns the command that moves a VM back. People paste it, so it has the VM's id: customers choose the names.
func (e *Occurrence) returnCommand() string {
	return "palisade vm move " + shellescape.Quote(e.VM) + " " + e.Target
}
