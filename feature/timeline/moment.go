package timeline

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Moment is a wire.Moment with the facts by which it is selected and grouped.
type Moment struct {
	wire.Moment

	seq     uint64
	index   uint64         // of its log entry; with Count, of the earliest one
	first   time.Time      // with Count: when the earliest one happened
	account string         // of a service, or of an incident that is about all VMs of an account together
	had     *wire.Tenancy  // who had the VM then, nil if that is not known
	senders []*fsm.Senders // of a filter; after a change also its former ones
}

// head is what every record of the audit has.
type head struct {
	Seq    uint64    `json:"seq"`
	Index  uint64    `json:"index"`
	Time   time.Time `json:"time"`
	Actor  string    `json:"actor"`
	From   string    `json:"from"`
	Action string    `json:"action"`
	Object string    `json:"object"`

	LeftOut *struct{} `json:"left_out"` // set if the record has lost its content
}

func readHead(line []byte) (r head, err error) {
	// The rest of a line, the object before and after, can be long. It is only read for records that count.
	for _, long := range []string{`,"before":`, `,"after":`, `,"asked":`} {
		if begin, _, cut := strings.Cut(string(line), long); cut {
			return r, json.Unmarshal([]byte(begin+"}"), &r)
		}
	}
	return r, json.Unmarshal(line, &r)
}

// state is what the audit has of an object: a block, a VM, an incident that a node reports, a session, or an object of a feature.
type state struct {
	Target wire.Target `json:"target"`
	Kind   string      `json:"kind"`
	Reason string      `json:"reason"`
	Note   string      `json:"note"`
	State  string      `json:"state"`
	Name   string      `json:"name"`
	Node   string      `json:"node"`
	Owner  string      `json:"owner"`
	Code   string      `json:"code"`
	Text   string      `json:"text"`
	Actor  string      `json:"actor"`
	Data   string      `json:"data"`

	UnblockNote string `json:"unblock_note"`
}

type change struct {
	Before  *state `json:"before"`
	After   *state `json:"after"`
	Outcome string `json:"outcome"`
}

// moments returns the moments that a record of the audit describes. Their subjects depend only on the record, so the index can
// keep them.
func (w *walk) moments(r head, line []byte) []Moment {
	if node, ok := strings.CutPrefix(r.Object, kindTrouble.Name()+"/"); ok && r.Action == "object.put" {
		var c change
		if json.Unmarshal(line, &c) != nil || c.Outcome != "done" {
			return nil
		}
		return ofTrouble(r.moment(), node, &c)
	}
	if m, counts := w.moment(r, line); counts {
		return []Moment{m}
	}
	return nil
}

// moment returns the fields that every moment has.
func (r head) moment() Moment {
	return Moment{Moment: wire.Moment{ID: strconv.FormatUint(r.Seq, 10), At: r.Time, Actor: r.Actor}, seq: r.Seq, index: r.Index}
}

// moment returns the moment that a record of the audit describes. counts is false if it describes none.
func (w *walk) moment(r head, line []byte) (m Moment, counts bool) {
	group, _, _ := strings.Cut(r.Action, ".")
	kind, id, _ := strings.Cut(r.Object, "/")
	ofObject := readerOf(kind)
	if i := slices.IndexFunc(w.services, func(s *api.Services) bool { return s.Kind == kind }); i >= 0 && group == "object" {
		m = ofService(w.services[i], id, r, line)
		return m, m.Type != ""
	}
	isRemoval := r.Action == "object.delete" && (kind == fsm.ObjectException || kind == fsm.ObjectQuota)
	isObject := isRemoval || r.Action == "object.put" && ofObject != nil
	isLogin := r.Action == "session.login"
	if !isObject && !isLogin && !slices.Contains([]string{"block", "vm", "node", "incident", "exemption"}, group) {
		return m, false
	}
	if group == "block" {
		m = r.moment()
		m.ofBlock(r, line)
		return m, m.Type != ""
	}
	var c change
	if json.Unmarshal(line, &c) != nil || c.Outcome != "done" || c.After == nil && !isRemoval && group != "exemption" {
		return m, false
	}
	m = r.moment()
	switch {
	case isObject:
		ofObject(&m, id, &c)
	case group == "exemption":
		w.ofExemption(&m, r, line)
	case group == "vm":
		m.ofVM(r, &c)
	case group == "node":
		m.ofNode(r)
	case group == "incident":
		m.Type, m.Node, m.Kind, m.Text = "problem", cmp.Or(c.After.Node, r.Object), c.After.Code, c.After.Text
	default:
		m.Type, m.From = "login", r.From
	}
	if m.Type == "" {
		return m, false
	}
	if b, known := w.view.Block(m.Block); known && m.Type == "exception" {
		effect, _ := api.EffectOf(b)
		m.Effect = &effect
	}
	return m, true
}

// setTenancy adds who had the moment's VM then, and under which name.
func (w *walk) setTenancy(m *Moment) {
	if m.VM == "" {
		return
	}
	if then, known := w.past.Then(w.view, m.VM, m.At); known {
		m.had, m.Name = &then, cmp.Or(then.Name, m.Name)
	} else if vm, there := w.view.VM(m.VM); there {
		m.Name = vm.Name
	}
}

// auditedBlock is a block as the audit has it.
type auditedBlock struct {
	state
	fsm.AuditedTerms
	StartsAt time.Time `json:"starts_at"`
	Override struct {
		GraceUntil time.Time `json:"grace_until"`
	} `json:"override"`
}

func (m *Moment) ofBlock(r head, line []byte) {
	var c struct {
		Before, After *auditedBlock
		Outcome       string
	}
	if json.Unmarshal(line, &c) != nil || c.Outcome != "done" || c.After == nil {
		return
	}
	after := &c.After.state
	c.After.AuditedTerms.Kind = fsm.Kind(after.Kind) // the field of state has got the value
	m.setTerms(c.After.Terms())
	if c.Before != nil && r.Action == "block.change" { // the change also concerns the senders that it has removed
		if before := c.Before.Terms(); before.Senders() != nil {
			m.senders = append(m.senders, before.Senders())
		}
	}
	m.Block, m.Target, m.VM = r.Object, &after.Target, after.Target.Receiver().VM
	m.Kind, m.Reason, m.Note = after.Kind, after.Reason, after.Note
	m.setPolicy(after)
	if c.Before != nil && c.Before.UnblockNote != after.UnblockNote { // a block keeps the note through later changes
		m.UnblockNote = after.UnblockNote
	}
	m.Type = map[string]string{
		"block.add": "block_set", "block.start": "block_started", "block.change": "block_changed", "block.lift": "block_lifted",
		"block.end": "block_ended",
	}[r.Action]
	switch {
	case after.State != string(fsm.BlockPending):
	case m.Type == "block_lifted" && !c.After.Override.GraceUntil.IsZero():
		m.Type, m.Until = "block_paused", c.After.StartsAt
	case m.Type == "block_set", m.Type == "block_lifted": // the latter if a wrong clock had started the block early
		m.Type = "block_agreed"
	}
	// An exempt sender has the moments of its exemption. The block's change would be in the history of every VM, or every listed address.
	if m.Type == "block_changed" && (after.Target.AllVMs || after.Target.List != "") && changesExceptions(line) {
		m.Type = ""
	}
}

// changesExceptions reports whether a block has other exceptions after a record of the audit than before it.
func changesExceptions(line []byte) bool {
	var c struct {
		Before, After struct {
			Override struct{ Exceptions []json.RawMessage }
		}
	}
	same := func(a, b json.RawMessage) bool { return string(a) == string(b) }
	return json.Unmarshal(line, &c) == nil && !slices.EqualFunc(c.Before.Override.Exceptions, c.After.Override.Exceptions, same)
}

// setTerms adds what a block does.
func (m *Moment) setTerms(t fsm.Terms) {
	b := fsm.Block{Terms: t}
	effect, what := api.EffectOf(&b)
	m.Effect = &effect
	if b.IsFilter() {
		m.senders = []*fsm.Senders{b.Senders()}
	}
	if b.Shape() != fsm.ShapeDrop || !b.ActsOn(fsm.Both) {
		m.What = what
	}
}

// ofVM leaves out changes other than a move, a new owner, and the beginning or end of a VM.
func (m *Moment) ofVM(r head, c *change) {
	after := c.After
	m.VM, m.Name, m.Node = r.Object, after.Name, after.Node
	switch {
	case r.Action == "vm.archive":
	case c.Before == nil:
		m.Type = "vm_new"
	case after.State == string(fsm.VMLost) && c.Before.State != after.State:
		m.Type = "vm_lost"
	case after.State == string(fsm.VMGone) && c.Before.State != after.State:
		m.Type = "vm_gone"
	case c.Before.Node != "" && c.Before.Node != after.Node:
		m.Type, m.Before = "vm_moved", c.Before.Node
	case c.Before.Owner != after.Owner:
		m.Type, m.Node, m.Owner, m.Former = "owner", "", after.Owner, c.Before.Owner
	}
}
