package lifecycle

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestSlowCustomersAreExemptForAsLongAsTheyWereTold drives the API, the sync, policies and the leader's loops in virtual time. After each
// step, a VM must be blocked for exactly those causes that it has and for which nobody has promised otherwise.
//
//test:norace it would take too long with the race detector
func TestSlowCustomersAreExemptForAsLongAsTheyWereTold(t *testing.T) {
	kept, expired := map[string]int{}, map[string]int{}
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHoster(t, seed)
				h.kept, h.expired = kept, expired
				defer func() { h.resign() }()
				steps := []func(){
					h.promise, h.promise, h.promise, h.wait, h.wait, h.bill, h.bill, h.misbehave, h.updateFeed, h.repeatSetup, h.reinstall,
					h.elect, func() { oneOf(h, h.revoke, h.sell)() },
				}
				for range 250 {
					oneOf(h, steps...)()
					h.check()
				}
			})
		})
	}
	for _, cause := range allCauses() {
		if kept[cause] == 0 || expired[cause] == 0 {
			t.Errorf("%s: %d checks within a promise, and %d after one", cause, kept[cause], expired[cause])
		}
	}
}

func allCauses() []string { return []string{"unpaid", "mail", "scan", "feed", "smtp"} }

// fact is about a cause, and the name of a VM or an account.
type fact struct{ who, cause string }

type server struct{ name, id, owner, address string }

type hoster struct {
	*apitest.Fleet
	t      *testing.T
	rand   *rand.Rand
	api    http.Handler
	resign func()
	serial int

	servers       []*server
	guilty        map[fact]bool
	promised      map[fact]time.Time
	kept, expired map[string]int // how often each cause was checked within a promise, and after one
}

func oneOf[T any](h *hoster, all ...T) T { return all[h.rand.IntN(len(all))] }

func newHoster(t *testing.T, seed uint64) *hoster {
	h := &hoster{
		Fleet: apitest.New(t), t: t, rand: rand.New(rand.NewPCG(seed, 0)), guilty: map[fact]bool{}, promised: map[fact]time.Time{},
		resign: func() {},
	}
	node := featuretest.Node(h, feature.Node{})
	api, err := httpapi.New(api.Options{
		Backend: h.Fleet, Version: "test", Routes: append(response.New().New(node).Routes, allvms.New().New(node).Routes...),
	})
	if err != nil {
		t.Fatal(err)
	}
	h.api = api.Handler()
	for i, owner := range []string{"ann", "ann", "bob", "bob"} {
		s := &server{name: fmt.Sprint("guest", i), owner: owner}
		h.install(s)
		h.servers, h.guilty[fact{s.name, "smtp"}] = append(h.servers, s), true
	}
	for _, kind := range []string{"mail", "scan"} {
		h.call("root", "PUT /v1/policies/"+kind, `{"on":[%q],"mode":"act","max_vms":100,"steps":[{"kind":"drop"}]}`, kind)
	}
	h.Apply(fsm.PutObject{Kind: "successor_follow", ID: "fleet", Data: `{"follow":["name"]}`})
	h.Apply(fsm.DescribeList{Name: "feed"})
	h.repeatSetup()
	h.elect()
	return h
}

func (h *hoster) call(token, route, body string, args ...any) {
	h.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	body = fmt.Sprintf(body, args...)
	h.t.Logf("%s %s %q", time.Now().Format(time.TimeOnly), route, body)
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
	r.Header.Set("Content-Type", "text/plain")
	if json.Valid([]byte(body)) {
		r.Header.Set("Content-Type", "application/json")
	}
	if b, edited := h.View().Block(strings.TrimPrefix(path, "/v1/blocks/")); edited {
		r.Header.Set("If-Match", api.ETag(b.Revision))
	}
	if h.api.ServeHTTP(w, r); w.Code >= http.StatusBadRequest {
		h.t.Fatalf("%s: %s", route, w.Body)
	}
}

// elect replaces the leader's loops by new ones that remember nothing.
func (h *hoster) elect() {
	h.resign()
	ctx, cancel := context.WithCancel(h.t.Context())
	var loops sync.WaitGroup
	for _, f := range []feature.Feature{New(), response.New(), successor.New()} {
		parts := f.New(featuretest.Node(h, feature.Node{}))
		if f.Name == "successor" { // it also watches VMs on every node
			parts.Leading = append(parts.Leading, parts.Loops...)
		}
		for _, l := range parts.Leading {
			loops.Go(func() { _ = l.Run(ctx) })
		}
	}
	synctest.Wait()
	h.resign = func() {
		cancel()
		loops.Wait()
	}
}

// wait goes to the end of the next promise, and checks one second before it.
func (h *hoster) wait() {
	next := time.Now().Add(10 * time.Minute)
	for _, until := range h.promised {
		if until.After(time.Now()) && until.Before(next) {
			next = until
		}
	}
	time.Sleep(time.Until(next) - time.Second)
	h.check()
	time.Sleep(time.Second)
}

func (h *hoster) install(s *server) {
	h.serial++
	s.id, s.address = fmt.Sprint("vm-", h.serial), fmt.Sprint("198.51.100.", h.serial)
	h.Apply(fsm.DeclareVM{ID: s.id, Owner: s.owner})
	h.RunVM(s.id, s.name, "n1", s.address)
}

// reinstall gives a server a new id and a new address. The old VM goes before or after the new one comes.
func (h *hoster) reinstall() {
	s := oneOf(h, h.servers...)
	h.t.Log("reinstall", s)
	removal := fsm.ObserveVM{ID: s.id, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1}
	for _, kind := range []string{"mail", "scan"} {
		if h.guilty[fact{s.name, kind}] {
			h.Apply(shared.Incidents.Put(s.id+kind, incident.Incident{VM: s.id, Kind: kind, Began: time.Now(), Ended: new(time.Now())}, nil))
		}
		delete(h.guilty, fact{s.name, kind})
	}
	delete(h.guilty, fact{s.name, "feed"})
	synctest.Wait()
	for b := range h.View().OpenOn(fsm.Target{VM: s.id}) {
		if b.Incident != "" { // it would outlast its incident for a while, and follow the machine
			h.Apply(fsm.LiftBlock{ID: b.ID})
		}
	}
	if oneOf(h, true, false) {
		h.Apply(removal)
	}
	h.install(s)
	h.Apply(removal)
	synctest.Wait()
	h.sync()
}

// sell passes a server without debts and incidents to the other customer.
func (h *hoster) sell() {
	s := oneOf(h, h.servers[0], h.servers[2])
	if slices.ContainsFunc([]string{"unpaid", "mail", "scan"}, func(cause string) bool { return h.guilty[fact{s.name, cause}] }) {
		return
	}
	h.t.Log("sell", s)
	s.owner = strings.Replace("annbob", s.owner, "", 1)
	h.Apply(fsm.DeclareVM{ID: s.id, Owner: s.owner})
	maps.DeleteFunc(h.promised, func(f fact, _ time.Time) bool { return f.who == s.name })
}

func (h *hoster) bill() {
	s := oneOf(h, h.servers...)
	debt := fact{oneOf(h, s.name, s.owner), "unpaid"}
	h.guilty[debt] = !h.guilty[debt]
	h.sync()
}

func (h *hoster) sync() {
	var lines []string
	for f, owes := range h.guilty {
		if owes && f.cause == "unpaid" {
			lines = append(lines, f.who)
		}
	}
	slices.Sort(lines)
	h.call("root", "PUT /v1/sync/unpaid?allow_lifting=99&kind="+oneOf(h, "drop", "drop", "reject"), "%s", strings.Join(lines, "\n"))
}

func (h *hoster) misbehave() {
	s, kind := oneOf(h, h.servers...), oneOf(h, "mail", "scan")
	if !h.guilty[fact{s.name, kind}] {
		h.t.Log("incident", s, kind)
		h.guilty[fact{s.name, kind}] = true
		h.Apply(shared.Incidents.Put(s.id+kind, incident.Incident{VM: s.id, Owner: s.owner, Kind: kind, Began: time.Now()}, nil))
	}
}

func (h *hoster) updateFeed() {
	s := oneOf(h, h.servers...)
	listed, op := fact{s.name, "feed"}, fsm.PatchList{Name: "feed", Force: true}
	op.Add = fsm.AppendPacked(nil, netip.MustParsePrefix(s.address+"/32"))
	if h.guilty[listed] {
		op.Add, op.Remove = nil, op.Add
	}
	h.guilty[listed] = !h.guilty[listed]
	h.Apply(op)
}

// repeatSetup adds the standing blocks again. It leaves some of the earlier ones as duplicates.
func (h *hoster) repeatSetup() {
	for _, t := range []fsm.Target{{List: "feed"}, {AllVMs: true}} {
		for b := range h.View().OpenOn(t) {
			if oneOf(h, true, false) {
				h.call("root", "DELETE /v1/blocks/"+b.ID, "")
			}
		}
	}
	h.call("root", "POST /v1/blocks", `{"target":{"list":"feed"},"reason":"feed","force":true}`)
	h.call("root", "POST /v1/blocks", `{"target":{"all_vms":true},"reason":"smtp","kind":"ports","direction":"out","ports":[%s]}`,
		oneOf(h, `"tcp/25"`, `"tcp/25","tcp/465"`))
}

// promise grants or extends an exemption, in one of the ways that staff have for its cause.
func (h *hoster) promise() {
	s, cause := oneOf(h, h.servers...), oneOf(h, allCauses()...)
	f, subject, target := fact{s.name, cause}, fmt.Sprintf(`"vm":%q`, s.id), fsm.Target{VM: s.id}
	if oneOf(h, true, false, false) {
		f.who, subject, target = s.owner, fmt.Sprintf(`"account":%q`, s.owner), fsm.Target{Account: s.owner}
	}
	latest := slices.MaxFunc([]time.Time{time.Now(), h.promised[fact{s.name, cause}], h.promised[fact{s.owner, cause}]}, time.Time.Compare)
	end := latest.Add(time.Duration(1+h.rand.IntN(40)) * time.Minute)
	h.promised[f] = end
	until := end.Format(time.RFC3339)
	blocks := slices.AppendSeq(h.blocking(s), h.View().OpenOn(target))
	blocks = slices.DeleteFunc(blocks, func(b *fsm.Block) bool { return b.Reason != cause && b.Incident != cause })
	switch b := oneOf(h, append(blocks, &fsm.Block{})...); {
	case b.Target == target && b.State == fsm.BlockPending && b.EndsAt.IsZero():
		h.call("staff", "PATCH /v1/blocks/"+b.ID, `{"starts_at":%q}`, until)
	case b.Target == target:
		h.call("staff", "POST /v1/blocks/"+b.ID+"/unblock", `{"until":%q}`, until)
	case b.Target.AllVMs:
		h.call("staff", "POST /v1/exceptions", `{"block":%q,%s,"duration":%q}`, b.ID, subject, time.Until(end))
	case b.ID != "" && target.VM != "":
		h.call("staff", "POST /v1/blocks/"+b.ID+"/unblock", `{"until":%q,"only":{%s}}`, until, subject)
	default:
		from := map[string]string{
			"unpaid": `"reason":"unpaid"`, "mail": `"incident":"mail"`, "scan": `"incident":"scan"`,
			"feed": `"list":"feed"`, "smtp": `"ports":["tcp/25"]`,
		}
		h.call("staff", "POST /v1/exemptions", `{"subject":{%s},%s,"until":%q}`, subject, from[cause], until)
	}
}

func (h *hoster) revoke() {
	s := oneOf(h, h.servers...)
	for _, e := range h.View().ExemptionsOn(fsm.Target{VM: s.id}) {
		h.call("staff", "DELETE /v1/exemptions/"+e.ID, "")
	}
	maps.DeleteFunc(h.promised, func(f fact, _ time.Time) bool { return f.who == s.name })
}

// blocking returns the blocks that drop a server's packet to port 25.
func (h *hoster) blocking(s *server) (blocks []*fsm.Block) {
	view := h.View()
	vm, _ := view.VM(s.id)
	packet := fsm.Packet{Src: netip.MustParseAddr(s.address), Dst: netip.MustParseAddr("203.0.113.9"), Protocol: 6, DstPort: 25}
	for _, block := range enforce.Explain(view, featuretest.Current(view, map[string][]fsm.NIC{s.id: vm.NICs}).Local, packet).Holds {
		if b, _ := view.Block(block.Block); block.Treats {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

func (h *hoster) check() {
	h.t.Helper()
	synctest.Wait()
	for b := range h.View().Due() { // as the scheduler does
		if !b.Due().After(time.Now()) {
			h.Apply(fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: time.Now()})
		}
	}
	synctest.Wait()
	for _, s := range h.servers {
		blocks := h.blocking(s)
		for _, cause := range allCauses() {
			own, ofAccount := fact{s.name, cause}, fact{s.owner, cause}
			guilty := h.guilty[own] || h.guilty[ofAccount]
			exempt := h.promised[own].After(time.Now()) || h.promised[ofAccount].After(time.Now())
			blocked := slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.Reason == cause || b.Incident == cause })
			switch {
			case blocked != (guilty && !exempt):
				h.t.Fatalf("%s: %v for %s: has the cause %t, exempt %t, blocked %t", time.Now().Format(time.TimeOnly), s, cause, guilty, exempt, blocked)
			case guilty && exempt:
				h.kept[cause]++
			case guilty && h.promised[own].Equal(time.Now()):
				h.expired[cause]++
			}
		}
	}
}
