package timeline

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// auditedExemption is an exemption as the audit has it.
type auditedExemption struct {
	Subject auditedTarget `json:"subject"`
	From    struct {
		fsm.Cause // the names of its other fields differ from the audit's only in case

		On    auditedTarget    `json:"on"`
		Ports fsm.AuditedPorts `json:"ports"`
	} `json:"from"`
	EndsAt        time.Time `json:"ends_at"`
	CreatedAt     time.Time `json:"created_at"`
	Actor         string    `json:"actor"`
	Note          string    `json:"note"`
	Block         string    `json:"block"`
	WhileBlocked  bool      `json:"while_blocked"`
	NewBlocksOnly bool      `json:"new_blocks_only"`
	Revision      uint64    `json:"revision"`
}

type auditedTarget struct {
	VM        string       `json:"vm"`
	Prefix    netip.Prefix `json:"prefix"`
	Account   string       `json:"account"`
	List      string       `json:"list"`
	AllVMs    bool         `json:"all_vms"`
	ToVM      string       `json:"to_vm"`
	ToAccount string       `json:"to_account"`
}

// exemption leaves out the note, which has fewer readers.
func (a *auditedExemption) exemption(id string) *fsm.Exemption {
	e := &fsm.Exemption{
		ID: id, Subject: fsm.Target(a.Subject), From: a.From.Cause, EndsAt: a.EndsAt, CreatedAt: a.CreatedAt, Actor: a.Actor,
		WhileBlocked: a.WhileBlocked, NewBlocksOnly: a.NewBlocksOnly, Revision: a.Revision,
	}
	e.From.On, e.From.Ports = fsm.Target(a.From.On), a.From.Ports.Ranges()
	return e
}

// ofExemption describes that an exemption was granted, got other terms, or ended. Imported and moved ones were granted earlier.
func (w *walk) ofExemption(m *Moment, r head, line []byte) {
	var c struct{ Before, After *auditedExemption }
	event := map[string]string{"exemption.grant": "began", "exemption.change": "changed", "exemption.end": "ended"}[r.Action]
	if event == "" || json.Unmarshal(line, &c) != nil || c.Before == nil && c.After == nil {
		return
	}
	a := cmp.Or(c.After, c.Before)
	if old := c.Before; event == "changed" && old != nil && old.EndsAt.Equal(a.EndsAt) && old.Note == a.Note && old.From.Rate == a.From.Rate {
		return
	}
	e := api.ExemptionOf(w.view, a.exemption(r.Object))
	e.VMName = "" // the moment has the name of that time
	m.Type, m.Event, m.Exemption, m.VM, m.Target = "exemption", event, &e, a.Subject.VM, &e.Subject
	m.Block, m.Reason, m.Note = a.Block, a.From.Reason, a.Note
	if a.From.On.AllVMs && !a.Subject.AllVMs && a.Block != "" { // "block except" has a type of its own
		m.Type = "exception"
		if a.Subject.Account == "" {
			m.Target = nil
		}
		if a.Subject.Prefix.IsValid() {
			m.Address = a.Subject.Prefix.String()
		}
	}
}

// deletedBy reports whether a VM no longer existed at a time.
func (w *walk) deletedBy(id string, at time.Time) bool {
	if vm, known := w.view.VM(id); known {
		return vm.State == fsm.VMGone && !vm.GoneAt.After(at)
	}
	_, existed := w.past.Then(w.view, id, at)
	return !existed
}
