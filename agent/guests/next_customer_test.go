package guests

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

func TestAVMWithNothingButTheNumberInCommonIsOnline(t *testing.T) {
	first := machine(reusedID, "", 1)
	for name, c := range map[string]struct {
		change   func(h *hosting, next *inventory.VM)
		inherits bool
	}{
		"nothing in common": {func(*hosting, *inventory.VM) {}, false},
		"a container":       {func(_ *hosting, next *inventory.VM) { next.Fingerprint = "" }, false},
		"the same name":     {func(_ *hosting, next *inventory.VM) { next.Name = first.Name }, true},
		"the same UUID":     {func(_ *hosting, next *inventory.VM) { next.Fingerprint = first.Fingerprint }, true},
		"the same MAC":      {func(_ *hosting, next *inventory.VM) { next.NICs = first.NICs }, true},
		"the same address":  {func(_ *hosting, next *inventory.VM) { next.NICs[0].Addresses = []netip.Addr{annsAddress[0].Addr()} }, true},
		"a legal block": {func(h *hosting, _ *inventory.VM) {
			h.Apply(fsm.AddBlock{Target: fsm.Target{VM: reusedID}, Reason: fsm.ReasonLegal})
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withHosting(t, func(h *hosting) {
				h.blockedVMOfAnn(first)
				h.destroy(reusedID)
				next := machine(reusedID, "", 2)
				c.change(h, &next)
				h.start(next)
				if h.cutOff(reusedID) != c.inherits || !strings.Contains(h.problems(), "blocked by b1") {
					t.Errorf("cut off: %t; problems: %q", h.cutOff(reusedID), h.problems())
				}
			})
		})
	}
}

func TestAnOwnerAnswersTheQuestionAboutAnotherMachine(t *testing.T) {
	for _, owner := range []string{"ann", "bob"} {
		withHosting(t, func(h *hosting) {
			h.blockedVMOfAnn(machine(reusedID, "ann", 1))
			h.destroy(reusedID)
			h.start(machine(reusedID, "", 2))
			h.start(machine(reusedID, owner, 2))
			h.wantInherited(reusedID, owner, owner == "ann")
		})
	}
}

// replaceUnderSameID deletes the machine, and starts one with its id and another name.
func (p *play) replaceUnderSameID(address byte) {
	p.remove()
	p.idle(time.Minute)
	p.guest = p.build("same-id", address)
	p.guest.Name = "other"
	p.start()
	p.work()
}

func TestStaffDecideAboutAnotherMachineWithTheSameNumber(t *testing.T) {
	for _, verb := range []string{"accept", "decline"} {
		playScriptIn(t, "no-owners", func(p *play) {
			p.startCron()
			p.blockForAbuse()
			p.replaceUnderSameID(2)
			p.idle(2 * oneDay)
			p.expect("before the answer", "", false)
			p.ask("POST /v1/successors/"+p.guest.ID+"/"+verb, "")
			p.expect("after "+verb, "", verb == "accept")
			if p.asked() {
				p.fault("the question is still open")
			}
		})
	}
}

func TestAnAddressOrAServiceKeepsTheBlockOfAReusedNumber(t *testing.T) {
	playScriptIn(t, "no-owners", func(p *play) {
		p.startCron()
		p.blockForAbuse()
		p.replaceUnderSameID(p.address)
		p.idle(time.Hour)
		p.expect("with the same address", "", true)
	})
	for state, staysBlocked := range map[string]bool{"active": true, "ended": false} {
		playScriptIn(t, "no-owners", func(p *play) {
			p.newOrder()
			p.startCron()
			p.blockForAbuse()
			p.set(p.service, state)
			p.replaceUnderSameID(2)
			p.expect("before billing's report", "", true)
			p.idle(time.Hour)
			p.expect("with a service that is "+state, "", staysBlocked)
		})
	}
}

func TestABlockOnAnAddressEndsForTheNextClient(t *testing.T) {
	for name, c := range map[string]struct {
		options, client, state string
		keepsVM, ends          bool
		pause                  time.Duration
	}{
		"the next client":     {client: "bob", state: "ended", ends: true},
		"two months later":    {client: "bob", state: "ended", pause: 60 * oneDay, ends: true},
		"while held":          {options: `,"while_held":true`, client: "bob", state: "ended", ends: true},
		"kept on the address": {options: `,"while_held":false`, client: "bob", state: "ended"},
		"legal":               {options: `,"reason":"legal"`, client: "bob", state: "ended"},
		"the same client":     {client: "ann", state: "ended"},
		"a live service":      {client: "bob", state: "active"},
		"the VM still runs":   {client: "bob", state: "ended", keepsVM: true},
	} {
		for _, setOwners := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				playScriptIn(t, "panel", func(p *play) {
					p.setOwners = setOwners
					p.ask("PATCH /v1/vms/"+p.guest.ID, `{"addresses":[]}`)
					p.newOrder()
					p.startCron()
					address := addressOf(&p.guest)
					p.ask("POST /v1/blocks", `{"target":{"prefix":%q}%s}`, address, c.options)
					if !c.keepsVM {
						p.remove()
					}
					p.set(p.service, c.state)
					p.idle(time.Minute + c.pause)
					p.client, p.guest = c.client, p.build("new-id", p.address)
					p.guest.Name = "other"
					unaddressed := p.guest
					unaddressed.NICs = slices.Clone(p.guest.NICs)
					unaddressed.NICs[0].Addresses = nil
					p.list(func() { p.listed[p.guest.ID] = unaddressed })
					p.newOrder()
					p.work()
					p.work()
					if b, _ := p.View().Block("b1"); (b.State == fsm.BlockEnded) != c.ends {
						p.fault("with set_owners=%t, the block is %s", setOwners, b.State)
					}
					if c.ends && !slices.Contains(p.vm(p.guest.ID).HeldAddresses(), address) {
						p.fault("the next client's address is not known")
					}
				})
			})
		}
	}
}
