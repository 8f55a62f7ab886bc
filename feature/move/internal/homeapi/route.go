package homeapi

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

type homeInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"The VM: its id, or a name that only one has"`
	Body homeRequest
}

// homeRequest is the body of PUT /v1/vms/{id}/home.
type homeRequest struct {
	Node   string `json:"node,omitempty" maxLength:"255" doc:"Id of a node in the segment that the VM belongs to. Give this or here" example:"node-1"`
	Here   bool   `json:"here,omitempty" doc:"The VM belongs to the network of its own node: its tunnels end"`
	Bridge string `json:"bridge,omitempty" maxLength:"20" doc:"Bridge of that node, with the VLAN if the bridge filters VLANs. By default the one where the VM was" example:"vmbr0/100"`
	MAC    string `json:"mac,omitempty" maxLength:"17" doc:"The interface of the VM, if it has several"`
}

// Route returns the route that sets a VM's home.
func Route(n feature.Node) api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPut, Path: "/v1/vms/{id}/home", ID: "set-vm-home",
		Summary: "Connect a VM with the segment of another node by a tunnel, or end its tunnel",
		Scope:   fsm.ScopeOperator, Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeConflict, wire.CodeRevision},
	}, func(ctx context.Context, f api.Fleet, in *homeInput) (*feature.Output[VMLinks], error) {
		vm, err := f.ResolveVM("id", in.ID)
		if err != nil {
			return nil, err
		}
		if err := putHome(ctx, f, in, vm, n.Now().UTC()); err != nil {
			return nil, err
		}
		return &feature.Output[VMLinks]{Body: *cmp.Or(Detail(ctx, f, vm), &VMLinks{Links: []VMLink{}})}, nil
	})
}

// putHome changes the home of a VM's NICs. For a running VM it returns when the NICs are connected as asked, unless the VM's node
// is being evacuated.
func putHome(ctx context.Context, f api.Fleet, in *homeInput, vm *fsm.VM, now time.Time) error {
	view, body := f.View(), &in.Body
	switch {
	case body.Here == (body.Node != ""):
		return api.Refuse(wire.CodeInvalid, "give either node, to make a tunnel to its segment, or here, to end the VM's tunnels")
	case vm.State == fsm.VMMigrating:
		return api.Refuse(wire.CodeConflict, "VM %s is migrating; try again afterwards", vm.ID)
	case body.Node == vm.Node && vm.Node != "":
		return api.Refuse(wire.CodeConflict, "VM %s is on %s; to end its tunnels, say here instead of the node", vm.ID, vm.Node)
	}
	nics, err := chosenNICs(view, vm, body)
	if err != nil {
		return err
	}
	evacuated, err := isEvacuated(ctx, f, vm)
	if err != nil {
		return err
	}
	before, old := state.NoteOf(view, vm.ID)
	note, _ := state.NoteOf(view, vm.ID)
	var ops []fsm.Op
	switch {
	case !body.Here:
		err = wantHomes(ctx, f, vm, &note, nics, body, now)
	case evacuated && body.MAC == "": // the consent is for NICs without a home, so the others keep theirs
		note.Evacuate(vm.Node, now)
	default:
		if evacuated {
			note.Evacuate(vm.Node, now, nics...)
		}
		note.Settled = state.StayOf(vm) // also if no NIC has a known home, because the VM's old node could not be asked
		ops, err = state.ReplaceOffers(view, vm, nics, nil), endHomes(ctx, f, vm, &note, nics, body.Bridge)
	}
	if err != nil {
		return err
	}
	ops = append(ops, state.NoteKind.Put(vm.ID, note, old))
	res, err := f.Propose(ctx, in.WriteInput, fsm.Batch{Ops: ops, Atomic: true}, api.Fields{})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(res.Items, func(r fsm.Result) bool { return r.Err != nil }) {
		return api.Refuse(wire.CodeRevision, "the home of VM %s has just been changed; try again", vm.ID)
	}
	if vm.State != fsm.VMRunning || evacuated {
		return nil
	}
	why := awaitNICs(ctx, f, vm, nics, res.Index)
	switch {
	case why == "":
		return nil
	case body.Here:
		return api.Refuse(wire.CodeConflict, "the tunnel of VM %s has ended, but the VM is not in a bridge of %s yet: %s", vm.ID, vm.Node, why)
	}
	if err := undoHome(context.WithoutCancel(ctx), f, vm.ID, &before, state.Links(view)); err != nil {
		return api.Refuse(wire.CodeConflict, "%s; %s keeps trying", why, vm.Node)
	}
	return api.Refuse(wire.CodeConflict, "%s; nothing was changed", why)
}

// isEvacuated reports whether a VM runs on a drained node that does not answer. A change of its home then takes effect on its next node.
// It returns an error if the node of a running VM can't make the change for another reason.
func isEvacuated(ctx context.Context, f api.Fleet, vm *fsm.VM) (bool, error) {
	if vm.State != fsm.VMRunning {
		return false, nil
	}
	answer, err := api.AskOne(ctx, f, protocol.AskPorts, vm.ID, vm.Node)
	switch {
	case err != nil && state.Leaves(f.View(), vm.Node):
		return true, nil
	case err != nil:
		return false, api.Refuse(wire.CodeConflict, "%s %s; to evacuate that node, drain it first", vm.Node, err)
	case answer == nil:
		return false, api.Refuse(wire.CodeConflict, "%s %s", vm.Node, protocol.ErrUnknownQuestion)
	}
	return false, nil
}

// askNode is api.AskOne, with a problem for the caller if there is no answer.
func askNode[Q, A any](ctx context.Context, f api.Fleet, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	answer, err := api.AskOne(ctx, f, question, q, node)
	if err == nil && answer == nil {
		err = protocol.ErrUnknownQuestion
	}
	if err != nil {
		return nil, api.Refuse(wire.CodeConflict, "%s %s", node, err)
	}
	return answer, nil
}

// chosenNICs returns the NICs of a VM that a request is about.
func chosenNICs(view *fsm.View, vm *fsm.VM, body *homeRequest) ([]fsm.MAC, error) {
	nics := state.AllMACs(vm)
	if body.MAC != "" {
		mac, err := net.ParseMAC(body.MAC)
		if err != nil || len(mac) != len(fsm.MAC{}) || !slices.Contains(nics, fsm.MAC(mac)) {
			return nil, api.Refuse(wire.CodeInvalid, "mac: VM %s has no interface %s; it has %s", vm.ID, api.Echo(body.MAC), listMACs(nics))
		}
		return []fsm.MAC{fsm.MAC(mac)}, nil
	}
	var concerned []fsm.MAC
	for _, o := range state.OffersOf(view, vm) {
		if body.Here || o.Home == body.Node {
			concerned = append(concerned, o.MACs...)
		}
	}
	if body.Here {
		for _, l := range state.KnownHomes(view, vm.ID, vm.Node) {
			concerned = append(concerned, state.WithoutMACs(l.MACs, concerned)...)
		}
	}
	if len(concerned) == 0 && !body.Here {
		concerned = nics
		if len(nics) != 1 {
			return nil, api.Refuse(wire.CodeAmbiguous, "VM %s has %s; name one interface by its MAC address", vm.ID, listMACs(nics))
		}
	}
	if len(concerned) > 1 && body.Bridge != "" {
		return nil, api.Refuse(wire.CodeAmbiguous, "a bridge is for one interface; name one of %s", listMACs(concerned))
	}
	return concerned, nil
}

func listMACs(macs []fsm.MAC) string {
	return cmp.Or(strings.Join(macTexts(macs), " and "), "no known interface")
}

// endHomes records in note that the homes of NICs end. It returns an error if a NIC in a link's bridge has no place on the VM's node.
func endHomes(ctx context.Context, f api.Fleet, vm *fsm.VM, note *state.HomeNote, nics []fsm.MAC, place string) error {
	all := state.Links(f.View())
	for _, mac := range nics {
		note.End(vm, all, mac, place)
	}
	for _, l := range state.ActiveLinks(f.View()) {
		for _, mac := range nics {
			e := note.Ending(l.Number, mac)
			if l.VM != vm.ID || e == nil || vm.State != fsm.VMRunning {
				continue
			}
			if l.Gateway != nil {
				return api.Refuse(wire.CodeConflict, "%s routes VM %s; stop the VM first, so that %s routes it after its next start",
					l.Home.Node, vm.ID, vm.Node)
			}
			s, err := askNode(ctx, f, protocol.AskSurvey, protocol.SurveyQuestion{Place: e.Place}, vm.Node)
			if err != nil {
				return err
			}
			if !s.Exists {
				return api.Refuse(wire.CodeConflict, "%s has no bridge %s; name one, as in br0 or vmbr0/100", vm.Node, api.Echo(e.Place))
			}
		}
	}
	return nil
}

// wantHomes adds the homes that a request asks for to a note.
func wantHomes(ctx context.Context, f api.Fleet, vm *fsm.VM, note *state.HomeNote, nics []fsm.MAC, body *homeRequest,
	now time.Time) error {
	view := f.View()
	if _, known := view.Node(body.Node); !known || state.Leaves(view, body.Node) {
		return api.Refuse(wire.CodeConflict, "there is no node %s, or it is drained", api.Echo(body.Node))
	}
	q := protocol.HomeQuestion{VM: vm.ID, NICs: map[fsm.MAC]string{}, Exact: true}
	for _, mac := range nics {
		if state.Network(view, vm.ID, fsm.NIC{MAC: mac}) == fsm.NetworkRouted && body.Bridge == "" {
			q.Routed = append(q.Routed, mac)
			continue
		}
		q.NICs[mac] = body.Bridge
		for _, o := range state.OffersOf(view, vm) {
			if o.Home == body.Node && slices.Contains(o.MACs, mac) {
				q.NICs[mac] = cmp.Or(body.Bridge, o.Place)
			}
		}
	}
	answer, err := askNode(ctx, f, protocol.AskHome, q, body.Node)
	switch {
	case err != nil:
		return err
	case answer.Off:
		return api.Refuse(wire.CodeConflict, `%s has mode = "off" in [move]`, body.Node)
	case answer.Why != "" || len(answer.Segments) == 0:
		return api.Refuse(wire.CodeConflict, "%s; name a bridge of %s, as in br0 or vmbr0/100",
			cmp.Or(answer.Why, "there is no segment"), body.Node)
	}
	for i := range answer.Segments {
		s := &answer.Segments[i]
		if s.Why != "" {
			return api.Refuse(wire.CodeConflict, "%s", s.Why)
		}
		l := answer.LinkTo(view, vm.ID, body.Node, s)
		l.Wanted, l.Since = true, now
		for _, old := range state.ActiveLinks(view) {
			if old.VM == vm.ID && slices.Contains(old.MACs, s.MACs[0]) {
				l.Plugged, l.Settings = old.Plugged, old.Settings
			}
		}
		note.Keep(l)
	}
	return nil
}

// undoHome puts back the note about a VM, and removes the VM's links that are not among the earlier ones.
func undoHome(ctx context.Context, f api.Fleet, vm string, before *state.HomeNote, earlier []state.StoredLink) error {
	ops := []fsm.Op{state.NoteKind.Put(vm, *before, nil)}
	for _, l := range state.Links(f.View()) {
		if l.VM == vm && !slices.ContainsFunc(earlier, func(o state.StoredLink) bool { return o.Number == l.Number }) {
			ops = append(ops, state.LinkKind.Delete(l.ID(), 0))
		}
	}
	_, err := f.Commit(ctx, fsm.Batch{Ops: ops})
	return err
}

// awaitNICs waits until a VM's node has connected its NICs as the state says from a log index on. It returns why that has not happened,
// "" if it has.
func awaitNICs(ctx context.Context, f api.Fleet, vm *fsm.VM, nics []fsm.MAC, index uint64) string {
	ctx, cancel := context.WithTimeout(ctx, protocol.ArriveTime+wan.ArrivalTimeout+3*time.Second)
	defer cancel()
	for loop.Sleep(ctx, protocol.HearTime) {
		view := f.View()
		states, err := api.AskOne(ctx, f, protocol.AskPorts, vm.ID, vm.Node)
		if err != nil || states == nil || view.Index() < index {
			continue
		}
		note, _ := state.NoteOf(view, vm.ID)
		if states.Why != "" && len(note.Kept) > 0 {
			return states.Why
		}
		links := state.ActiveLinks(view)
		open := slices.ContainsFunc(nics, func(mac fsm.MAC) bool {
			var want uint32
			if own := state.FilterLinks(links, func(l *state.StoredLink) bool {
				return l.VM == vm.ID &&
					slices.Contains(l.MACs, mac)
			}); len(own) > 0 {
				want = own[0].Number
			}
			return states.Links[mac] != want || slices.ContainsFunc(note.Kept, func(l state.Link) bool { return slices.Contains(l.MACs, mac) })
		})
		if !open {
			return ""
		}
	}
	return vm.Node + " has not connected it in time; its log says why"
}
