// Package tenancy describes the history of VMs: which name, owner and addresses each of them had, and when. feature/owners writes it into
// the replicated state, where it outlives the VMs; other packages read it.
package tenancy

import (
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Object is the kind of the objects with the history. Each has a list of changes as JSON, in no particular order.
const Object = "tenancy"

// Progress says up to which log index the history is written, and how far it reaches back. There is one object of this kind.
type Progress struct {
	Index uint64    `json:"index"`
	Since time.Time `json:"since"` // periods that ended earlier are not known
}

// Kind and id of the object with Progress.
const (
	ProgressObject = "tenancy-progress"
	ProgressID     = "fleet"
)

// Change has the name, owner and addresses of a VM from a time on. If Account is set, it has the addresses that the account Owner holds
// without a VM, and VM is only a key that no real VM can have.
type Change struct {
	VM    string    `json:"vm"`
	At    time.Time `json:"at"`
	Index uint64    `json:"index"` // of the log. A VM has at most one change for each index
	// Earlier says that the VM was like this before At, too, because the history begins there.
	Earlier   bool           `json:"earlier,omitempty"`
	Name      string         `json:"name,omitempty"`
	Owner     string         `json:"owner,omitempty"`
	Addresses []netip.Prefix `json:"addresses,omitempty"`
	Gone      bool           `json:"gone,omitempty"` // there is no such VM any more
	Account   bool           `json:"account,omitempty"`
	// Life is fsm.VM.Life. Unconfirmed says that Owner is only the owner of an earlier VM with this id.
	Life        uint64 `json:"life,omitempty"`
	Unconfirmed bool   `json:"unconfirmed,omitempty"`
	// Assigned has the source and use of those Addresses that a platform has assigned.
	Assigned []Assigned `json:"assigned,omitempty"`
}

// Assigned says that some addresses of a Change come from a platform.
type Assigned struct {
	Source    string         `json:"source"`
	Use       fsm.AddressUse `json:"use"`
	Addresses []netip.Prefix `json:"addresses"`
}

// maxAddresses is how many addresses and prefixes of a VM the history keeps, so that a change always fits into an object.
const maxAddresses = 200

// maxAssigned is for how many of them it also keeps the source, for the same reason.
const maxAssigned = 64

// Of returns a change that describes a VM as it is now. Addresses that only its customer may have invented are left out, and so are
// link-local ones, which no other network ever sees.
func Of(vm *fsm.VM) Change {
	c := Change{VM: vm.ID}
	if vm.State == fsm.VMGone {
		c.Gone = true
		return c
	}
	c.Name, c.Owner = vm.Name, vm.Owner
	c.Life, c.Unconfirmed = vm.Life, vm.ConfirmedOwner() != vm.Owner
	c.Addresses = slices.DeleteFunc(vm.HeldAddresses(), func(p netip.Prefix) bool { return p.Addr().IsLinkLocalUnicast() })
	c.Addresses = c.Addresses[:min(len(c.Addresses), maxAddresses)]
	for _, a := range vm.Assignments[:min(len(vm.Assignments), maxAssigned)] { // sorted by source and use
		if !a.Held() {
			continue
		}
		if n := len(c.Assigned); n == 0 || c.Assigned[n-1].Source != a.Source || c.Assigned[n-1].Use != a.Use {
			c.Assigned = append(c.Assigned, Assigned{Source: a.Source, Use: a.Use})
		}
		last := &c.Assigned[len(c.Assigned)-1]
		last.Addresses = append(last.Addresses, a.Prefix)
	}
	return c
}

// Same reports whether two changes leave a VM with the same name, owner and addresses. Their sources are not compared.
func (c *Change) Same(o *Change) bool {
	return c.Gone == o.Gone && c.Name == o.Name && c.Owner == o.Owner && slices.Equal(c.Addresses, o.Addresses) &&
		c.Life == o.Life && c.Unconfirmed == o.Unconfirmed
}

// Changes returns the changes in an object, or none if this build can't read it.
func Changes(o *fsm.Object) (all []Change) {
	if o.Kind != Object || json.Unmarshal([]byte(o.Data), &all) != nil {
		return nil
	}
	return all
}
