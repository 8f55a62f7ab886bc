package notify

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/text"
)

// Occurrence is an event that people or programs get messages about.
type Occurrence struct {
	Type string    `json:"type" enum:"incident,incident_over,incident_fixed,decision,block_set,block_started,block_lifted,block_ended,problem,problem_over,hourly,daily,test,exemption_granted,exemption_ending,exemption_ended,volume_full,move_done,move_still_away"`
	At   time.Time `json:"at"`
	Kind string    `json:"kind,omitempty" doc:"Kind of the incident, reason of the block, or code of the problem"`

	VM    string `json:"vm,omitempty" doc:"Id of the VM"`
	Name  string `json:"name,omitempty" doc:"Name of the VM, or of the app"`
	Owner string `json:"owner,omitempty" doc:"Account that owns the VM, or that is blocked"`
	// Former is set if the owner no longer has the VM: then rules for single accounts do not match.
	Former bool   `json:"former,omitempty" doc:"The account owned the VM when the event happened, and no longer does"`
	Node   string `json:"node,omitempty"`

	Incident string      `json:"incident,omitempty" doc:"Id of the incident"`
	Peak     float64     `json:"peak,omitempty" doc:"Highest value of the incident so far, or how full a volume is in percent"`
	Block    string      `json:"block,omitempty" doc:"Id of the block"`
	Index    uint64      `json:"index,omitempty" doc:"Log index at which the block changed, as in GET /v1/events"`
	Target   string      `json:"target,omitempty" doc:"Target of the block: VM, address, account or list. For an incident: the account, if it is about all VMs of the account together. For a move: the node to which the VM can return"`
	Blocked  bool        `json:"blocked,omitempty" doc:"After the end of a block: others still apply to the VM, or to a VM of the account. After the end of an incident: its block is still on"`
	CutOff   bool        `json:"cut_off,omitempty" doc:"With blocked: the other blocks apply to all traffic, not only to a part. This is not a receipt"`
	By       string      `json:"by,omitempty" doc:"Who set or lifted the block"`
	Starts   time.Time   `json:"starts,omitzero" doc:"Start of a block that was agreed for later, or the deadline of an incident, or the start of a time without a leader (problem no_quorum without a node)"`
	Ends     time.Time   `json:"ends,omitzero" doc:"End of the block, or of a time without a leader"`
	Text     string      `json:"text,omitempty" doc:"Note of the block, or description of the problem"`
	Policy   string      `json:"policy,omitempty" doc:"Policy that waits for a decision, or that has answered the incident"`
	Done     string      `json:"done,omitempty" doc:"What the policy's blocks do" example:"mail out closed"`
	Link     string      `json:"link,omitempty" doc:"Page of the incident. Customers do not get it"`
	State    *FleetState `json:"state,omitempty" doc:"State of the fleet, in hourly and daily notifications"`

	Exemption *wire.Exemption `json:"exemption,omitempty" doc:"With it, block is the first block that applies after its end, and starts says from when"`

	EndReason incident.EndReason `json:"end_reason,omitempty" doc:"Why the incident ended, as in GET /v1/incidents"`

	Check incident.Check `json:"check,omitempty" enum:"confirmed,not_seen,not_measurable" doc:"Of reported abuse: what the node's counts say"`
	// ToOwner is set if the recipient gets the event as a customer. The link to his page is made when the message is sent, because it must not
	// be in the replicated state.
	ToOwner      bool   `json:"to_owner,omitempty" doc:"The recipient gets it by a rule for single accounts"`
	CustomerLink string `json:"customer_link,omitempty" doc:"The account's page; only with to_owner"`

	// customer says that the event is only for rules that name its account. A block on a network has one such event for each further account
	// with VMs in it, but rules for all accounts must match only once.
	customer bool
	// staffOnly says that no rule for single accounts matches the event.
	staffOnly bool
	// secretReturn says that customers must not learn that the paused block returns.
	secretReturn bool
	// secretBlock says that customers are not told of the ended incident's blocks: these are confidential, or restrict only senders.
	secretBlock bool

	// facts is set only with ToOwner, while the message is being sent. It is a pointer so that programs can compare occurrences.
	facts *customerFacts

	block      *fsm.Block // set while the message is being sent
	protection bool       // set with block; see isAboutProtection

	routing *exemptionRouting // set with Exemption, until the message is written

	creator string // who set the block, if it has ended by itself

	key string // the same whenever this event is found again; ids of messages follow from it
}

// Types of events.
const (
	incidentBegun = "incident"
	incidentOver  = "incident_over"
	incidentFixed = "incident_fixed" // the customer says so, of an incident or a block
	decision      = "decision"       // a policy waits for somebody's decision
	blockSet      = "block_set"
	blockStarted  = "block_started" // at the agreed time
	blockLifted   = "block_lifted"
	blockEnded    = "block_ended" // at the agreed time, or because nobody confirmed it
	problem       = "problem"
	problemOver   = "problem_over"
	volumeFull    = "volume_full" // the volume of an app is nearly full
	hourly        = "hourly"
	daily         = "daily"
	test          = "test"

	exemptionGranted = "exemption_granted" // or given another end
	exemptionEnding  = "exemption_ending"  // the reminder
	exemptionEnded   = "exemption_ended"
)

// topic returns the event's topic. A message has events of one topic.
func (e *Occurrence) topic() string {
	switch e.Type {
	case hourly, daily:
		return "report"
	case test:
		return test
	}
	topic, _, _ := strings.Cut(e.Type, "_")
	return topic
}

// isResponse reports whether the event is about a policy's response to an incident. Its object may be written several times.
func (e *Occurrence) isResponse() bool { return e.Type == decision || e.topic() == moveTopic }

// Limits of texts in events, in characters. They keep messages within the limit of objects.
const (
	maxName = 100
	maxText = 300

	maxProblemText = 800 // has room for the advice at the end
)

// line makes text from elsewhere harmless: one line, without characters that hide or reorder others, and not too long.
func line(s string, limit int) string {
	s = text.OneLine(s, ' ')
	if r := []rune(s); len(r) > limit {
		s = string(r[:limit-1]) + "…"
	}
	return strings.TrimSpace(s)
}

// setVM fills in what is known of a VM.
func (e *Occurrence) setVM(vm *fsm.VM) {
	e.VM, e.Name, e.Owner, e.Node = vm.ID, line(vm.Name, maxName), line(vm.ConfirmedOwner(), maxName), vm.Node
}

// setOwner fills in the name and the owner that the VM had when the event happened, and whether the owner still has it.
func (e *Occurrence) setOwner(view *fsm.View, name, owner string) {
	e.Name, e.Owner = line(name, maxName), line(owner, maxName)
	now, known := view.VM(e.VM)
	e.Former = owner != "" && e.VM != "" && (!known || now.ConfirmedOwner() != owner)
}

// finder finds the events that people may be told of, in the change feed or in the state.
type finder struct{ past tenancy.Reader }

// ofBlock returns the event for a change of a block, or nil if nobody is told of such a change.
func (f *finder) ofBlock(view *fsm.View, b *fsm.Block, kind fsm.EventType) *Occurrence {
	e := &Occurrence{
		Kind: b.Reason, Block: b.ID, Index: b.Index, Target: line(b.Target.String(), maxName), By: b.Actor,
		Ends: b.EndsAt, Text: line(b.Note, maxText),
	}
	switch kind {
	case fsm.EventBlockAdded:
		e.Type, e.At = blockSet, b.CreatedAt
		if b.State == fsm.BlockPending {
			e.Starts = b.StartsAt
		}
	case fsm.EventBlockStarted:
		e.Type, e.At = blockStarted, b.StartedAt
	case fsm.EventBlockLifted:
		e.Type, e.At, e.By, e.Ends = blockLifted, b.LiftedAt, b.LiftedBy, time.Time{}
	case fsm.EventBlockEnded:
		e.Type, e.At, e.By, e.Ends, e.creator = blockEnded, b.LiftedAt, b.LiftedBy, time.Time{}, b.Actor
	default:
		return nil
	}
	e.key = e.Type + " " + b.ID
	if o := b.Override; o != nil { // such a block can be lifted and start several times
		e.key += " " + strconv.FormatUint(b.Index, 10)
		if o.At.After(e.At) {
			e.At, e.By = o.At, o.By
		}
	}
	if b.Paused() {
		e.Starts = b.StartsAt
	}
	switch t := b.Target; {
	case t.Account != "":
		e.Owner = line(t.Account, maxName)
	case t.VM != "":
		if vm, known := view.VM(t.VM); known {
			e.setVM(vm)
		}
	case t.Prefix.IsValid():
		for vm := range view.VMsWithin(t.Prefix) { // in a network, the event names only the first VM
			if !excepted(b, vm) {
				e.setVM(vm)
				break
			}
		}
	}
	if b.State.Over() || b.Paused() {
		if e.VM != "" {
			f.setBlocked(view, b, e)
		}
		if !e.Former {
			e.setLeft(view, e.VM, b.Target.Account)
		}
	}
	return e
}

// excepted reports whether all addresses that a VM has in a blocked network have an exception.
func excepted(b *fsm.Block, vm *fsm.VM) bool {
	return len(b.Exceptions()) > 0 && !slices.ContainsFunc(vm.AllAddresses(), func(p netip.Prefix) bool {
		return p.Overlaps(b.Target.Prefix) && !b.Excepts(fsm.Target{Prefix: p})
	})
}

// setLeft fills in what other blocks still do to a VM, or to an account if no VM is given.
func (e *Occurrence) setLeft(view *fsm.View, vm, account string) {
	target := fsm.Target{VM: vm}
	if vm == "" {
		target.Account = account
	}
	r, _, known := view.RestrictionOf(target, nil)
	e.Blocked, e.CutOff = known && r.Level != fsm.Unrestricted, r.Level == fsm.CutOff
}

// blockOccurrences returns the events for a change of a block: the main event and, if the target is a network, one for each further account
// with VMs in it.
func (f *finder) blockOccurrences(view *fsm.View, b *fsm.Block, kind fsm.EventType) []*Occurrence {
	if view.WatchOnly() { // blocks are not enforced, so there is nothing to announce
		return nil
	}
	first := f.ofBlock(view, b, kind)
	if first == nil {
		return nil
	}
	secrets := customers.ReadSecrets(view)
	keepSecrets := func(e *Occurrence) {
		hidden := secrets.Hides(b, e.Owner)
		e.secretReturn = hidden && b.Paused() && e.Type == blockLifted // a customer who was notified of the start hears of the end
		e.staffOnly = hidden && !e.secretReturn || secrets.Of(b, e.Owner) == customers.Confidential
	}
	keepSecrets(first)
	out := []*Occurrence{first}
	if t := b.Target.Prefix; !t.IsValid() || t.IsSingleIP() {
		return out
	}
	covered := map[string]bool{first.Owner: !first.Former, "": true} // a former owner may still have other VMs in the network
	for vm := range view.VMsWithin(b.Target.Prefix) {
		e := *first
		e.setVM(vm)
		if covered[e.Owner] || excepted(b, vm) {
			continue
		}
		covered[e.Owner] = true
		if b.State.Over() || b.Paused() {
			if period, known := f.past.Read(view).Then(vm.ID, b.CreatedAt); known && period.Owner != vm.Owner {
				continue // the present owner was not told of the block
			}
			e.setLeft(view, vm.ID, "")
		}
		e.Former, e.customer, e.key = false, true, first.key+" "+e.Owner
		keepSecrets(&e)
		out = append(out, &e)
	}
	return out
}

// setBlocked fills in the owner that the VM or address had when the block was set. If there is another owner now, that one was not told of
// the block, and is not told of its end either.
func (f *finder) setBlocked(view *fsm.View, b *fsm.Block, e *Occurrence) {
	history := f.past.Read(view)
	period, known := history.Then(e.VM, b.CreatedAt)
	if t := b.Target.Prefix; t.IsValid() && !slices.ContainsFunc(period.Addresses, t.Overlaps) {
		periods := history.Had(t)
		i := slices.IndexFunc(periods, func(p tenancy.Period) bool { return p.Includes(b.CreatedAt) })
		if known = i >= 0; known {
			period = periods[i]
		}
	}
	if known && period.Owner != "" && line(period.Owner, maxName) != e.Owner {
		e.VM = period.VM
		if period.Account {
			e.VM = ""
		}
		e.setOwner(view, period.Name, period.Owner)
	}
}

// incidentOccurrences returns the events for the incident that is stored in o: that it began and, once it is over, that it ended.
func (f *finder) incidentOccurrences(view *fsm.View, o *fsm.Object) []*Occurrence {
	found, ok := shared.Incidents.Decode(o)
	if !ok {
		return nil
	}
	begin := &Occurrence{Type: incidentBegun, At: found.Began, Kind: found.Kind, VM: found.VM, Incident: o.ID, Peak: found.Peak,
		key: incidentBegun + " " + o.ID}
	found.Complete(view, &f.past)
	begin.setOwner(view, found.Name, found.Owner)
	begin.Node, begin.staffOnly = found.Node, !found.ForCustomer()
	if found.Case != nil {
		begin.Check = found.Case.Check
	}
	if !found.Founded() { // it is announced again when it is confirmed
		begin.key += unfounded
	}
	if found.VM == "" {
		begin.Target = cmp.Or(found.Network, "account "+begin.Owner)
	}
	end := *begin
	begin.customer = confirmedOnlyByStaff(&found) // they were told of the case when it opened
	if found.Ended == nil {
		return []*Occurrence{begin}
	}
	end.setEnd(view, &found)
	end.Type, end.At, end.key = incidentOver, *found.Ended, incidentOver+" "+o.ID
	return []*Occurrence{begin, &end}
}

// unfounded is appended to the key of the event for a new case that nobody has confirmed yet.
const unfounded = " unfounded"

// announcement returns the hash by which the decider remembers that an incident was in a message.
func (e *Occurrence) announcement() uint32 { return hash(strings.TrimPrefix(e.key, incidentBegun+" ")) }

// fixedOf returns an event if the object says that a customer has fixed something, otherwise nil.
func fixedOf(view *fsm.View, o *fsm.Object) *Occurrence {
	if o.Kind != customers.KindFixed.Name() {
		return nil
	}
	fixed, _ := customers.KindFixed.Decode(o)
	e := &Occurrence{
		Type: incidentFixed, At: fixed.At, Kind: fixed.Kind, Incident: fixed.Incident, Block: fixed.Block, staffOnly: true,
		key: incidentFixed + " " + o.ID + " " + fixed.At.Format(time.RFC3339Nano),
	}
	if vm, known := view.VM(fixed.VM); known {
		e.setVM(vm)
	} else {
		e.Owner = line(fixed.Account, maxName)
		e.Target = "account " + e.Owner
	}
	if e.Incident != "" {
		e.setLink(view)
	}
	return e
}

// fullVolumeOf returns an event if the object says that the volume of an app is nearly full, otherwise nil.
func fullVolumeOf(o *fsm.Object) *Occurrence {
	if o.Kind != customers.KindFullVolume.Name() {
		return nil
	}
	full, _ := customers.KindFullVolume.Decode(o)
	return &Occurrence{
		Type: volumeFull, At: o.ChangedAt, Name: o.ID, Owner: line(full.Account, maxName), Peak: float64(full.Percent),
		key: volumeFull + " " + o.ID + " " + strconv.FormatUint(o.Revision, 10),
	}
}

// changes returns what people may be told of, from events of the change feed.
func (f *finder) changes(view *fsm.View, feed []*fsm.Event) (out []*Occurrence) {
	for _, c := range feed {
		switch {
		case c.Block != nil:
			out = append(out, f.blockOccurrences(view, c.Block, c.Type)...)
		case c.Type == fsm.EventObjectChanged:
			out = append(out, f.incidentOccurrences(view, c.Object)...)
			if e := cmp.Or(decisionOf(view, c.Object), fixedOf(view, c.Object), fullVolumeOf(c.Object), moveOf(view, c.Object)); e != nil {
				out = append(out, e)
			}
		}
	}
	return out
}

// changedSince returns the events after a log index to which the change feed no longer reaches back. It finds them by the revisions of
// objects. Of a block that changed more than once, only the last change is found.
func (f *finder) changedSince(view *fsm.View, index uint64) (out []*Occurrence) {
	for b := range view.Blocks("") {
		if b.Index <= index {
			continue
		}
		kind := fsm.EventBlockAdded
		switch {
		case b.State == fsm.BlockLifted, b.Paused():
			kind = fsm.EventBlockLifted
		case b.State == fsm.BlockEnded:
			kind = fsm.EventBlockEnded
		case !b.StartedAt.IsZero():
			kind = fsm.EventBlockStarted
		}
		out = append(out, f.blockOccurrences(view, b, kind)...)
	}
	for o := range shared.Incidents.Objects(view) {
		if o.Revision > index {
			out = append(out, f.incidentOccurrences(view, o)...)
		}
	}
	kinds := []string{shared.ResponseName, customers.KindFixed.Name(), customers.KindFullVolume.Name(), kindMove.Name(), incident.Object}
	for _, kind := range kinds {
		for o := range view.Objects(kind) {
			if e := cmp.Or(decisionOf(view, o), fixedOf(view, o), fullVolumeOf(o), moveOf(view, o)); e != nil && o.Revision > index {
				out = append(out, e)
			}
		}
	}
	return out
}
