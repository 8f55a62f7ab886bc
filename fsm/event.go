package fsm

import (
	"time"
)

// Event is one change of one object. An op that changes nothing emits no event.
type Event struct {
	Index uint64     `pb:"2"`
	Time  time.Time  `pb:"3"`
	Type  EventType  `pb:"4,required"`
	Actor string     `pb:"5,intern"`
	Block *Block     `pb:"6"`
	VM    *VM        `pb:"7"`
	Node  *Node      `pb:"8"`
	Guard *Protected `pb:"9"`

	Account  *Account  `pb:"10"` // Revision 0 if it was removed
	Settings *Settings `pb:"11"`
	List     *List     `pb:"12"`
	// Events have Fleet and JoinToken without their secrets, even those that are encrypted or hashed in the state.
	Fleet     *Fleet     `pb:"13"`
	JoinToken *JoinToken `pb:"14"`
	Token     *Token     `pb:"16"` // without its hash, as in results
	User      *User      `pb:"17"`
	Session   *Session   `pb:"18"`
	Incident  *Incident  `pb:"22"`
	Object    *Object    `pb:"23"`
	Exemption *Exemption `pb:"90"`
}

func (e *Event) object() object {
	switch {
	case e.Block != nil:
		return e.Block
	case e.VM != nil:
		return e.VM
	case e.Node != nil:
		return e.Node
	case e.Guard != nil:
		return e.Guard
	case e.Account != nil:
		return e.Account
	case e.Settings != nil:
		return e.Settings
	case e.List != nil:
		return e.List
	case e.Fleet != nil:
		return e.Fleet
	case e.JoinToken != nil:
		return e.JoinToken
	case e.Token != nil:
		return e.Token
	case e.User != nil:
		return e.User
	case e.Session != nil:
		return e.Session
	case e.Incident != nil:
		return e.Incident
	case e.Object != nil:
		return e.Object
	case e.Exemption != nil:
		return e.Exemption
	}
	return nil
}

// removes reports whether the event removed its object from the state. The event then has the last version of the object. Events without an
// audit record, such as EventBlockForgotten, do not count.
func (e *Event) removes() bool {
	switch e.Type {
	case EventGuardRemoved, EventListRemoved, EventJoinTokenDeleted, EventVMForgotten, EventObjectRemoved,
		EventTokenDeleted, EventUserDeleted, EventSessionEnded, EventExemptionEnded:
		return true
	case EventAccountChanged:
		return e.Account.Revision == 0
	default:
		return false
	}
}

// EventType names what happened.
type EventType string

// The event types. The first word of a type names the field of Event that is set.
const (
	EventBlockAdded     EventType = "block.added"   // active, or pending
	EventBlockStarted   EventType = "block.started" // a pending block became active, or a lift was undone
	EventBlockChanged   EventType = "block.changed" // its times, note, confirmation, exceptions, senders or ports
	EventBlockLifted    EventType = "block.lifted"  // or cancelled; or paused, if it is pending
	EventBlockEnded     EventType = "block.ended"   // by itself
	EventVMDeclared     EventType = "vm.declared"   // created or changed through the API
	EventVMObserved     EventType = "vm.observed"   // first seen, or anything observed changed
	EventVMMigrating    EventType = "vm.migrating"  // is migrating to VM.Destination
	EventVMMoved        EventType = "vm.moved"      // now runs on another node than before
	EventVMMigration    EventType = "vm.migration"  // the phase of its migration changed, but not its node
	EventNodeChanged    EventType = "node.changed"
	EventGuardAdded     EventType = "guard.added" // or changed
	EventGuardRemoved   EventType = "guard.removed"
	EventBlockForgotten EventType = "block.forgotten" // removed from the state, because more than RetainedLifted blocks are over
	EventAccountChanged EventType = "account.changed"
	EventSettings       EventType = "settings.changed"
	EventListChanged    EventType = "list.changed" // created, or its content or its description changed
	EventListRemoved    EventType = "list.removed"

	EventFleetFormed      EventType = "fleet.formed"
	EventCAStarted        EventType = "fleet.ca_started"
	EventCAFinished       EventType = "fleet.ca_finished"
	EventGossipKeyChanged EventType = "fleet.gossip_key_changed"
	EventSealKeyReplaced  EventType = "fleet.seal_key_replaced"
	EventTimeReset        EventType = "fleet.time_reset"
	EventNodeAdmitted     EventType = "node.admitted"
	EventNodeRenewed      EventType = "node.renewed" // a certificate was issued, or confirmed

	EventNodeDrained    EventType = "node.drained"
	EventNodeUndrained  EventType = "node.undrained"
	EventNodeMarked     EventType = "node.marked"
	EventNodeRetired    EventType = "node.retired"
	EventVMLost         EventType = "vm.lost"         // its node was retired
	EventVMForgotten    EventType = "vm.forgotten"    // removed from the registry; the event has its last version
	EventVMArchived     EventType = "vm.archived"     // counts as deleted, see VM.Archived
	EventFleetRecovered EventType = "fleet.recovered" // a new epoch, from the state of one node
	EventFleetRestored  EventType = "fleet.restored"  // a new epoch, from a backup
	EventFleetSettled   EventType = "fleet.settled"   // nodes may remove elements from before the epoch, see SettleEpoch
	EventFleetUpgraded  EventType = "fleet.upgraded"  // an upgrade was made final, see FinishUpgrade

	EventJoinTokenCreated   EventType = "join_token.created"
	EventJoinTokenUsed      EventType = "join_token.used"
	EventJoinTokenDeleted   EventType = "join_token.deleted"
	EventJoinTokenForgotten EventType = "join_token.forgotten" // removed from the state, JoinTokenKept after its end
	EventTokenCreated       EventType = "token.created"
	EventTokenRotated       EventType = "token.rotated"
	EventRotationFinished   EventType = "token.rotation_finished"
	EventTokenDeleted       EventType = "token.deleted"
	EventUserChanged        EventType = "user.changed" // created, or its scope or password changed
	EventUserDeleted        EventType = "user.deleted"
	EventSessionStarted     EventType = "session.started"   // a login
	EventSessionEnded       EventType = "session.ended"     // by a logout, a change of its user, or a login beyond MaxUserSessions
	EventSessionForgotten   EventType = "session.forgotten" // expired

	EventIncident EventType = "incident.reported" // see Incident

	EventObjectChanged EventType = "object.changed" // see Object
	EventObjectRemoved EventType = "object.removed"

	EventExemptionGranted  EventType = "exemption.granted"
	EventExemptionChanged  EventType = "exemption.changed"
	EventExemptionMoved    EventType = "exemption.moved"    // to the VM that replaces its subject, or to the archive
	EventExemptionImported EventType = "exemption.imported" // granted earlier, and stored by an upgrade, a restore or an undo
	EventExemptionEnded    EventType = "exemption.ended"    // the event has its last version
)

// eventActions has the action in the audit for each type of event. Events by which the state only forgets an old object have no action, and
// so no record.
var eventActions = []struct { //nolint:gochecknoglobals // a table that never changes
	event  EventType
	action string
}{
	{EventBlockAdded, "block.add"},
	{EventBlockLifted, "block.lift"},
	{EventVMDeclared, "vm.declare"},
	{EventVMObserved, "vm.observe"},
	{EventVMMigrating, "vm.migrate"},
	{EventVMMoved, "vm.move"},
	{EventVMMigration, "vm.migration"},
	{EventNodeChanged, "node.register"},
	{EventGuardAdded, "guard.put"},
	{EventGuardRemoved, "guard.delete"},
	{EventBlockForgotten, ""},
	{EventBlockStarted, "block.start"},
	{EventBlockChanged, "block.change"},
	{EventBlockEnded, "block.end"},
	{EventAccountChanged, "account.put"},
	{EventSettings, "settings.put"},
	{EventListChanged, "list.put"},
	{EventListRemoved, "list.delete"},
	{EventFleetFormed, "fleet.form"},
	{EventCAStarted, "fleet.start_ca"},
	{EventCAFinished, "fleet.finish_ca"},
	{EventGossipKeyChanged, "fleet.rotate_gossip_key"},
	{EventNodeAdmitted, "node.admit"},
	{EventNodeRenewed, "node.renew"},
	{EventNodeDrained, "node.drain"},
	{EventNodeUndrained, "node.undrain"},
	{EventNodeMarked, "node.set"},
	{EventNodeRetired, "node.retire"},
	{EventVMLost, "vm.lose"},
	{EventVMForgotten, "vm.forget"},
	{EventFleetRecovered, "fleet.recover"},
	{EventFleetRestored, "fleet.restore"},
	{EventFleetSettled, "fleet.settle"},
	{EventFleetUpgraded, "fleet.finish_upgrade"},
	{EventJoinTokenCreated, "join_token.create"},
	{EventJoinTokenUsed, "join_token.use"},
	{EventJoinTokenDeleted, "join_token.delete"},
	{EventJoinTokenForgotten, ""},
	{EventTokenCreated, "token.create"},
	{EventTokenDeleted, "token.delete"},
	{EventUserChanged, "user.put"},
	{EventUserDeleted, "user.delete"},
	{EventSessionStarted, "session.login"},
	{EventSessionEnded, "session.end"},
	{EventSessionForgotten, ""},
	{EventIncident, "incident.report"},
	{EventObjectChanged, "object.put"},
	{EventObjectRemoved, "object.delete"},
	{EventSealKeyReplaced, "fleet.rotate_seal_key"},
	{EventVMArchived, "vm.archive"},
	{EventExemptionGranted, "exemption.grant"},
	{EventExemptionChanged, "exemption.change"},
	{EventExemptionMoved, "exemption.move"},
	{EventExemptionImported, "exemption.import"},
	{EventExemptionEnded, "exemption.end"},
	{EventTokenRotated, "token.rotate"},
	{EventRotationFinished, "token.finish_rotation"},
	{EventTimeReset, "fleet.reset_time"},
}

func eventTypes() (types []EventType) {
	for _, e := range eventActions {
		types = append(types, e.event)
	}
	return types
}

func auditAction(t EventType) string {
	for i := range eventActions {
		if eventActions[i].event == t {
			return eventActions[i].action
		}
	}
	return ""
}

// object is the subject of an event or an audit record.
type object interface {
	auditName() string // its name in the audit; "" for an object of which there is only one
}

func (b *Block) auditName() string        { return b.ID }
func (v *VM) auditName() string           { return v.ID }
func (n *Node) auditName() string         { return n.ID }
func (g *Protected) auditName() string    { return Target{Prefix: g.Prefix, VM: g.VM}.String() }
func (a *Account) auditName() string      { return a.ID }
func (s *Settings) auditName() string     { return "" }
func (l *List) auditName() string         { return l.Name }
func (u *uploadRecord) auditName() string { return u.ID }
func (f *Fleet) auditName() string        { return f.ID }
func (t *JoinToken) auditName() string    { return t.ID }
func (t *Token) auditName() string        { return t.Name }
func (u *User) auditName() string         { return u.Name }
func (s *Session) auditName() string      { return s.ID }
func (i *Incident) auditName() string     { return i.Node }
func (o *Object) auditName() string       { return o.Kind + "/" + o.ID }
