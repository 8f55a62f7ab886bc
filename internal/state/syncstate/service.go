package syncstate

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
)

// MaxServices is the number of services that the fleet stores for all billing systems together, including those that ended recently.
const MaxServices = 200_000

// The states of a service.
const (
	Active    = "active"
	Suspended = "suspended"
	Ended     = "ended"
)

// Match says how a service relates to the VM that it names.
type Match string

// The values of Match.
const (
	Bound      Match = "bound"      // it is the service's VM
	Shared     Match = "shared"     // another service is bound to the VM too
	Unmatched  Match = "none"       // no VM, several VMs, or only another account's VM has the name
	Gone       Match = "gone"       // the service's VM was deleted
	Reassigned Match = "reassigned" // the name now belongs to the VM of another service or account
	Uncertain  Match = "uncertain"  // the name now belongs to a newer VM, and nothing shows whose that is
)

// Claim says why a service counts for a VM that another client owns.
type Claim string

// The values of Claim.
const (
	Takeover    Claim = "takeover"     // it is a newer order for the VM
	FormerOwner Claim = "former_owner" // billing has given its VM to another client
)

// Service is the last known state of a billing system's service, and the VM to which it is bound.
type Service struct {
	ID     string `json:"id"`
	Client string `json:"client,omitempty"`
	Name   string `json:"name,omitempty"` // the id, name or address by which billing refers to the VM
	State  string `json:"state"`
	// QueriedAt is when billing read State, by its own clock. Run.QueriedAt applies instead if it is later.
	QueriedAt time.Time `json:"queried_at"`
	Missing   bool      `json:"missing,omitempty"` // the last complete report did not include the service

	Match Match  `json:"match"`
	VM    string `json:"vm,omitempty"`
	Life  uint64 `json:"life,omitempty"`
	// Appeared is the VM's Predecessor.Since. It identifies a VM with a reused id until that VM has a life of its own.
	Appeared     time.Time `json:"appeared,omitzero"`
	LostAt       time.Time `json:"lost_at,omitzero"` // since when reports have found no VM for the service
	PreviousVM   string    `json:"previous_vm,omitempty"`
	PreviousLife uint64    `json:"previous_life,omitempty"`

	Claim   Claim  `json:"claim,omitempty"`
	MovedTo string `json:"moved_to,omitempty"` // the reported client, while Client still owns the VM
	// NeverHad is a VM that was gone already when the service was bound to it. The service can't pass on that VM's blocks and settings.
	NeverHad string `json:"never_had,omitempty"`
	// Installed is the VM's AppearedAt when the service was last active.
	Installed time.Time `json:"installed,omitzero"`
	// QuotaFrom is when the service got a new VM with the id of its client's earlier one. The VM's quota starts over then.
	QuotaFrom time.Time `json:"quota_from,omitzero"`

	// Addresses are the reported ones, separated by spaces. AddressCheck says which of them count.
	Addresses string `json:"addresses,omitempty"`
	// TrustedName is true if Name is a VM's name that only the panel can choose; see Run.TrustsNames.
	TrustedName bool `json:"trusted_name,omitempty"`
}

// Unbind forgets the service's VM, so that the next report binds it to whichever VM it names.
func (s *Service) Unbind() {
	if s.VM != "" {
		s.PreviousVM, s.PreviousLife = s.VM, s.Life
	}
	s.Name, s.Match, s.VM, s.Life, s.Appeared = "", Unmatched, "", 0, time.Time{}
	s.Claim = ""
}

// WasBoundTo reports whether the VM that has the id s.VM now is the one to which the service was bound, and not a later one.
func (s *Service) WasBoundTo(vm *fsm.VM) bool {
	if vm.Predecessor != nil {
		return vm.Life == s.Life && vm.Predecessor.Since.Equal(s.Appeared)
	}
	return vm.Life == s.Life || !s.Appeared.IsZero() && vm.IDReusedAt.Equal(s.Appeared)
}

// HadPredecessorOf reports whether the service was bound to the VM that had an id before, while the question about that id is open.
func (s *Service) HadPredecessorOf(vm *fsm.VM) bool {
	stayed := s.VM == vm.ID && s.Life == vm.Life && !s.WasBoundTo(vm)
	return vm.Predecessor != nil && (stayed || s.PreviousVM == vm.ID && s.PreviousLife == vm.Life)
}

// AwaitsVM reports whether the service is a recent order whose VM the fleet has not seen yet.
func (s *Service) AwaitsVM(at time.Time) bool {
	return s.VM == "" && s.State == Active && at.Sub(s.LostAt) < retention.MaxInstallTime
}

// Identifies reports whether the service has a VM's id, its trusted name, or a public address that it holds. Customers can choose other
// names, write hints, and share private addresses.
func (s *Service) Identifies(view *fsm.View, vm *fsm.VM) bool {
	if s.TrustedName && s.Name != "" {
		return s.Name == vm.Name
	}
	address, err := netip.ParseAddr(s.Name)
	if err != nil {
		return s.Name == vm.ID
	}
	held := slices.ContainsFunc(vm.WithoutReported().HeldAddresses(), func(own netip.Prefix) bool { return own.Contains(address) })
	return held && !address.IsPrivate() && !view.Private(netip.PrefixFrom(address, address.BitLen()))
}

// ServicesOf iterates over the services of all billing systems that have, had or name a VM's id, in any of its lives.
func ServicesOf(view *fsm.View, vm string) iter.Seq2[*fsm.Object, Service] {
	return kindService.Each(servicesByVM.Objects(view, vm))
}

// BoundTo iterates over the services of all billing systems that are bound to a VM, including ended ones. The VM may be an earlier life.
func BoundTo(view *fsm.View, vm *fsm.VM) iter.Seq2[*fsm.Object, Service] {
	id := cmp.Or(vm.OriginalID, vm.ID)
	return func(yield func(*fsm.Object, Service) bool) {
		for o, s := range ServicesOf(view, id) {
			ofNextLife := vm.OriginalID != "" && !s.Appeared.Before(vm.GoneAt)
			awaitsSuccessor := vm.State == fsm.VMGone && s.VM == "" && s.Name != "" && s.CameFrom(vm)
			bound := s.VM == id && s.WasBoundTo(vm) && !ofNextLife
			if (bound || awaitsSuccessor) && !yield(o, s) {
				return
			}
		}
	}
}

// Outlived reports whether a service has lapsed, and another client has installed a VM with its id since.
func (s *Service) Outlived(vm *fsm.VM) bool {
	handedOver := vm.Sale != nil && vm.Sale.Seller == s.Client && vm.Owner != s.Client
	return handedOver && s.VM == vm.ID && s.State != Active && !s.Installed.Equal(vm.AppearedAt)
}

// IsPaid reports whether an active service is bound to a VM.
func IsPaid(view *fsm.View, vm *fsm.VM) bool {
	for _, s := range BoundTo(view, vm) {
		if s.State == Active {
			return true
		}
	}
	return false
}

// CameFrom reports whether the service had a VM before its present one. The VM may be an earlier life.
func (s *Service) CameFrom(vm *fsm.VM) bool {
	return s.PreviousVM == cmp.Or(vm.OriginalID, vm.ID) && s.PreviousLife == vm.Life
}

// RunOf returns the last run of the billing system that has reported a stored service.
func RunOf(view *fsm.View, service *fsm.Object) Run {
	run, _ := kindRun.Get(view, service.ID[:max(0, strings.LastIndexByte(service.ID, ':'))])
	return run
}

// ChangesService reports whether an event is about a stored service.
func ChangesService(e *fsm.Event) bool { return kindService.ChangedBy(e) }

// ChangesRun reports whether an event is about the run of a sync, which has an admin's settings for it.
func ChangesRun(e *fsm.Event) bool { return kindRun.ChangedBy(e) }

// MayPassService reports whether an event is about a service that has had more than one VM.
func MayPassService(e *fsm.Event) bool {
	if !ChangesService(e) {
		return false
	}
	s, _ := kindService.Decode(e.Object)
	return s.PreviousVM != ""
}

// AskPlatformOwners asks a node for which of some VMs its hypervisor names an owner. The node would undo any other owner.
const AskPlatformOwners fsm.Question[[]string, []string] = "platform_owners"

// AskOverridingOwner asks a node by which owner it would replace one that a VM gets. The answer is "" if it would leave that one.
const AskOverridingOwner fsm.Question[OwnerOfVM, string] = "overriding_owner"

// OwnerOfVM names a VM, and an account that is to own it.
type OwnerOfVM struct {
	VM    string `json:"vm"`
	Owner string `json:"owner"`
}

// HasServices reports whether the fleet stores a service of any billing system.
func HasServices(view *fsm.View) bool {
	for range kindService.Objects(view) {
		return true
	}
	return false
}

// Services iterates over the stored services of this sync's billing system, sorted by id.
func (s *State) Services() iter.Seq2[*fsm.Object, Service] { return s.ServicesAfter("") }

// ServicesAfter is Services, but begins after the id of an object.
func (s *State) ServicesAfter(id string) iter.Seq2[*fsm.Object, Service] {
	prefix := s.ServiceKey("")
	return kindService.Each(func(yield func(*fsm.Object) bool) {
		for o := range s.view.ObjectsAfter(kindService.Name(), max(id, prefix)) {
			if !strings.HasPrefix(o.ID, prefix) || !yield(o) {
				return
			}
		}
	})
}

// UnboundServices iterates over the services of this sync's billing system that have no VM.
func (s *State) UnboundServices() iter.Seq2[*fsm.Object, Service] {
	return kindService.Each(unboundServices.Objects(s.view, s.id))
}

// ServicesWithIDs iterates over those stored services of this sync's billing system that have one of some ids.
func (s *State) ServicesWithIDs(ids []string) iter.Seq2[*fsm.Object, Service] {
	return kindService.Each(func(yield func(*fsm.Object) bool) {
		for _, id := range ids {
			if o, stored := kindService.Object(s.view, s.ServiceKey(id)); stored && !yield(o) {
				return
			}
		}
	})
}

// Service returns one stored service of this sync's billing system.
func (s *State) Service(id string) (Service, bool) { return kindService.Get(s.view, s.ServiceKey(id)) }

// HasClient reports whether this sync's billing system reports a live service of a client.
func (s *State) HasClient(account string) bool {
	for id := range liveServicesByClient.IDs(s.view, account) {
		if strings.HasPrefix(id, s.ServiceKey("")) {
			return true
		}
	}
	return false
}

// RoomForServices returns how many more services the fleet can store.
func (s *State) RoomForServices() int { return MaxServices - kindService.Count(s.view) }

// UsageOfServices returns what this sync's billing system has stored in services.
func (s *State) UsageOfServices() fsm.Usage { return s.view.Usage(kindService.Name(), s.Actor) }

// Serves reports whether a service of this sync's billing system is bound to a VM, and has not ended.
func (s *State) Serves(vm *fsm.VM) bool {
	for o, service := range BoundTo(s.view, vm) {
		if service.State != Ended && strings.HasPrefix(o.ID, s.ServiceKey("")) {
			return true
		}
	}
	return false
}

// PutService returns the op that stores a service. The op is refused if the stored service has changed meanwhile.
func (s *State) PutService(service Service) fsm.PutObject {
	old, _ := kindService.Object(s.view, s.ServiceKey(service.ID))
	return kindService.Put(s.ServiceKey(service.ID), service, old)
}

// DeleteService returns the op that deletes a service.
func (s *State) DeleteService(id string) fsm.DeleteObject {
	return kindService.Delete(s.ServiceKey(id), 0)
}

// ServiceKey returns the id of the object that stores a service.
func (s *State) ServiceKey(id string) string { return s.id + ":" + id }
