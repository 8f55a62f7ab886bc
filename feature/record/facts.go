package record

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// facts are rows made of the replicated state. Version is the log index of the change, which grows also when the fleet is restored from a
// backup. The statements in sql/ read the rows by their JSON keys.
type facts struct {
	vms       []vmRow
	owners    []ownerRow
	blocks    []blockRow
	incidents []incidentRow
	evidence  []evidenceRow
}

type vmRow struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Owner   string `json:"owner,omitempty"`
	Kind    string `json:"kind,omitempty"`
	Node    string `json:"node,omitempty"`
	State   string `json:"state"`
	Version uint64 `json:"version"`
}

// ownerRow is a period in which a VM had the same name, owner and addresses.
type ownerRow struct {
	VM         string `json:"vm"`
	Began      moment `json:"began"`
	Ended      moment `json:"ended,omitzero"`
	Name       string `json:"name"`
	Owner      string `json:"owner,omitempty"`
	Addresses  string `json:"addresses"`
	CountsFrom moment `json:"counts_from,omitzero"`
	Version    uint64 `json:"version"`
}

type blockRow struct {
	ID         string `json:"id"`
	TargetType string `json:"target_type"`
	Target     string `json:"target"`
	Kind       string `json:"kind"`
	Direction  string `json:"direction"`
	Reason     string `json:"reason"`
	Note       string `json:"note,omitempty"`
	State      string `json:"state"`
	SetBy      string `json:"set_by"`
	SetAt      stamp  `json:"set_at"`
	Began      stamp  `json:"began,omitzero"`
	EndsAt     stamp  `json:"ends_at,omitzero"`
	Ended      stamp  `json:"ended,omitzero"`
	EndedBy    string `json:"ended_by,omitempty"`
	Version    uint64 `json:"version"`
}

type incidentRow struct {
	ID      string  `json:"id"`
	VM      string  `json:"vm"`
	Name    string  `json:"name,omitempty"`
	Owner   string  `json:"owner,omitempty"`
	Node    string  `json:"node"`
	Kind    string  `json:"kind"`
	Began   stamp   `json:"began"`
	Ended   stamp   `json:"ended,omitzero"`
	Peak    float64 `json:"peak"`
	Ceiling float64 `json:"ceiling"`
	Version uint64  `json:"version"`
}

// evidenceRow is what the packets of an incident have shown.
type evidenceRow struct {
	Incident  string `json:"incident"`
	Direction string `json:"direction"`
	Seen      string `json:"seen,omitempty"` // JSON
	Version   uint64 `json:"version"`
}

// stamp is a time as the database reads it: in UTC.
type stamp struct{ time.Time }

// MarshalText implements encoding.TextMarshaler.
func (s stamp) MarshalText() ([]byte, error) {
	return s.UTC().AppendFormat(nil, "2006-01-02 15:04:05.000"), nil
}

// moment is a stamp that tells changes of the same millisecond apart.
type moment struct{ time.Time }

// MarshalText implements encoding.TextMarshaler.
func (m moment) MarshalText() ([]byte, error) {
	return m.UTC().AppendFormat(nil, "2006-01-02 15:04:05.000000"), nil
}

// finder makes rows of the replicated state.
type finder struct{ past tenancy.Reader }

// changes returns the rows of everything that events have changed.
func (s *finder) changes(view *fsm.View, events []*fsm.Event) (f facts) {
	var tenancies []*fsm.Object
	latest := map[string]*fsm.Event{} // one log entry can change a VM twice, and the database keeps the first row of each version
	for _, e := range events {
		if e.VM != nil {
			latest[e.VM.ID] = e
		}
	}
	for _, e := range events {
		switch {
		case e.VM != nil && latest[e.VM.ID] == e:
			f.addVM(e.VM, e.Type == fsm.EventVMForgotten, e.Index)
		case e.Block != nil:
			f.addBlock(e.Block)
		case e.Object != nil && e.Type == fsm.EventObjectChanged && e.Object.Kind == tenancy.Object:
			tenancies = append(tenancies, e.Object)
		case e.Object != nil && e.Type == fsm.EventObjectChanged:
			f.addIncident(view, e.Object, &s.past)
		}
	}
	f.addOwners(view, tenancies, &s.past)
	return f
}

// since returns the rows of everything in the state that changed after a log index.
func (s *finder) since(view *fsm.View, index uint64) (f facts) {
	for vm := range view.VMs("") {
		if vm.Revision > index {
			f.addVM(vm, false, vm.Revision)
		}
	}
	for b := range view.Blocks("") {
		if b.Revision > index {
			f.addBlock(b)
		}
	}
	for o := range shared.Incidents.Objects(view) {
		if o.Revision > index {
			f.addIncident(view, o, &s.past)
		}
	}
	var tenancies []*fsm.Object
	for o := range view.Objects(tenancy.Object) {
		if o.Revision > index {
			tenancies = append(tenancies, o)
		}
	}
	f.addOwners(view, tenancies, &s.past)
	return f
}

// addOwners adds all periods of the VMs that occur in these objects of the history.
func (f *facts) addOwners(view *fsm.View, objects []*fsm.Object, past *tenancy.Reader) {
	done := map[string]bool{}
	for _, o := range objects {
		for _, c := range tenancy.Changes(o) {
			if done[c.VM] {
				continue
			}
			done[c.VM] = true
			var before time.Time
			for _, p := range past.Read(view).Periods(c.VM) {
				if p.Account {
					break // the table has only VMs
				}
				row := ownerRow{
					VM: p.VM, Began: moment{p.At}, Ended: moment{p.Until}, Name: p.Name, Owner: p.Owner, CountsFrom: moment{before}, Version: view.Index(),
				}
				var addresses []string
				for _, a := range p.Addresses {
					addresses = append(addresses, fsm.Target{Prefix: a}.String())
				}
				row.Addresses = strings.Join(addresses, ",")
				f.owners, before = append(f.owners, row), p.Until
			}
		}
	}
}

func (f *facts) addVM(vm *fsm.VM, forgotten bool, index uint64) {
	row := vmRow{ID: vm.ID, Name: vm.Name, Owner: vm.ConfirmedOwner(), Kind: vm.Kind, Node: vm.Node, State: string(vm.State), Version: index}
	if forgotten {
		row.State = "forgotten"
	}
	f.vms = append(f.vms, row)
}

func (f *facts) addBlock(b *fsm.Block) {
	row := blockRow{
		ID: b.ID, Kind: string(b.Kind), Direction: string(b.Direction), Reason: b.Reason, Note: b.Note, State: string(b.State),
		SetBy: b.Actor, SetAt: stamp{b.CreatedAt}, EndsAt: stamp{b.EndsAt}, Ended: stamp{b.LiftedAt}, EndedBy: b.LiftedBy, Version: b.Revision,
	}
	if b.SparesReplies() {
		row.Direction = "new-only"
	}
	switch t := b.Target; {
	case t.VM != "":
		row.TargetType, row.Target = "vm", t.VM
	case t.Account != "":
		row.TargetType, row.Target = "account", t.Account
	case t.List != "":
		row.TargetType, row.Target = "list", t.List
	case t.ToVM != "":
		row.TargetType, row.Target = "to_vm", t.ToVM
	case t.ToAccount != "":
		row.TargetType, row.Target = "to_acct", t.ToAccount // the column has 8 characters
	case t.AllVMs:
		row.TargetType, row.Target = "all_vms", t.String()
	default:
		row.TargetType, row.Target = "prefix", t.String()
	}
	if b.StartsAt.IsZero() || !b.StartedAt.IsZero() { // else it is pending, or was cancelled before it began
		row.Began = stamp{b.Since()}
	}
	if b.Override != nil && !b.Override.FirstStart.IsZero() {
		row.Began = stamp{b.Override.FirstStart}
	}
	f.blocks = append(f.blocks, row)
}

func (f *facts) addIncident(view *fsm.View, o *fsm.Object, past *tenancy.Reader) {
	found, ok := shared.Incidents.Decode(o)
	if !ok {
		return
	}
	found.Complete(view, past)
	row := incidentRow{
		ID: o.ID, VM: found.VM, Name: found.Name, Owner: found.Owner, Node: found.Node, Kind: found.Kind, Began: stamp{found.Began},
		Peak: found.Peak, Ceiling: found.Ceiling, Version: o.Revision,
	}
	if found.Ended != nil {
		row.Ended = stamp{*found.Ended}
	}
	f.incidents = append(f.incidents, row)

	shown := evidenceRow{Incident: o.ID, Direction: "in", Version: o.Revision}
	if incident.KindOf(found.Kind).FromVM {
		shown.Direction = "out"
	}
	if seen, known := incident.Packets(o); known {
		text, _ := json.Marshal(seen) // can't fail: seen has just been decoded from JSON
		shown.Seen = string(text)
	}
	f.evidence = append(f.evidence, shown)
}
