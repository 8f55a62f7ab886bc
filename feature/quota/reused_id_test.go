package quota

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// reuse reports another VM under the id of a destroyed one, as its node does.
func (h *hoster) reuse(id, owner string) {
	old, _ := h.View().VM(id)
	h.Apply(fsm.ObserveVM{ID: id, Node: "n2", Phase: fsm.PhaseRunning, Epoch: old.Epoch,
		Reuse: &fsm.Reuse{Owner: owner, Settings: objects.OfLife(h.View(), id), Revision: old.Revision}})
}

func TestInvoicesKeepTheLivesOfAnIDApart(t *testing.T) {
	const ended = "ann/web 03-01..03-25 30 of 20+0"
	for name, c := range map[string]struct {
		reported, later string
		blocked         bool
		invoice         []string
	}{
		"another owner":        {"bob", "bob", false, []string{ended, "bob/ 03-01..04-01 7 of 0+0"}},
		"another owner, later": {"", "bob", false, []string{"/web 03-01..04-01 2 of 0+0", ended, "bob/ 03-01..04-01 5 of 0+0"}},
		"same owner":           {"ann", "ann", true, []string{"ann/web 03-01..04-01 37 of 20+0"}},
		"same owner, later":    {"", "ann", true, []string{"ann/web 03-01..04-01 37 of 20+0"}},
		"undecided":            {"", "", true, []string{"/web 03-01..04-01 7 of 0+0", marchOfWeb}},
	} {
		t.Run(name, func(t *testing.T) {
			withHoster(t, func(h *hoster) {
				h.create("web", "ann")
				h.setQuota("vm:web", state.QuotaTerms{Bytes: 20, Then: state.ThenBlock})
				h.send("web", 30)
				h.enforce()
				h.destroy("web")
				h.Apply(fsm.ArchiveVM{ID: "web"})
				h.enforce()
				h.reuse("web", c.reported)
				h.send("web", 2)
				h.sell("web", c.later)
				h.send("web", 5)
				h.enforce()
				h.wantInvoice("2027-03", c.invoice...)
				if blocked := len(openBlocks(h.View())[fsm.Target{VM: "web"}]) > 0; blocked != c.blocked {
					h.t.Errorf("blocked is %t", blocked)
				}
			})
		})
	}
}

func TestAQuotaAppliesWhileTheOwnerIsUnconfirmed(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 20, Then: state.ThenBlock})
		h.send("web", 15)
		h.reuse("web", "")
		h.send("web", 15)
		h.enforce()
		if len(openBlocks(h.View())) != 1 {
			h.t.Error("a new MAC address has freed the VM from its quota")
		}
	})
}

func TestTheNextVMWithAnIDStartsWithoutTraffic(t *testing.T) {
	for name, replace := range map[string]func(*hoster){
		"vm rm": func(h *hoster) { h.forget("web"); h.idle(); h.create("web", "") },
		"reused": func(h *hoster) {
			h.Apply(fsm.ReplaceVM{ID: "web", Settings: objects.OfLife(h.View(), "web")})
			h.create("web", "")
		},
	} {
		for _, hadQuota := range []bool{false, true} {
			for _, owner := range []string{"", "bob"} {
				withHoster(t, func(h *hoster) {
					terms := state.QuotaTerms{Bytes: 20, Then: state.ThenBlock}
					h.create("web", "")
					h.setQuota("account:other", terms) // so that the fleet counts
					if hadQuota {
						h.setQuota("vm:web", terms)
					}
					h.send("web", 15)
					h.destroy("web")
					h.idle()
					replace(h)
					h.sell("web", owner)
					h.setQuota("vm:web", terms)
					for blocks := range 2 {
						h.send("web", 15)
						h.enforce()
						if got := len(openBlocks(h.View())); got != blocks {
							h.t.Errorf("%s, earlier quota %t, owner %q: %d blocks, want %d", name, hadQuota, owner, got, blocks)
						}
					}
				})
			}
		}
	}
}

func TestALineNeverHasTheNameOfTheNextCustomersVM(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.destroy("web")
		h.reuse("web", "")
		h.send("web", 2)
		h.sell("web", "bob")
		h.Apply(fsm.ObserveVM{ID: "web", Name: "bobs-shop", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
		h.wantInvoice("2027-03", "/web 03-01..04-01 2 of 0+0", "ann/web 03-01..03-25 30 of 20+0")
		for _, l := range h.invoice("2027-03") {
			if l.Name == "bobs-shop" {
				h.t.Errorf("the line of %q has the name of bob's VM", l.Account)
			}
		}
	})
}

// order stores the service of a client's new machine, which has the id of their earlier one.
func (h *hoster) order(id string, at time.Time) {
	vm, _ := h.View().VM(id)
	h.Apply(syncstate.Read(h.View(), "token:shop", fsm.ReasonUnpaid).PutService(syncstate.Service{
		ID: "2", Client: vm.Owner, Name: id, State: syncstate.Active, Match: syncstate.Bound, VM: id, Life: vm.Life,
		QuotaFrom: at.Truncate(time.Millisecond),
	}))
}

func TestALateQuotaCountsAllTrafficSinceTheNewOrder(t *testing.T) {
	withHoster(t, func(h *hoster) {
		terms := state.QuotaTerms{Bytes: 20, Then: state.ThenBlock}
		h.create("web", "ann")
		h.setQuota("account:other", terms) // so that the fleet counts
		h.send("web", 7)
		h.order("web", h.now().Add(time.Minute)) // by a clock that is ahead
		h.send("web", 8)
		h.skip(time.Hour)
		h.send("web", 15)
		h.setQuota("vm:web", terms)
		h.enforce() // begins the order's period
		for blocks := range 2 {
			h.enforce()
			if got := len(openBlocks(h.View())); got != blocks {
				h.t.Errorf("after %d bytes of the new machine: %d blocks, want %d", 15+5*blocks, got, blocks)
			}
			h.send("web", 5)
		}
	})
}
