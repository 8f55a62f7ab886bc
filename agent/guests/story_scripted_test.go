package guests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// These stories need events that the generated ones lack, or a billing system with a past.

// playScript runs a story that begins with a running VM, of which billing has reported nothing yet.
func playScript(t *testing.T, script func(*play)) { playScriptIn(t, "proxmox", script) }

func playScriptIn(t *testing.T, world string, script func(*play)) {
	withStoryFleet(t, func(f *storyFleet) {
		p := &play{storyFleet: f, truth: newTruth(worldNamed(world)), used: map[string]uint64{}}
		p.perform(func() { script(p) })
		if len(p.faults) > 0 {
			p.t.Error(strings.Join(p.faults, "; "))
		}
	})
}

func (p *play) blockForAbuse() {
	p.ask("POST /v1/blocks", `{"target":{"vm":%q},"reason":"abuse"}`, p.guest.ID)
}

func (p *play) expect(when, owner string, blocked bool) {
	p.work()
	facts := p.observe(p.guest.ID)
	if got := p.vm(p.guest.ID).Owner; got != p.account(owner) || (facts["abuse"] || facts["unpaid"]) != blocked {
		p.fault("%s, the owner is %q, and the VM has %v", when, got, facts)
	}
}

func TestADeclinedIDStaysAwayFromTheEarlierClient(t *testing.T) {
	playScript(t, func(p *play) {
		p.newOrder()
		p.startCron()
		p.blockForAbuse()
		p.remove()
		p.guest = p.build("same-id", 2)
		p.idle(time.Minute)
		p.start()
		p.idle(time.Minute)
		p.ask("POST /v1/successors/"+p.guest.ID+"/decline", "")
		for _, pause := range []time.Duration{35 * time.Minute, oneDay} {
			p.idle(pause)
			p.expect("after "+pause.String(), "", false)
		}
		if !p.namedIn("service_unbound") {
			p.fault("status does not name the service without a VM")
		}
		p.set(p.service, "suspended")
		p.expect("after the earlier client's suspension", "", false)
	})
}

func TestAForgottenOrderDoesNotGetACanceledVM(t *testing.T) {
	playScript(t, func(p *play) {
		p.service = &order{ID: "2", Client: p.account("ann"), VM: p.guest.ID, State: "active"}
		p.orders = []*order{{ID: "1", Client: p.account("zed"), VM: p.guest.ID, State: "suspended"}, p.service}
		p.startCron()
		p.idle(time.Hour)
		p.expect("after the first reports", "ann", false)
		p.set(p.service, "ended")
		p.idle(35 * time.Minute)
		p.expect("after the cancellation", "ann", false)
	})
}

func TestStatusNamesADebtorsVMThatAnotherOrderNowMeans(t *testing.T) {
	playScript(t, func(p *play) {
		p.newOrder()
		p.startCron()
		p.client = "bob"
		p.orderSecondVM()
		p.idle(2 * time.Hour)
		p.orders[1].VM = p.guest.ID
		p.idle(time.Hour)
		p.set(p.service, "suspended")
		p.idle(35 * time.Minute)
		p.expect("after the suspension", "ann", true)
		if !p.namedIn("sync_refused") {
			p.fault("status does not name the blocked VM")
		}
	})
}

func TestALiftedBlockDoesNotReturnWithTheFirstID(t *testing.T) {
	for _, lifted := range []bool{false, true} {
		playScript(t, func(p *play) {
			p.newOrder()
			p.startCron()
			first := p.guest.ID
			p.blockForAbuse()
			p.reinstall("new-id", 20*time.Second)
			p.idle(time.Hour)
			for b := range p.View().OpenOn(fsm.Target{VM: p.guest.ID}) {
				if lifted {
					p.ask("DELETE /v1/blocks/"+b.ID, "")
				}
			}
			p.idle(oneDay)
			p.remove()
			p.guest.ID, p.service.VM = first, first
			p.guest = p.build("same-id", 1)
			p.idle(20 * time.Second)
			p.start()
			p.idle(35 * time.Minute)
			p.expect("with the first id", "ann", !lifted)
		})
	}
}

func TestABuyerInDebtGetsTheVMByPaying(t *testing.T) {
	playScript(t, func(p *play) {
		p.newOrder()
		p.startCron()
		seller := p.service
		p.client = "bob"
		p.newOrder()
		p.set(seller, "suspended")
		p.set(p.service, "suspended")
		p.idle(30 * time.Minute)
		p.expect("while both are in debt", "ann", true)
		if !p.namedIn("service_unbound") {
			p.fault("status does not name the VM")
		}
		p.set(p.service, "active")
		p.expect("after the payment", "ann", false)
		p.idle(p.cronEvery)
		p.expect("after the next cron run", "bob", false)
	})
}

func TestADebtorWhoseVMWasOffAtTheFirstReport(t *testing.T) {
	t.Run("by its last address", func(t *testing.T) {
		playScriptIn(t, "libvirt", func(p *play) {
			p.remove()
			p.off, p.state, p.service = true, "suspended", p.orderFor(&p.guest)
			p.set(p.service, "suspended")
			p.powerOn()
		})
	})
	t.Run("by an id that no node has seen", func(t *testing.T) {
		playScriptIn(t, "panel", func(p *play) {
			p.guest = p.build("new-id", p.nextAddress())
			p.off, p.state, p.service = true, "suspended", p.orderFor(&p.guest)
			for query, want := range map[string]int{"by=id&dry_run=true": 1, "by=name": 0} {
				var answer struct{ Blocked int }
				line := fmt.Sprintf(`{"id":"9","vm":%q,"state":"suspended"}`, p.guest.ID)
				err := p.call(p.token, "POST /v1/billing/services?queried_at=2000-01-02T00:00:00Z&"+query, line, &answer)
				if err != nil || answer.Blocked != want || p.vm(p.guest.ID) != nil {
					p.fault("%s blocks %d VMs, and leaves %+v: %v", query, answer.Blocked, p.vm(p.guest.ID), err)
				}
			}
			p.set(p.service, "suspended")
			p.powerOn()
			p.send(p.token, true, p.service)
			p.expect("after its start", "ann", true)
		})
	})
}
