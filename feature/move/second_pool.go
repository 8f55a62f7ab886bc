package move

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// pool returns the addresses that VMs from other networks can get here.
func (c *Config) pool() (all []netip.Prefix, err error) {
	for _, text := range c.Pool {
		p, err := netip.ParsePrefix(text)
		if err != nil || !p.Addr().Is4() || p.Masked() != p || p.Bits() < minPoolBits {
			return nil, fmt.Errorf("pool: %q is not an IPv4 prefix with at most 256 addresses, such as 198.51.100.64/28", text)
		}
		all = append(all, p)
	}
	return all, nil
}

const minPoolBits = 24

// unused returns the addresses of the pool that are free: no VM has them, and no DNS name of a moved VM still leads to them.
func unused(view *fsm.View, pool []netip.Prefix) (left []netip.Addr) {
	taken := map[netip.Addr]bool{}
	for _, l := range state.Links(view) {
		if l.Second != nil {
			taken[l.Second.Address] = true
		}
	}
	for _, move := range migrate.Moves.All(view) {
		taken[move.Second] = true
	}
	for _, p := range pool {
		for a := p.Addr(); p.Contains(a); a = a.Next() {
			used := taken[a]
			for range view.VMsWithin(netip.PrefixFrom(a, a.BitLen())) {
				used = true
			}
			if !used {
				left = append(left, a)
			}
		}
	}
	return left
}

// uniqueSeconds leaves out second addresses that another VM has, too: nodes with the same pool may choose one at the same moment. Then the
// link with the lowest number keeps the address, and giveSecond gives the other VM a new one.
func uniqueSeconds(all []state.StoredLink) []state.StoredLink {
	owners := map[netip.Addr]*state.StoredLink{}
	for i := range all {
		if l := &all[i]; l.Second != nil && (owners[l.Second.Address] == nil || l.Number < owners[l.Second.Address].Number) {
			owners[l.Second.Address] = l
		}
	}
	return onlySeconds(all, func(l *state.StoredLink) bool { return owners[l.Second.Address].VM == l.VM })
}

// grant is a second address for the VM of a link, or the reason why the VM gets none.
type grant struct {
	state.StoredLink
	address netip.Addr
	why     string // "" if there is an address
}

// grants returns a grant for each VM that was moved to a node on request, and that has a link but no second address yet.
func grants(node string, view *fsm.View, all []state.StoredLink, pool []netip.Prefix) (list []grant) {
	for _, l := range all {
		move, asked := migrate.Moves.Get(view, l.VM)
		if l.Away.Node == node && l.Second == nil && l.Gateway == nil && asked && move.To == node && move.State != migrate.Failed {
			list = append(list, grant{StoredLink: l})
		}
	}
	if len(list) == 0 {
		return nil
	}
	left := unused(view, pool)
	for i := range list {
		switch g := &list[i]; {
		case !migrate.AddressOf(view, g.VM).IsValid():
			g.why = "its own IPv4 address is not known"
		case len(left) == 0:
			g.why = "the pool of [move] has no free address"
		default:
			g.address, left = left[0], left[1:]
		}
	}
	return list
}

// giveSecond gives addresses of this node's pool to VMs.
func (m *mover) giveSecond(ctx context.Context, all []state.StoredLink) {
	pool, _ := m.cfg.pool()
	if len(pool) == 0 || !m.caughtUp() {
		return
	}
	for _, g := range grants(m.node.ID, m.node.View(), all, pool) {
		m.extras.Try(ctx, taskSecond+g.ID(), func(ctx context.Context) error {
			if g.why != "" {
				return fmt.Errorf("VM %s has no second address here: %s", g.VM, g.why)
			}
			r, err := m.kernel.Router()
			if err != nil {
				return fmt.Errorf("VM %s has no second address here: %w", g.VM, err)
			}
			m.node.Log.Info("a VM gets a second address", "vm", g.VM, "address", g.address)
			return m.amendLink(ctx, g.Number,
				func(l *state.Link) { l.Second = cmp.Or(l.Second, &state.Second{Address: g.address, Bridge: r.Bridge}) })
		})
	}
}
