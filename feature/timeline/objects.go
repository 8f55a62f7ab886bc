package timeline

import (
	"cmp"
	"encoding/json"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// readerOf returns the method that describes changes of a kind of object of another feature, nil if they are not in the time line.
func readerOf(kind string) func(m *Moment, id string, c *change) {
	switch kind {
	case shared.Incidents.Name():
		return (*Moment).ofIncident
	case shared.Responses.Name():
		return (*Moment).ofAnswer
	case shared.Links.Name():
		return (*Moment).ofLink
	case shared.Exceptions.Name():
		return (*Moment).ofException
	case shared.Quotas.Name():
		return (*Moment).ofQuota
	case customers.KindFixed.Name():
		return (*Moment).ofFixed
	case shared.Notifications.Name():
		return (*Moment).ofMail
	case shared.Moves.Name():
		return (*Moment).ofMove
	case shared.AppHosts.Name():
		return (*Moment).ofHost
	case kindLeaderless.Name():
		return (*Moment).ofOutage
	}
	return nil
}

// read decodes an object as the audit has it. s may be nil.
func read[T any](kind *objects.Kind[T], s *state) (object T, ok bool) {
	return kind.Parse(cmp.Or(s, &state{}).Data)
}

// ofIncident describes the beginning and the end of an incident. Changes in between are left out; the incident's page has them.
func (m *Moment) ofIncident(id string, c *change) {
	after, ok := read(shared.Incidents, c.After)
	before, known := read(shared.Incidents, c.Before)
	if !ok {
		return
	}
	m.Incident, m.VM, m.Name, m.Kind, m.Node, m.Actor = id, after.VM, after.Name, after.Kind, after.Node, ""
	if after.VM == "" {
		m.Name, m.account = after.Whom(), after.Owner
	}
	if after.Network != "" {
		m.Target = &wire.Target{Prefix: after.Network}
	}
	switch {
	case !known:
		m.Type = "incident_began"
	case before.Ended == nil && after.Ended != nil:
		m.Type = "incident_ended"
	}
}

// ofAnswer describes what a policy does about an incident: each step, and that it is only proposed, stopped or refused.
func (m *Moment) ofAnswer(id string, c *change) {
	after, _ := read(shared.Responses, c.After)
	before, _ := read(shared.Responses, c.Before)
	switch after.State {
	case "acting":
		if after.Taken <= before.Taken {
			return
		}
		m.Step = after.Taken
	case "proposed", "stopped", "refused":
		if after.State == before.State {
			return
		}
	default:
		return
	}
	m.Type, m.Incident, m.VM, m.Kind, m.Policy, m.Actor = "policy", id, after.VM, after.State, after.Policy, after.By
	if after.VM == "" {
		m.Name, m.account = after.Account, after.Account
	}
	if after.Network != "" {
		m.Name, m.Target = after.Network, &wire.Target{Prefix: after.Network}
	}
}

// ofLink describes a takeover, and that a VM gets a second address. Both are written into a link that exists already.
func (m *Moment) ofLink(_ string, c *change) {
	after, _ := read(shared.Links, c.After)
	before, existed := read(shared.Links, c.Before)
	m.VM, m.Actor = after.VM, ""
	switch {
	case !existed:
	case after.Replaces != "" && before.Replaces == "":
		m.Type, m.Node, m.Before = "takeover", after.Home.Node, after.Replaces
	case after.Second.Address != "" && after.Second != before.Second:
		m.Type, m.Node, m.Address = "second_address", after.Away.Node, after.Second.Address
	}
}

// ofMove describes that the DNS name of a VM leads to another address.
func (m *Moment) ofMove(vm string, c *change) {
	after, _ := read(shared.Moves, c.After)
	if before, _ := read(shared.Moves, c.Before); after != before {
		m.Type, m.VM, m.Address, m.Actor = "dns", vm, after.Second, ""
	}
}

// ofService describes a change of an app or another service. The moment has no type if the change does not belong in the time line.
func ofService(kind *api.Services, name string, r head, line []byte) (m Moment) {
	var c change
	if json.Unmarshal(line, &c) != nil || c.Outcome != "done" {
		return m
	}
	event, account := kind.Change(cmp.Or(c.Before, &state{}).Data, cmp.Or(c.After, &state{}).Data)
	if event == "" {
		return m
	}
	m = r.moment()
	m.Type, m.Kind, m.Name, m.Event, m.account = "service", kind.Kind, name, string(event), account
	return m
}
