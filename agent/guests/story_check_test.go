package guests

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

func (p *play) vm(id string) *fsm.VM {
	vm, _ := p.View().VM(id)
	return vm
}

// observe returns the facts that hold for a VM.
func (p *play) observe(id string) map[string]bool {
	view, vm, got := p.View(), p.vm(id), map[string]bool{}
	for _, b := range view.ApplyingTo(vm) {
		switch {
		case b.State != fsm.BlockActive:
		case isStaffsUnpaid(b):
			got["staff-unpaid"] = true
		case b.Target.Account != "":
			got["account"] = true
		case causes.IsOfQuota(b):
			got["spent"] = true
		case b.Incident != "":
			got["case-block"] = true
		default:
			got[b.Reason] = true // unpaid or abuse
		}
	}
	for _, c := range shared.Incidents.Each(shared.Incidents.OfVM(view, id)) {
		got["case"] = got["case"] || c.Case != nil && c.Ended == nil
	}
	got["mail"] = len(view.ExemptionsOf(vm)) > 0
	got["filter"] = len(view.FiltersOf(vm)) > 0
	_, got["quota"] = view.Object(fsm.ObjectQuota, objects.OfVM+id)
	if home, found := view.Object("home", id); found && len(vm.NICs) > 0 {
		mac, _ := json.Marshal(vm.NICs[0].MAC)
		got["home"] = strings.Contains(home.Data, string(mac))
	}
	maps.DeleteFunc(got, func(_ string, holds bool) bool { return !holds })
	return got
}

// status returns the texts of the problems with these codes.
func (p *play) status(codes ...string) string {
	p.awaitLeader()
	var all strings.Builder
	for _, problem := range p.problems {
		if slices.Contains(codes, problem.Code) {
			all.WriteString(problem.Look(time.Now()))
		}
	}
	return all.String()
}

func (p *play) namedIn(codes ...string) bool { return strings.Contains(p.status(codes...), p.guest.ID) }

// asked reports whether vm_successor has a question about the machine. Its text has room for only a few.
func (p *play) asked() bool { return len(p.questions()) > 0 }

// askedAboutEarlierClient reports whether such a question offers the VM of a client from before this machine was ordered.
func (p *play) askedAboutEarlierClient() bool {
	return slices.ContainsFunc(p.questions(), func(q question) bool { return q.Owner != "" && q.Owner < p.account(p.firstClient) })
}

type question struct{ VM, State, Owner string }

func (p *play) questions() []question {
	var all struct{ Items []question }
	p.staff("GET /v1/successors", "", &all)
	return slices.DeleteFunc(all.Items, func(q question) bool { return q.VM != p.guest.ID || q.State != "asked" })
}

// checkPremise requires the first event to have taken effect before the next one. Otherwise there is nothing that could be inherited.
func (p *play) checkPremise() {
	got := p.observe(p.guest.ID)
	for fact, want := range p.facts {
		if want == present && !got[fact] {
			p.fault("after the first event: lacks %s", fact)
		}
	}
}

// check compares the fleet with the truth.
func (p *play) check(when string) {
	p.record(when)
	p.checkNewcomerIsOnline(when)
	wrong := append(p.checkBystanders(), p.checkAddresses()...)
	if p.exists {
		wrong = append(wrong, p.checkMachine()...)
	}
	if len(wrong) > 0 {
		p.fault("%s: %s", when, strings.Join(wrong, ", "))
	}
}

func (p *play) checkMachine() (wrong []string) {
	got, owner := p.observe(p.guest.ID), p.vm(p.guest.ID).ConfirmedOwner()
	asked, unbound := p.asked(), p.namedIn("service_unbound") || owner == "" && p.namedIn("sync_refused")
	excused := (p.pending || p.unclear) && (asked || unbound)
	want := maps.Clone(p.facts)
	want["unpaid"], want["case-block"], want["account"] = p.unpaid(), want["case"], absent
	account := p.owner
	if p.unclear && owner == p.account(p.client) { // it was taken for that client's new machine
		account = p.client
	}
	if p.blocked[account] {
		want["account"] = present
	}
	if p.pending || p.unclear && (excused || !p.live()) { // these depend on the owner
		for _, fact := range []string{"account", "mail", "filter", "quota", "spent", "home"} {
			want[fact] = eitherWay
		}
	}
	for _, fact := range append([]string{"unpaid", "account", "case-block"}, machineFacts...) {
		switch {
		case got[fact] && want[fact] == absent:
			wrong = append(wrong, "has "+fact)
		case got[fact], excused && fact != "unpaid":
		case want[fact] == present, want[fact] == presentOrAsked && !asked:
			wrong = append(wrong, "lacks "+fact)
		}
	}
	wrong = append(wrong, p.checkStaffBlock(got["staff-unpaid"], excused)...)
	if p.pending || !p.live() || excused {
		return wrong
	}
	mayAsk := want["abuse"] > present || want["case"] > present || p.leftOldVM
	for fault, found := range map[string]bool{
		"has the owner " + strconv.Quote(owner): owner != p.account(p.owner) && (!p.unclear || owner != p.account(p.client)),
		"status is silent about its owner":      p.setOwners && owner != p.account(p.client) && !unbound,
		"status doubts its service":             unbound && !p.inDoubt() && !p.lapsedOrder,
		"staff are asked":                       asked && !mayAsk,
		"staff were not told":                   p.tellStaff && !p.told && !unbound,
	} {
		if found {
			wrong = append(wrong, fault)
		}
	}
	return wrong
}

func (p *play) checkBystanders() (wrong []string) {
	if p.second != "" {
		got, owner := p.observe(p.second), p.vm(p.second).Owner
		blocked := got["account"]
		delete(got, "account")
		if p.state == "suspended" || p.lapsedOrder || p.pending || p.namesBlockedPayer() {
			delete(got, "staff-unpaid")
		}
		hasOwner := p.setOwners && !p.pending && p.otherSystem == ""
		if len(got) > 0 || hasOwner && (owner != p.account(p.secondVM) || blocked != p.blocked[p.secondVM]) {
			wrong = append(wrong, fmt.Sprintf("the second VM of %q has %v", owner, p.observe(p.second)))
		}
	}
	if p.foreign != "" && p.exists && p.owner == p.otherSystem && !p.unclear {
		reported := strings.Contains(p.status("billing_accounts"), p.account(p.otherSystem))
		if p.vm(p.foreign).Owner != "" || len(p.observe(p.foreign)) > 0 || !reported && !p.pending {
			wrong = append(wrong, "the second billing system's client is merged, or not reported")
		}
	}
	return wrong
}

// checkCustomers compares the pages and invoices of all clients so far with the truth.
func (p *play) checkCustomers() {
	if p.inDoubt() || !p.setOwners {
		return
	}
	for client, used := range p.used {
		var link struct{ URL string }
		p.staff("POST /v1/accounts/"+p.account(client)+"/links", "", &link)
		w := httptest.NewRecorder()
		p.page(w, httptest.NewRequest(http.MethodGet, link.URL, nil))
		shown := strings.Contains(w.Body.String(), p.guest.NICs[0].Addresses[0].String()+"<")
		hasAddress := p.live() || !p.reportsAddresses || !p.hasNewcomer // a reported address ends with its service
		if shown != (p.exists && client == p.owner) && hasAddress {
			p.fault("the page of %s shows the machine: %t", client, shown)
		}
		if client > p.caseClient && strings.Contains(w.Body.String(), "phishing") {
			p.fault("%s can read an earlier client's case", client)
		}
		if invoiced := p.invoiced(client); invoiced != used && !p.invoiceOpen {
			p.fault("%s is invoiced for %d bytes, and has used %d", client, invoiced, used)
		}
	}
}

func (p *play) invoiced(client string) (sum uint64) {
	for month := time.January; month <= time.Now().Month(); month++ {
		var invoice struct {
			Items []struct {
				Out uint64 `json:"bytes_out"`
			}
		}
		p.staff(fmt.Sprintf("GET /v1/traffic-invoice?month=2000-%02d&account=%s", month, p.account(client)), "", &invoice)
		for _, line := range invoice.Items {
			sum += line.Out
		}
	}
	return sum
}

// trySuspension is needed because a service that has lost its VM looks right until it is suspended.
func (p *play) trySuspension() {
	if !p.active() || p.unclear && p.namedIn("service_unbound") {
		return
	}
	for _, state := range []string{"suspended", "active"} {
		p.set(p.service, state)
		p.checkNewcomerIsOnline("after a trial report")
		if p.observe(p.guest.ID)["unpaid"] != (state == "suspended") {
			p.fault("a trial report %q has no effect", state)
		}
	}
}

// record adds the fleet's state to the trace.
func (p *play) record(when string) {
	var services []string
	for _, s := range syncstate.Read(p.View(), "token:"+p.token, fsm.ReasonUnpaid).Services() {
		services = append(services, fmt.Sprintf("%s/%s/%s/%s/%.8s", s.ID, s.Client, s.State, s.Match, s.VM))
	}
	p.trace = append(p.trace, fmt.Sprintf("%s %s: %.8s of %q has %v; services %v", time.Now().UTC().Format("Jan 2 15:04"), when, p.guest.ID,
		p.vm(p.guest.ID).ConfirmedOwner(), slices.Sorted(maps.Keys(p.observe(p.guest.ID))), services))
}
