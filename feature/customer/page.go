package customer

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// maxListed is the number of VMs, and of incidents, that a page lists.
const maxListed = 100

// accountPage is all that a customer reads. Only texts that were made for him get here, never a block or an incident as a whole.
type accountPage struct {
	Account    string
	Sentence   string
	Tone       string // good, warn or bad
	Current    []card // abuse that needs the customer, then other blocks in force
	Planned    []card
	Exemptions []card
	Filters    []card  // of its VMs
	Rules      []card  // blocks on all VMs
	Things     []thing // VMs and apps
	More       string  // says how many VMs are not listed
	Quotas     []quota
	Traffic    *trafficSection // nil while traffic is not counted
	Incidents  []card
	At         string

	offers      [][]customers.Fixed // for each button "I have fixed it", its incidents or its block
	awaitsTrial bool                // the customer has asked for a trial, and the leader has not begun it yet
}

// card describes a block, an exemption or an incident.
type card struct {
	Title  string
	Lines  []string    // what is restricted, and what to do
	Pages  []string    // to be removed; defanged
	Facts  [][2]string // a name and a text
	PayURL string
	Fixed  string // the value of its button; "" for none
	Hint   string // what the button does, or has done
}

func (c *card) add(name, text string) {
	if text != "" {
		c.Facts = append(c.Facts, [2]string{name, text})
	}
}

// extend is like add, but appends the text to a fact of the same name if the card has one.
func (c *card) extend(name, text string) {
	i := slices.IndexFunc(c.Facts, func(fact [2]string) bool { return fact[0] == name })
	if i < 0 {
		c.add(name, text)
	} else if text != "" && !slices.Contains(strings.Split(c.Facts[i][1], "; "), text) {
		c.Facts[i][1] += "; " + text
	}
}

// thing is a VM or an app.
type thing struct {
	Name, Addresses, State, Tone string
	verdict                      wire.Verdict
}

// visit makes the page of an account.
type visit struct {
	fleet   api.Fleet
	view    *fsm.View
	history *tenancy.History
	secrets customers.Secrets
	account string
	texts   language.Texts
	zone    *time.Location
	now     time.Time
	month   string // of the traffic that the visitor asks for; not checked yet

	vms []*fsm.VM
	out accountPage
}

func (v *visit) page(ctx context.Context) *accountPage {
	v.out, v.secrets = accountPage{Account: v.account, At: v.stamp(v.now)}, customers.ReadSecrets(v.view)
	for vm := range v.view.VMsOf(v.account) {
		if vm.ConfirmedOwner() != v.account {
			continue
		}
		// An absent VM may well be deleted, so it is shown only if a block awaits its return.
		if vm.State != fsm.VMGone || retention.Absent(v.view, vm, v.now) && len(v.blocksOn(vm)) > 0 {
			v.vms = append(v.vms, vm)
		}
	}
	slices.SortFunc(v.vms, func(a, b *fsm.VM) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
	v.addThings(ctx)
	planned := v.addBlocks(v.addIncidents())
	v.addFilters()
	planned = v.addExemptions() || planned
	v.addQuotas(ctx)
	v.addTraffic(ctx)
	v.sum()
	if planned {
		v.out.Sentence += " " + v.texts.Text("page_will_restrict")
	}
	if v.out.Tone == "good" && (planned || len(v.out.offers) > 0) {
		v.out.Tone = "warn"
	}
	return &v.out
}

func nameOf(vm *fsm.VM) string { return cmp.Or(vm.Name, vm.ID) }

// namesOf lists the first few of some VMs.
func (v *visit) namesOf(vms []*fsm.VM) string {
	const limit = 5
	var names []string
	for _, vm := range vms {
		names = append(names, nameOf(vm))
	}
	slices.Sort(names)
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:limit], ", ") + " " + v.texts.Text("page_more", "count", strconv.Itoa(len(names)-limit))
}

func (v *visit) stamp(t time.Time) string { return v.texts.Time(t, v.zone) }

func (v *visit) addThings(ctx context.Context) {
	for _, vm := range v.vms {
		var addresses []string
		for _, p := range vm.HeldAddresses() {
			if !p.Addr().IsLinkLocalUnicast() && len(addresses) < 4 {
				addresses = append(addresses, fsm.Target{Prefix: p}.String())
			}
		}
		// The verdict leaves out blocks on all VMs: they are terms of the service, and do not make one VM restricted.
		if r := v.fleet.Restriction(ctx, fsm.Target{VM: vm.ID}); r != nil {
			blocks := v.view.Restriction(vm) // r has no details, because the customer has no role that may read blocks
			if r.Verdict == wire.VerdictRestricted && blocks.OnlyProtects() {
				r.Verdict = wire.VerdictOnline
			}
			if !causes.Runs(vm) && r.Verdict != wire.VerdictCutOff { // the cards say what will restrict it once it runs
				r.Verdict = wire.VerdictStopped
			}
			v.addThing(nameOf(vm), strings.Join(addresses, ", "), r.Verdict)
		}
	}
	stopped := false
	for b := range v.view.ActiveOn(fsm.Target{Account: v.account}) {
		stopped = stopped || b.CutsOff() && b.ActsOn(fsm.In) && !v.view.WatchOnly()
	}
	for _, kind := range v.fleet.Services() {
		services := kind.Of(v.account)
		if len(services) == 0 {
			continue
		}
		running := kind.Running(ctx, v.account)
		for _, s := range services {
			verdict := wire.VerdictStopped
			if stopped {
				verdict = wire.VerdictCutOff
			} else if slices.Contains(running, s.Name) {
				verdict = wire.VerdictOnline
			}
			v.addThing(v.texts.Text("page_app", "name", s.Name), strings.Join(s.Hosts, ", "), verdict)
		}
	}
}

func (v *visit) addThing(name, addresses string, verdict wire.Verdict) {
	if verdict == wire.VerdictNotEnforced || verdict == wire.VerdictPlanned { // its packets pass
		verdict = wire.VerdictOnline
	}
	v.out.Things = append(v.out.Things, thing{name, addresses, v.texts.Text("page_" + string(verdict)), toneOf(verdict), verdict})
}

func toneOf(verdict wire.Verdict) string {
	return cmp.Or(map[wire.Verdict]string{wire.VerdictOnline: "good", wire.VerdictCutOff: "bad"}[verdict], "warn")
}

// sum writes the sentence that says whether everything is online, and sorts the VMs and apps, the worst state first.
func (v *visit) sum() {
	order := []wire.Verdict{wire.VerdictCutOff, wire.VerdictRestricted, wire.VerdictUncertain, wire.VerdictStopped, wire.VerdictOnline}
	all := v.out.Things
	slices.SortStableFunc(all, func(a, b thing) int { return slices.Index(order, a.verdict) - slices.Index(order, b.verdict) })
	if len(all) == 0 {
		v.out.Sentence, v.out.Tone = v.texts.Text("page_nothing"), "warn"
		return
	}
	worst := all[0].verdict
	count := len(slices.DeleteFunc(slices.Clone(all), func(t thing) bool { return t.verdict != worst }))
	form := "page_some_"
	switch count {
	case 1:
		form = "page_one_"
	case len(all):
		form = "page_all_"
	}
	v.out.Tone = toneOf(worst)
	v.out.Sentence = v.texts.Text(form+string(worst), "name", all[0].Name, "count", strconv.Itoa(count), "all", strconv.Itoa(len(all)))
	if len(all) > maxListed {
		v.out.Things, v.out.More = all[:maxListed], v.texts.Text("page_more", "count", strconv.Itoa(len(all)-maxListed))
	}
}
