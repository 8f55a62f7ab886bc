package guests

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// addressEvents give the machine another address, and its old one to a paying newcomer.
func addressEvents() []*storyEvent {
	possible := func(t *truth) bool { return t.live() && !t.hasNewcomer }
	means := func(t *truth) { t.hasNewcomer = true }
	return []*storyEvent{
		{name: "change-address", needsCron: true, possible: possible, means: means, do: (*play).changeAddress},
		{name: "change-address:newcomer-off", needsCron: true, means: means,
			possible: func(t *truth) bool { return possible(t) && !t.numbered },
			do: func(p *play) {
				p.changeAddress()
				p.idle(p.catchUpTime())
				p.newcomerOff = true
				p.list(func() { delete(p.listed, p.newcomer.ID) })
			}},
	}
}

func (p *play) nextAddress() byte {
	p.address = max(p.address+1, 4) // 2 and 3 are those of the bystanders
	return p.address
}

func addressOf(vm *inventory.VM) netip.Prefix { return netip.PrefixFrom(vm.NICs[0].Addresses[0], 32) }

// changeAddress edits the order silently, so that the fleet hears of the newcomer's order first.
func (p *play) changeAddress() {
	newcomer := p.build("new-id", p.address)
	p.guest.NICs = slices.Clone(p.guest.NICs)
	p.guest.NICs[0].Addresses = []netip.Addr{p.addressNumbered(p.nextAddress())}
	p.describe(p.service, &p.guest)
	if p.running {
		p.start()
	}
	newcomer.Name = p.account("newcomer")
	p.runFor("zed", newcomer)
	o := p.orderFor(&newcomer)
	o.Client, p.orders = p.account("zed"), append(p.orders, o)
	p.set(o, "active")
	p.work()
	p.newcomer = &newcomer
}

func (p *play) startNewcomer() {
	if p.newcomerOff {
		p.newcomerOff = false
		p.runFor("zed", *p.newcomer)
	}
}

// checkNewcomerIsOnline requires that no block reaches the newcomer, be it through an address that a blocked VM has had before.
func (p *play) checkNewcomerIsOnline(when string) {
	if p.newcomer == nil || p.newcomerOff {
		return
	}
	view, address := p.View(), addressOf(p.newcomer)
	for vm := range view.VMs("") {
		if (vm.ID == p.newcomer.ID || slices.Contains(view.ExclusiveAddresses(vm), address)) && len(view.ApplyingTo(vm)) > 0 {
			p.fault("%s: a block of %.8s cuts off the newcomer", when, vm.ID)
		}
	}
}

// checkAddresses requires that an address leads to the VM that has it now, and to no other.
func (p *play) checkAddresses() (wrong []string) {
	vms := []*inventory.VM{p.newcomer}
	if p.live() && !p.inDoubt() {
		vms = append(vms, &p.guest)
	}
	for _, vm := range vms {
		if vm == nil || p.pending {
			continue
		}
		holders := slices.Collect(p.View().VMsWithin(addressOf(vm)))
		if !slices.Equal(holders, []*fsm.VM{p.vm(vm.ID)}) {
			wrong = append(wrong, "the address of "+vm.Name+" leads to no VM, or to another")
		}
	}
	return wrong
}
