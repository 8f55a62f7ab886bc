package timeline

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/causes"
)

// setCustomer makes the moment one about a VM or, without a VM, about an account.
func (m *Moment) setCustomer(vm, account string) {
	m.VM = vm
	if vm == "" && account != "" {
		m.Target = &wire.Target{Account: account}
	}
}

// event says whether an object was created, changed or deleted.
func (c *change) event() string {
	switch {
	case c.Before == nil:
		return "began"
	case c.After == nil:
		return "ended"
	}
	return "changed"
}

// ofException describes the beginning and the end of an exception from a block on all VMs.
func (m *Moment) ofException(_ string, c *change) {
	if e, ok := read[fsm.Exception](cmp.Or(c.After, c.Before)); ok {
		m.Type, m.Event, m.Block, m.Address, m.Note = "exception", c.event(), e.Block, e.Remote, e.Note
		m.setCustomer(e.VM, e.Account)
	}
}

// ofQuota describes changes of a traffic quota. The leader's bookkeeping in the same object is left out.
func (m *Moment) ofQuota(id string, c *change) {
	type terms struct {
		Bytes  uint64 `json:"bytes"`
		Counts string `json:"counts"`
		Day    int    `json:"day"`
		Zone   string `json:"zone"`
		Then   string `json:"then"`
		Rate   uint64 `json:"bits_per_second"`
	}
	type addition struct {
		At    string `json:"at"`
		Bytes uint64 `json:"bytes"`
	}
	type quota struct {
		terms
		Account   string      `json:"account"`
		Resets    []time.Time `json:"resets"`
		Additions []addition  `json:"additions"`
	}
	before, _ := read[quota](c.Before)
	after, _ := read[quota](c.After)
	switch {
	case before.terms != after.terms:
		m.Type, m.Event, m.Bytes = "quota", c.event(), cmp.Or(after.Bytes, before.Bytes)
	case len(after.Additions) > 0 && !slices.Equal(before.Additions, after.Additions):
		m.Type, m.Bytes = "quota_added", after.Additions[len(after.Additions)-1].Bytes
	case !slices.EqualFunc(before.Resets, after.Resets, time.Time.Equal):
		m.Type = "quota_reset"
	}
	if vm, ofVM := strings.CutPrefix(id, feature.OfVM); ofVM {
		m.VM = vm
	}
	m.setCustomer(m.VM, cmp.Or(after.Account, before.Account))
}

// ofFixed describes that a customer has pressed "I have fixed it".
func (m *Moment) ofFixed(_ string, c *change) {
	if f, ok := read[customers.Fixed](c.After); ok {
		m.Type, m.Incident, m.Block, m.Kind = "fixed", f.Incident, f.Block, f.Kind
		m.setCustomer(f.VM, f.Account)
	}
}

// setPolicy names the policy that has made a block, and its incident. It reads the block's note, because the audit outlives incidents.
func (m *Moment) setPolicy(block *state) {
	policy, byPolicy := strings.CutPrefix(block.Actor, "policy:")
	id, kindName := causes.ReadPolicyNote(block.Note)
	if !byPolicy || id == "" {
		return
	}
	m.Policy, m.Incident = policy, id
	for _, k := range incident.AllKinds() {
		if k.Name == kindName {
			m.IncidentKind = k.ID
		}
	}
}
