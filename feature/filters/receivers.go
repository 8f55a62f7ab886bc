package filters

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
)

// receiverID identifies a VM that has filters of its own, or else all VMs that have only those of some accounts.
type receiverID struct{ vm, accounts string }

// receiver has the chain to which the maps lead for some VMs. Its name does not depend on the filters, so that a new one leaves the
// elements of a large account alone.
type receiver struct {
	chain   table.Chain
	targets [][]*filter // from which the chain was made
	use
}

// addReceivers fills the maps that lead to the chains of VMs, and adds these chains.
func (l *layout) addReceivers() {
	local, elsewhere, taps := []jump(nil), make([]jump, 0, len(l.to.jumps)+1), l.tapsOfGuests()
	for _, m := range l.plan.Members {
		guest, first := l.plan.Guests[m.VM], len(local)
		l.nics = append(l.nics, guest.Matches...)
		for _, c := range slices.Concat(guest.Matches, guest.AtBoot) {
			l.chainOf[m.VM] = l.useReceiver(m, true)
			if j := jumpOf(c, l.chainOf[m.VM]); !slices.Contains(local[first:], j) {
				local = append(local, j)
			}
		}
		if len(guest.AtBoot) > 0 { // a guest that libvirt's hook has added has none
			continue
		}
		for _, c := range m.Ahead {
			if c.Key != restrict.ByInterface || !taps[c.Element] {
				elsewhere = append(elsewhere, jumpOf(c, l.useReceiver(m, c.Key != restrict.ByMAC)))
			}
		}
	}
	l.to.set(append(local, elsewhere...))
}

func (l *layout) tapsOfGuests() map[string]bool {
	taps := make(map[string]bool, len(l.plan.Guests))
	for _, g := range l.plan.Guests {
		for _, c := range g.Matches {
			taps[c.Interface()] = true
		}
	}
	return taps
}

// useReceiver returns the name of a VM's chain, and has the tables declare it with the chains that it calls; see use.
func (l *layout) useReceiver(m *restrict.Member, everywhere bool) string {
	own, id := l.ofVM[m.VM], receiverID{vm: m.VM}
	if own == nil {
		id = receiverID{accounts: strings.Join(m.Accounts, "\x00")}
	}
	r := l.receivers[id]
	if r == nil {
		r = &receiver{chain: table.Chain{Name: nameFor("vm", id.vm+"\x00"+id.accounts)}}
		l.receivers[id] = r
	}
	if r.round != l.round {
		targets := make([][]*filter, 0, 1+len(m.Accounts))
		if own != nil {
			targets = append(targets, own)
		}
		for _, account := range m.Accounts {
			targets = append(targets, l.ofAccount[account])
		}
		if !slices.EqualFunc(r.targets, targets, slices.Equal) {
			r.targets, r.chain.Rules = targets, rulesOfVM(targets)
		}
	}
	if l.call(&r.chain, &r.use, everywhere) {
		for _, filters := range r.targets {
			for _, f := range filters {
				l.call(&f.test, &f.use, everywhere)
			}
		}
	}
	return r.chain.Name
}

// use says which tables have a chain. Only the bridge's table can recognize a VM by its MAC address, and most VMs of other nodes have no
// other match. The kernel checks all chains that a table can reach after each change, so the other tables lack theirs.
type use struct {
	round      uint64 // the last that has used it
	everywhere bool   // in that round
}

// usedChain is a chain of this round.
type usedChain struct {
	*table.Chain
	*use
}

// call notes that a chain is used in this round, and reports whether that adds it to a table.
func (l *layout) call(c *table.Chain, u *use, everywhere bool) bool {
	if u.round != l.round {
		*u, l.used = use{l.round, everywhere}, append(l.used, usedChain{c, u})
		return true
	}
	added := everywhere && !u.everywhere
	u.everywhere = u.everywhere || everywhere
	return added
}
