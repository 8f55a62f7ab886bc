package customermail

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/text"
)

// notice is something that is true of one service now, and that its customer should know.
type notice struct {
	Account string    `json:"account"`
	Service service   `json:"service"`
	Facts   facts     `json:"facts"`
	Block   string    `json:"block,omitempty"`
	Created time.Time `json:"created"`         // of the block or the incident
	Muted   bool      `json:"muted,omitempty"` // neither its start nor its end is mailed

	index     uint64 // log index at which it became true
	known     bool   // the customer has heard of it in another mail
	permanent bool   // its block has no end
	redated   bool   // a person has changed the end of its block, which a policy had set
}

// id is the same for all notices about one service and topic.
func (n *notice) id(topic string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %t %q %q", n.Account, n.Service.VM == "", cmp.Or(n.Service.VM, n.Service.Name), topic))
	return hex.EncodeToString(sum[:16])
}

// collector finds all notices in one state.
type collector struct {
	view    *fsm.View
	history *tenancy.History
	policy  mutePolicy
	notices map[string]*notice // by id
}

func collect(view *fsm.View, history *tenancy.History, policy mutePolicy, now time.Time) map[string]*notice {
	c := collector{view: view, history: history, policy: policy, notices: map[string]*notice{}}
	implied := impliedBlocks(view)
	for vm := range view.VMs("") {
		if vm.ConfirmedOwner() != "" && !vm.Archived() && !retention.Deleted(view, vm, now) {
			c.addVM(vm, implied[vm.ID])
		}
	}
	for o, app := range shared.Apps.All(view) {
		if app.Account != "" {
			c.addApp(o.ID, app.Account)
		}
	}
	for o, i := range shared.Incidents.All(view) {
		if i.Ended == nil && i.Owner != "" && i.ForCustomer() {
			c.addIncident(o, &i)
		}
	}
	return c.notices
}

func serviceOf(vm *fsm.VM, addresses []netip.Prefix) service {
	var shown []string
	for _, p := range addresses {
		if !p.Addr().IsLinkLocalUnicast() && len(shown) < 3 {
			shown = append(shown, fsm.Target{Prefix: p}.String())
		}
	}
	return service{VM: vm.ID, Name: shorten(text.OneLine(cmp.Or(vm.Name, vm.ID), ' '), 64), Address: strings.Join(shown, ", ")}
}

func shorten(s string, limit int) string {
	if r := []rune(s); len(r) > limit {
		return string(r[:limit-1]) + "…"
	}
	return s
}

// addVM adds the restrictions of a VM. Blocks on all VMs are not among them.
func (c *collector) addVM(vm *fsm.VM, implied []*fsm.Block) {
	effects := c.view.Restriction(vm).Effects
	for _, b := range append(c.view.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm}), implied...) {
		e := fsm.Effect{Block: b}
		if b.Target.Prefix.IsValid() {
			e.Addresses = slices.DeleteFunc(slices.Clone(vm.HeldAddresses()), func(p netip.Prefix) bool { return !p.Overlaps(b.Target.Prefix) })
		}
		effects = append(effects, e)
	}
	_, protected := c.view.ProtectedVMs()[vm.ID]
	for _, e := range effects {
		if protected || vm.State == fsm.VMGone && e.Block.Target.VM == "" { // an absent VM may well be deleted
			continue
		}
		n := &notice{Account: vm.Owner, Service: serviceOf(vm, vm.HeldAddresses())}
		if part := serviceOf(vm, e.Addresses); part.Address != "" && part != n.Service {
			n.Service, n.Facts.Partial = part, true
		}
		c.addBlock(n, e.Block)
	}
}

func (c *collector) addApp(name, account string) {
	app := service{Name: name}
	for b := range c.view.OpenOn(fsm.Target{Account: account}) {
		if b.CutsOff() && b.ActsOn(fsm.In) {
			c.addBlock(&notice{Account: account, Service: app}, b)
		}
	}
	add := func(o *fsm.Object, f facts) {
		n := &notice{Account: account, Service: app, Facts: f, Created: o.ChangedAt, index: o.Revision}
		c.notices[n.id(f.Type)] = n
	}
	o, _ := customers.KindFullVolume.Object(c.view, name)
	if full, found := customers.KindFullVolume.Decode(o); found && full.Account == account {
		add(o, facts{Type: volumeFull, Amount: float64(full.Percent)})
	}
	o, _ = shared.AppOutages.Object(c.view, name)
	if outage, found := shared.AppOutages.Decode(o); found && outage.Account == account {
		add(o, facts{Type: appDown, Starts: outage.Since})
	}
}

// addBlock completes a notice about a block, and adds it.
func (c *collector) addBlock(n *notice, b *fsm.Block) {
	n.Block, n.Created, n.index, n.Muted = b.ID, b.CreatedAt, b.Index, c.policy.mutes(b, n.Account, n.Service.VM)
	n.known = isCopy(b)
	if list, _, found := c.view.List(b.Target.List); found {
		n.index = max(n.index, list.Revision)
	}
	origin, f := causes.OriginOf(c.view, b), &n.Facts
	f.Type, f.Effects, f.Starts, f.Ends = started, []effect{effectOf(b)}, b.Since(), origin.EndsAt
	f.Automatic, f.Ongoing = origin.Source != "block" || b.IsBan(), origin.Ends == causes.EndsWithIncident
	answer, _ := shared.Responses.Get(c.view, origin.Incident)
	n.redated = slices.Contains(answer.Blocks, b.ID) && !answer.Until.Equal(b.EndsAt)
	n.permanent, f.Approved = b.EndsAt.IsZero(), origin.Policy != "" && !customers.IsAutomatic(c.view, b)
	if b.State == fsm.BlockPending {
		f.Type, f.Starts = planned, b.StartsAt
	}
	f.Starts, f.Ends = f.Starts.Truncate(time.Minute), f.Ends.Truncate(time.Minute)
	c.explain(n, b, origin.Incident)

	topic := fmt.Sprint(b.Reason, f.Effects, b.Target.Prefix)
	switch {
	case origin.Source != "block":
		topic = automaticTopic(b.Incident)
	case b.Reason == fsm.ReasonMaintenance: // each window is announced by itself
		topic = cmp.Or(b.Original, b.ID)
	}
	id := n.id(topic)
	c.notices[id] = merge(c.notices[id], n)
}

// isCopy reports whether a reinstallation or a restore has made a block from an earlier one.
func isCopy(b *fsm.Block) bool { return b.Original != "" || strings.HasPrefix(b.Note, "carried over") }

// automaticTopic is the same for all steps of policies against one cause. Blocks of quotas have no kind of incident.
func automaticTopic(kind string) string {
	if kind != "" && !incident.KindOf(kind).FromVM {
		return "automatic attack"
	}
	return "automatic " + customers.Cause(kind)
}

// explain adds the reason of a block, unless the block was meant for somebody else.
func (c *collector) explain(n *notice, b *fsm.Block, incidentID string) {
	const maxNote = 1000 // characters; the customer's page has all of it
	if !(customers.Account{ID: n.Account, View: c.view, History: c.history}).Owns(b) {
		if c.isForMany(b, n.Account) {
			n.Facts.Note = shorten(b.PublicNote, maxNote)
		}
		return
	}
	n.Facts.Note = shorten(b.PublicNote, maxNote)
	if n.Facts.Automatic && b.Target.Prefix.IsValid() { // the attack is on somebody else
		return
	}
	n.Facts.Reason = b.Reason
	if customers.IsAbuse(b.Incident) {
		n.Facts.Abuse = b.Incident
		if i, found := shared.Incidents.Get(c.view, incidentID); found && i.Owner == n.Account {
			n.Facts.Amount, n.Facts.Pages = measured(&i), customers.PagesOf(c.view, incidentID)
			n.Facts.Ongoing = n.Facts.Ongoing && measured(&i) > 0 // other cases last until staff close them
		}
	}
}

// measured returns the measurement on which an incident rests, or 0 if it rests on a person's decision.
func measured(i *incident.Incident) float64 {
	if i.Case != nil && i.Case.Check != incident.Confirmed {
		return 0
	}
	return i.Peak
}

// isForMany reports whether a block is on a list or on a shared network, so that its public note was written for all whom it affects.
func (c *collector) isForMany(b *fsm.Block, account string) bool {
	if p := b.Target.Prefix; p.IsValid() && !p.IsSingleIP() {
		for vm := range c.view.VMsWithin(p) {
			if vm.Owner != account {
				return true
			}
		}
	}
	return b.Target.List != ""
}

// merge combines two restrictions on one topic. first may be nil.
func merge(first, second *notice) *notice {
	switch {
	case first == nil, first.Muted && !second.Muted:
		return second
	case first.Muted != second.Muted, second.Facts.Type == planned: // active blocks come first, and then the earliest planned one
		return first
	case first.Facts.Type == planned:
		return second
	}
	f, added := &first.Facts, second.Facts.Effects[0]
	if f.lacks(added) {
		f.Effects = append(slices.DeleteFunc(f.Effects, added.covers), added)
	}
	if end := second.Facts.Ends; second.permanent || !f.Ends.IsZero() && (end.IsZero() || end.After(f.Ends)) {
		f.Ends, f.Ongoing, first.permanent = end, second.Facts.Ongoing, second.permanent
	}
	return first
}

// addIncident adds a confirmed case, abuse for which a policy has set a deadline, or a quota that runs out.
func (c *collector) addIncident(o *fsm.Object, i *incident.Incident) {
	n := &notice{Account: i.Owner, Facts: facts{Type: i.Kind, Amount: i.Peak}, Created: i.Began, index: o.Revision}
	if i.VM != "" {
		vm, found := c.view.VM(i.VM)
		if !found || vm.ConfirmedOwner() != i.Owner {
			return
		}
		n.Service = serviceOf(vm, vm.HeldAddresses())
	}
	answer, _ := shared.Responses.Get(c.view, o.ID)
	topic := o.ID
	switch {
	case i.Kind == incident.QuotaNear, i.Kind == incident.QuotaUsed:
		n.known = c.hasQuotaBlock(i)
	case customers.IsAbuse(i.Kind) && (i.Case != nil || !answer.Deadline.IsZero()):
		n.Facts = facts{Type: abuse, Abuse: i.Kind, Amount: measured(i), Pages: customers.PagesOf(c.view, o.ID), Starts: answer.Deadline}
		n.known, n.Muted = c.notices[n.id(automaticTopic(i.Kind))] != nil, c.policy.mutesVM(i.VM)
		if i.Case == nil { // measured abuse gets a new incident each time that it returns
			topic = "deadline " + customers.Cause(i.Kind)
		}
	default:
		return
	}
	if i.Case != nil { // it follows its VM to a new id, and the customer has heard of it already
		c.notices[(&notice{Account: n.Account}).id(topic)] = n
		return
	}
	c.notices[n.id(topic)] = n
}

func (c *collector) hasQuotaBlock(i *incident.Incident) bool {
	target := fsm.Target{VM: i.VM}
	if i.VM == "" {
		target.Account = i.Owner
	}
	return slices.ContainsFunc(slices.Collect(c.view.ActiveOn(target)), causes.IsOfQuota)
}
