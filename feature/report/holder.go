package report

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// clockError is how wrong the clock of a reporter may be. If an address changed hands that near to a report's time, a person decides.
const clockError = time.Minute

const whySold = "the VM has been sold or deleted since"

// claim says that an address has done something between two times.
type claim struct {
	address     netip.Addr
	first, last time.Time
	vague       bool   // the report has no time or no zone: first and last include every time that it could mean
	port        uint16 // of the victim; 0 if it is not known
	advertised  bool   // spam only links to the address
}

// registry says who had an address when.
type registry struct {
	view    *fsm.View
	history *tenancy.History
	now     time.Time
	index   *addressIndex // see addresses

	sourceOf   func(netip.Addr) string // see platformDoubt
	unreadFrom time.Time               // see awaitPlatform
}

// upToDate reports whether the history has the VMs and owners that an address has now. It follows the registry of VMs by a second or two.
func (r *registry) upToDate(address netip.Addr) bool {
	now, recorded := map[string]string{}, map[string]string{}
	for vm := range r.view.VMsWithin(single(address)) {
		if slices.ContainsFunc(tenancy.Of(vm).Addresses, single(address).Overlaps) {
			now[vm.ID] = vm.Owner
		}
	}
	for _, held := range shared.AccountsWith(r.view, address) {
		now[held.Change().VM] = held.Account
	}
	for _, p := range r.periods(address) {
		if p.Until.IsZero() {
			recorded[p.VM] = p.Owner
		}
	}
	return maps.Equal(now, recorded)
}

// everOurs reports whether an address is or was the hoster's. Private addresses do not count: in a report, they belong to the reporter's
// own network.
func (r *registry) everOurs(address netip.Addr) bool {
	return !r.view.Private(single(address)) && (r.overlapsOurs(single(address)) || r.nodeWith(address) != "")
}

// overlapsOurs reports whether a prefix has an address of the history, of the hoster's networks, or of a VM's hints.
func (r *registry) overlapsOurs(p netip.Prefix) bool {
	for range r.view.VMsWithin(p) {
		return true
	}
	return r.addresses().overlaps(p) || r.addresses().networks.OverlapsPrefix(p)
}

func (r *registry) nodeWith(address netip.Addr) string {
	for n := range r.view.Members() {
		if slices.Contains(n.Addresses, address) {
			return n.ID
		}
	}
	return ""
}

func single(address netip.Addr) netip.Prefix { return netip.PrefixFrom(address, address.BitLen()) }

// holder finds the VM that had the reported address, and the period in which both its address and its owner were the same. If the VM still
// has that owner, f.Result stays empty: the caller then compares the claim with the measured traffic. margin is the largest error that
// the reporter's clock may have.
func (r *registry) holder(c claim, margin time.Duration) (f record.Finding, held tenancy.Period) {
	f = record.Finding{Address: c.address.String(), At: c.first.UTC()}
	lag, unread := r.platformDoubt(c, margin)
	latest := c
	latest.last = c.last.Add(lag)
	periods := r.holders(latest, margin)
	later := r.laterHolder(c, periods)
	if margin == 0 && later != nil { // a person who names the time may know more than the history
		periods, later = later, nil
	}
	why := r.whyUnclear(c, periods, margin)
	switch {
	case unread:
		f.Result, f.Why = record.Unclear, "the platform could not be read at that time"+periodCandidates(periods)
	case later != nil:
		f.Result, f.Why = record.Unclear, "the address became known only later, for a VM that had none at that time"+periodCandidates(later)
	case why != "":
		f.Result, f.Why = record.Unclear, why
	case len(periods) == 0:
		f.Result, f.Why = r.notOurs("no VM had the address at that time")
	case lag > 0 && !periods[0].Includes(latest.last):
		f.Result, f.Why = record.Unclear, "the address was released at about that time"+periodCandidates(periods)
	case margin > 0 && r.contradicted(&periods[0], c.address):
		f.Result, f.Why = record.Unclear, "the address was declared by hand, and the platform contradicts that now"+periodCandidates(periods)
	case periods[0].Account:
		f.Result, f.Owner = record.Unclear, periods[0].Owner
		f.Why = fmt.Sprintf("the account %s had the address, but no single VM, as with NAT", f.Owner) + r.behindNAT(r.view.VMsOf(f.Owner), c)
	}
	if f.Result != "" {
		return f, held
	}
	held = periods[0]
	f.VM, f.Name, f.Owner = held.VM, held.Name, held.Owner
	if r.onlyByBilling(&held, c.address) {
		f.AddressSource = fsm.SourceBilling
	}
	if vm, known := r.view.VM(held.VM); known && vm.Owner == held.Owner {
		f.Label, f.OwnerLabel = vm.Label, vm.OwnerLabel
	}
	if !stillHas(r.view, held.Owner, held.VM, r.now) {
		f.Result, f.Why = record.FormerOwner, whySold
	}
	return f, held
}

// whyUnclear returns why the periods around a claim do not show who had its address, or "".
func (r *registry) whyUnclear(c claim, periods []tenancy.Period, margin time.Duration) string {
	progress, _ := shared.TenancyProgress.Get(r.view, tenancy.ProgressID)
	switch node := r.nodeWith(c.address); {
	case c.last.After(r.now.Add(clockError)):
		return "its time is in the future"
	case node != "":
		return fmt.Sprintf("this is an address of the node %s, whose VMs may share it", node) + r.behindNAT(r.view.VMsOn(node), c)
	case len(periods) == 0 && r.hinting(single(c.address)) != "":
		return "the address is only a hint, which a customer may have invented" + r.hinting(single(c.address))
	case c.vague && (len(periods) != 1 || c.first.Before(progress.Since) || c.first.Before(periods[0].At) || !periods[0].Includes(c.last)):
		return "it names no time or no zone, and no single VM and owner is known for every time that it could mean"
	case len(periods) > 1:
		return "several VMs or owners had the address at about that time" + periodCandidates(periods)
	case c.first.Before(progress.Since) || len(periods) == 1 && periods[0].Earlier && c.first.Before(periods[0].At):
		if len(periods) == 0 || margin > 0 { // a person who names the time may know more than the history
			return "the history of addresses does not reach back that far"
		}
	case len(periods) == 0:
		if r.addresses().networks.Contains(c.address) {
			return "the address is in one of our networks, but no holder is known for that time"
		}
	case !periods[0].Includes(c.first) || !periods[0].Includes(c.last):
		return "a VM had the address only for a part of that time"
	}
	return ""
}

// holders returns the periods that overlap a claim, one for each VM and owner. A new name of the VM does not begin another one.
func (r *registry) holders(c claim, margin time.Duration) (all []tenancy.Period) {
	for _, p := range r.periods(c.address) {
		last := len(all) - 1
		if last >= 0 && all[last].VM == p.VM && all[last].Owner == p.Owner && all[last].At.Equal(p.Until) {
			all[last].At, all[last].Earlier = p.At, p.Earlier
		} else {
			all = append(all, p)
		}
	}
	return slices.DeleteFunc(all, func(p tenancy.Period) bool {
		return !p.Earlier && p.At.After(c.last.Add(margin)) || !p.Until.IsZero() && !p.Until.After(c.first.Add(-margin))
	})
}

// stillHas reports whether a VM belongs to an owner and is not deleted. It may be absent.
func stillHas(view *fsm.View, owner, id string, now time.Time) bool {
	vm, known := view.VM(id)
	return known && !retention.Deleted(view, vm, now) && vm.Owner == owner
}
