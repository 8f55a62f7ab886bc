package successor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// bed is a fleet whose leader has the feature.
type bed struct {
	*apitest.Fleet
	t    *testing.T
	work *worker
	end  func()
}

func run(t *testing.T, test func(b *bed)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &bed{Fleet: apitest.New(t), t: t, end: func() {}}
		b.lead()
		defer func() { b.end() }()
		test(b)
	})
}

// lead ends the present leader, and starts another one without its memory.
func (b *bed) lead() {
	b.end()
	n := featuretest.Node(b, feature.Node{})
	b.work = &worker{node: n, memory: newMemory()}
	ctx, cancel := context.WithCancel(b.t.Context())
	ended := make(chan error)
	go func() { ended <- b.work.memory.run(ctx, &n) }()
	go func() { ended <- b.work.run(ctx) }()
	b.end = func() {
		cancel()
		if err := errors.Join(<-ended, <-ended); err != nil {
			b.t.Error(err)
		}
	}
	synctest.Wait()
}

// see reports a VM like its node does.
func (b *bed) see(id, name string, mac byte, address string) {
	b.Apply(fsm.ObserveVM{ID: id, Name: name, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
		NICs: []fsm.NIC{{MAC: fsm.MAC{2, mac}, Tap: "tap-" + id, Addresses: []netip.Addr{netip.MustParseAddr(address)}}}})
	synctest.Wait()
}

func (b *bed) remove(id string) {
	for _, phase := range []fsm.Phase{fsm.PhaseGone, fsm.PhaseRemoved} {
		b.Apply(fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: phase, Epoch: 1})
	}
	synctest.Wait()
}

// blocked returns the open blocks on a VM: reason, actor and note.
func (b *bed) blocked(vm string) string {
	var all []string
	for _, block := range slices.Collect(b.View().OpenOn(fsm.Target{VM: vm})) {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s by %s %s", block.Reason, block.Actor, block.Note)))
	}
	return strings.Join(all, "; ")
}

func (b *bed) owner(vm string) string {
	found, _ := b.View().VM(vm)
	return found.Owner
}

func (b *bed) block(actor string, op fsm.AddBlock) string {
	b.t.Helper()
	res, err := b.Propose(b.t.Context(), fsm.Command{Actor: actor, Op: op})
	if err != nil || res.Err != nil {
		b.t.Fatal(err, res.Err)
	}
	return res.Block.ID
}

func (b *bed) problem() string { text, _ := b.work.open.Load().(string); return text }

func (b *bed) call(method, path, body string, status int) (s Successors) {
	b.t.Helper()
	api, err := httpapi.New(api.Options{Backend: b, Routes: b.work.routes()})
	if err != nil {
		b.t.Fatal(err)
	}
	req := httptest.NewRequest(method, path, strings.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	req.Header.Set("Content-Type", "application/json")
	res := httptest.NewRecorder()
	api.Handler().ServeHTTP(res, req)
	if res.Code != status {
		b.t.Fatalf("%s %s: %d %s", method, path, res.Code, res.Body)
	}
	if err := json.Unmarshal(res.Body.Bytes(), &s); err != nil {
		b.t.Fatal(err)
	}
	synctest.Wait()
	return s
}

// TestWhoeverBlockedIsAsked: a new VM has the name, the MAC address or the IP address of a deleted one. The blocks of the old one are a
// problem until a person transfers them, or decides that the VMs have nothing to do with each other.
func TestWhoeverBlockedIsAsked(t *testing.T) {
	for same, heir := range map[string]func(b *bed){
		"name":         func(b *bed) { b.see("new", "guest4", 9, "192.0.2.9") },
		"mac":          func(b *bed) { b.see("new", "web", 4, "192.0.2.9") },
		"address":      func(b *bed) { b.see("new", "web", 9, "192.0.2.4") },
		"name,address": func(b *bed) { b.see("new", "guest4", 9, "192.0.2.4") },
	} {
		run(t, func(b *bed) {
			b.see("other", "guest4", 7, "192.0.2.7") // was there before
			time.Sleep(2 * remembered)
			b.see("old", "guest4", 4, "192.0.2.4")
			b.Apply(fsm.DeclareVM{ID: "old", Owner: "acct-42"})
			b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}, Reason: "abuse"})
			b.remove("old")
			if b.problem() != "" {
				t.Errorf("%s: nothing has come in place of the VM, and the problem is %q", same, b.problem())
			}
			b.lead()
			heir(b)
			const want = "(new) has replaced old, but is not blocked by b1 and has no owner (before: acct-42)"
			if text := b.problem(); !strings.Contains(text, want) {
				t.Errorf("%s: the problem is %q", same, text)
			}
			s := b.call("GET", "/v1/successors", "", 200).Items
			if len(s) != 1 || strings.Join(s[0].Same, ",") != same || s[0].State != stateAsked {
				t.Errorf("%s: listed are %+v", same, s)
			}
			if got := b.blocked("new"); got != "" {
				t.Errorf("%s: nobody has answered yet, and %s blocks it", same, got)
			}
			b.call("POST", "/v1/successors/new/accept", "", 200)
			if got := b.blocked("new"); got != "abuse by token:staff" || b.owner("new") != "acct-42" || b.problem() != "" {
				t.Errorf("%s: %q blocks the VM of %q; the problem is %q", same, got, b.owner("new"), b.problem())
			}
			b.call("POST", "/v1/successors/new/accept", "", 200) // a retry
			b.call("POST", "/v1/successors/other/accept", "", 404)
		})
	}
}

func TestDecline(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 4, "192.0.2.4")
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}})
		b.remove("old")
		b.see("new", "web", 9, "192.0.2.9")
		b.call("POST", "/v1/successors/web/decline", "", 200)
		b.see("next", "web", 8, "192.0.2.8")
		if b.problem() != "" || b.blocked("new")+b.blocked("next") != "" {
			t.Errorf("after it was declined, the problem is %q", b.problem())
		}
	})
}

// TestBlocksFollow: if the setting allows it, the owner and all blocks that were not lifted are transferred at once. Each block is copied
// once, without changes.
func TestBlocksFollow(t *testing.T) {
	run(t, func(b *bed) {
		if s := b.call("PUT", "/v1/successors", `{"follow":["name"]}`, 200); !slices.Equal(s.Follow.Follow, []string{"name"}) {
			t.Errorf("the setting is %v", s.Follow)
		}
		b.see("vm1", "guest4", 1, "192.0.2.4")
		b.Apply(fsm.DeclareVM{ID: "vm1", Owner: "acct-42"})
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{Account: "acct-42"}, Reason: "legal"})
		end := time.Now().Add(72 * time.Hour).UTC()
		b.block("token:billing", fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Reason: "unpaid", Note: "invoice 17"})
		b.block("token:staff", fsm.AddBlock{
			Target: fsm.Target{VM: "vm1"}, Reason: "maintenance", StartsAt: end.Add(-time.Hour), EndsAt: end, ConfirmWithin: time.Minute,
		})
		lifted := b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Reason: "abuse"})
		b.Apply(fsm.LiftBlock{ID: lifted})

		b.see("vm2", "guest4", 2, "192.0.2.4")         // before the old one is known to be gone
		b.Set(func() { b.FailAfter = fsm.ErrUnknown }) // the leader never learns whether a write was done
		for _, phase := range []fsm.Phase{fsm.PhaseGone, fsm.PhaseRemoved} {
			op := fsm.ObserveVM{ID: "vm1", Kind: "kvm", Node: "n1", Phase: phase, Epoch: 1}
			_, _ = b.Propose(t.Context(), fsm.Command{Actor: "node:n1", Op: op})
		}
		time.Sleep(time.Minute)
		b.Set(func() { b.FailAfter = nil })
		time.Sleep(time.Minute)
		const want = "unpaid by token:billing invoice 17; maintenance by token:staff"
		if got := b.blocked("vm2"); got != want || b.owner("vm2") != "acct-42" || b.problem() != "" {
			t.Errorf("%q blocks the VM of %q, want %q; the problem is %q", got, b.owner("vm2"), want, b.problem())
		}
		for block := range b.View().OpenOn(fsm.Target{VM: "vm2"}) {
			start := end.Add(-time.Hour)
			same := block.EndsAt.Equal(end) && block.StartsAt.Equal(start) && block.ConfirmBy.Equal(start.Add(time.Minute))
			if block.Reason == "maintenance" && !same {
				t.Errorf("the agreed block has changed its times: %+v", block)
			}
		}
		if vm, _ := b.View().VM("vm2"); b.View().Restriction(vm).Level != fsm.CutOff {
			t.Error("the block of the account does not apply to the new VM")
		}

		// The customer pays, and installs the VM once more.
		for block := range b.View().OpenOn(fsm.Target{VM: "vm2"}) {
			if block.Reason == "unpaid" {
				b.Apply(fsm.LiftBlock{ID: block.ID})
			}
		}
		b.lead()
		b.remove("vm2")
		b.see("vm3", "guest4", 3, "192.0.2.4")
		if got := b.blocked("vm3"); got != "maintenance by token:staff" || b.owner("vm3") != "acct-42" {
			t.Errorf("after the payment, %q blocks the next VM of %q", got, b.owner("vm3"))
		}
	})
}

// TestWhatCannotFollow: if a block can't be transferred, the problem names the reason.
func TestWhatCannotFollow(t *testing.T) {
	run(t, func(b *bed) {
		b.call("PUT", "/v1/successors", `{"follow":["address"]}`, 200)
		b.see("old", "a", 1, "192.0.2.4")
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}})
		b.remove("old")
		b.Apply(fsm.DeclareVM{ID: "new"})
		b.Apply(fsm.PutProtected{VM: "new", Note: "router"})
		b.see("new", "b", 2, "192.0.2.4")
		if text := b.problem(); !strings.Contains(text, "router") {
			t.Errorf("the problem is %q", text)
		}
	})
}

// TestAnOwnerIsMissing: a VM without an owner has replaced one that had an owner. That is reported once the panel has had time to set an
// owner, and until it does.
func TestAnOwnerIsMissing(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 1, "192.0.2.1")
		b.Apply(fsm.DeclareVM{ID: "old", Owner: "acct-1"})
		b.remove("old")
		b.see("new", "web", 2, "192.0.2.2")
		early := b.problem()
		time.Sleep(ownerPatience + 2*lookEvery)
		late := b.problem()
		b.Apply(fsm.DeclareVM{ID: "new", Owner: "acct-2"})
		time.Sleep(2 * lookEvery)
		if early != "" || !strings.HasSuffix(late, "but has no owner (before: acct-1)") || b.problem() != "" {
			t.Errorf("the problem is %q, then %q, and with an owner %q", early, late, b.problem())
		}
	})
}

// TestAVMThatComesBack: it is the same VM, and not the successor of another one with its name.
func TestAVMThatComesBack(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 1, "192.0.2.1")
		b.see("other", "web", 2, "192.0.2.2")
		time.Sleep(2 * remembered)
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}})
		b.remove("other")
		b.remove("old")
		b.see("other", "web", 2, "192.0.2.2")
		if b.problem() != "" {
			t.Errorf("the problem is %q", b.problem())
		}
	})
}

// TestAnotherCustomer: the address of a deleted VM goes to a VM of another customer.
func TestAnotherCustomer(t *testing.T) {
	run(t, func(b *bed) {
		b.call("PUT", "/v1/successors", `{"follow":["address"]}`, 200)
		b.see("old", "a", 1, "192.0.2.4")
		b.Apply(fsm.DeclareVM{ID: "old", Owner: "acct-1"})
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}})
		b.remove("old")
		b.Apply(fsm.DeclareVM{ID: "new", Owner: "acct-2"})
		b.see("new", "b", 2, "192.0.2.4")
		if b.blocked("new") != "" || b.problem() != "" || b.owner("new") != "acct-2" {
			t.Errorf("%q blocks another customer's VM; the problem is %q", b.blocked("new"), b.problem())
		}
	})
}

// TestTheOldestAreForgotten deletes more VMs than the state may remember. Those that were forgotten must not be written again.
func TestTheOldestAreForgotten(t *testing.T) {
	b, departed := apitest.New(t), map[string]departure{}
	remove := func(count int) {
		var all []fsm.Op
		for range count {
			id := fmt.Sprintf("vm%06d", len(departed))
			departed[id] = departure{}
			all = append(all, fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1}, fsm.DeclareVM{ID: id, Owner: "acct"},
				fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
		}
		for ops := range slices.Chunk(all, 9000) {
			b.Apply(fsm.Batch{Ops: ops})
		}
	}
	for _, more := range []int{maxFormers + 2, 3} {
		remove(more)
		rounds := 0
		next := func() []step { return plan((&belongings{view: b.View()}), nil, departed, time.Now()) }
		for steps := next(); len(steps) > 0; steps = next() {
			if rounds++; rounds > 2 {
				t.Fatalf("after 2 rounds, there are %d more steps", len(steps))
			}
			for _, s := range steps {
				b.Apply(fsm.Batch{Ops: s.ops, Atomic: true})
			}
		}
		stored := slices.Collect(b.View().Objects(kindFormer.Name()))
		if oldest := fmt.Sprintf("vm%06d", len(departed)-maxFormers); len(stored) != maxFormers || stored[0].ID != oldest {
			t.Fatalf("%d VMs are remembered, and the oldest is %s, want %s", len(stored), stored[0].ID, oldest)
		}
	}
}

func TestTheQuestionMovesToACloserVM(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 1, "192.0.2.1")
		b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "old"}, Reason: fsm.ReasonAbuse})
		b.see("namesake", "web", 2, "192.0.2.2")
		b.remove("old")
		b.see("new", "web", 3, "192.0.2.1")
		if f, _ := kindFormer.Get(b.View(), "old"); f.State != stateAsked || f.VM != "new" {
			t.Errorf("the record is %+v", f)
		}
	})
}
