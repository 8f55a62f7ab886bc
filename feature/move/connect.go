package move

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// renewAfter is the age at which a link is renewed before a VM uses it again. The leader deletes no link that was renewed less than
// state.IdleTime ago.
const renewAfter = state.IdleTime / 3

// connect returns nil once a link works. It puts a new one into the replicated state if there is none to this node.
func (m *mover) connect(ctx context.Context, l *state.StoredLink) error {
	if l.Away.Node != m.node.ID && l.Gateway == nil && len(l.Spares) == 0 {
		l.Spares = m.firstSpares(ctx, *l)
	}
	if err := m.store(ctx, l); err != nil {
		return err
	}
	if m.works(l.Number) {
		return nil
	}
	if err := m.passesFirewall(ctx, l); err != nil {
		return err
	}
	if err := m.test(ctx, l); err != nil {
		return err
	}
	if err := m.testFullSize(ctx, l, pathRounds/2); err != nil { // an arrival may have only two seconds
		m.setWorks(l.Number, false)
		return err
	}
	return nil
}

// store puts a new link into the replicated state if there is none to this node, or renews the existing one.
func (m *mover) store(ctx context.Context, l *state.StoredLink) error {
	now := m.node.Now().UTC().Truncate(time.Millisecond)
	isNew := l.Away.Node != m.node.ID
	if isNew {
		address, err := m.address(ctx)
		if err != nil {
			return err
		}
		if address.Is4() != l.Home.Address.Is4() {
			return fmt.Errorf("the addresses for tunnels must be of one kind, IPv4 or IPv6, but %s has %v and %s has %v: set address in [move]",
				l.Home.Node, l.Home.Address, m.node.ID, address)
		}
		l.Away, l.Replaces, l.Object = state.End{Node: m.node.ID, Address: address}, "", nil
		if err := m.chooseEncryption(ctx, l); err != nil {
			return err
		}
		if l.Number, err = m.freeNumber(); err != nil {
			return err
		}
		m.node.Log.Info("a VM gets a tunnel to its home segment", "vm", l.VM, "home", l.Home.Node, "bridge", l.Home.Bridge, "link", l.Number)
	}
	if !isNew && !l.Since.Before(now.Add(-renewAfter)) {
		return nil
	}
	l.Since = now
	op := l.Put()
	op.IfRevision = 0 // the VM needs the link, even if the leader has just deleted it
	return m.put(ctx, op)
}

// put stores a link.
func (m *mover) put(ctx context.Context, op fsm.PutObject) error {
	key := ether.NewToken() // the failed home node may be the leader, and only a command with a key is sent again to the next one
	cmd := fsm.Command{Actor: m.actor(), Key: hex.EncodeToString(key[:]), Op: op}
	res, err := m.node.Propose(ctx, cmd)
	return errors.Join(err, refusal(res.Err))
}

// amendLink changes a link as the state has it now. It tries again if another change comes between, and does nothing if the link is gone.
func (m *mover) amendLink(ctx context.Context, number uint32, change func(*state.Link)) (err error) {
	for range rounds {
		found := state.FilterLinks(state.Links(m.node.View()), func(l *state.StoredLink) bool { return l.Number == number })
		if len(found) == 0 {
			return nil
		}
		l := &found[0]
		change(&l.Link)
		_, err = m.node.Commit(ctx, m.actor(), l.Put())
		if _, refused := errors.AsType[*fsm.Error](err); !refused || !loop.Sleep(ctx, protocol.HearTime) {
			break
		}
	}
	return err
}

func refusal(e *fsm.Error) error {
	if e == nil {
		return nil
	}
	return e
}

// againPause is the time between two tests of a link that does not work yet.
const againPause = 10 * time.Millisecond

// test returns nil once frames pass the link in both directions. If it may fall back to clear text, encryption gets half of the time.
func (m *mover) test(ctx context.Context, l *state.StoredLink) error {
	if m.mayFallBack(ctx, l) {
		limited, cancel := context.WithTimeout(ctx, shareOf(ctx, 2, protocol.HearTime))
		err := m.testFrames(limited, l)
		cancel()
		if err == nil {
			return nil
		}
		if err := m.endEncryption(ctx, l, err.Error()); err != nil {
			return err
		}
	}
	return m.testFrames(ctx, l)
}

func (m *mover) testFrames(ctx context.Context, l *state.StoredLink) error {
	socket, err := ether.Listen(ether.TestType, false)
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }()
	for last := error(nil); ; {
		heard, err := m.hearOnce(ctx, socket, l.Entry(), endOf(l.Number))
		if heard {
			if err = m.heardAtHome(ctx, l); err == nil {
				m.setWorks(l.Number, true)
				return nil
			}
		} else if err == nil {
			err = m.nothingArrivesHere(l)
		}
		if last == nil || !m.outOfTime(ctx) { // prefer an earlier error to one that the timeout caused
			last = err
		}
		if l.Encrypted.Any() {
			m.hurry(l.Home.Node)
		}
		if !loop.Sleep(ctx, againPause) {
			return last
		}
	}
}

// heardAtHome returns nil if the home node receives what this node sends into the link.
func (m *mover) heardAtHome(ctx context.Context, l *state.StoredLink) error {
	q := hearAtHome(l)
	heard, err := m.arrives(ctx, l.Home.Node, q, func() error { return ether.Send(l.SegmentName(), q.Token.Frame) })
	if err == nil && !heard {
		return m.nothingArrivesAtHome(l)
	}
	return err
}

// hearAtHome returns a question that lets the home node listen for a new token where frames leave the link.
func hearAtHome(l *state.StoredLink) protocol.HearQuestion {
	q := protocol.HearQuestion{Token: ether.NewToken()}
	if l.Gateway != nil {
		q.Link = l.Number
	}
	return q
}

// lossError is the result of a test whose frames have not arrived. Other errors mean that a test has no result.
type lossError string

func (e lossError) Error() string { return string(e) }

func (m *mover) nothingArrivesAtHome(l *state.StoredLink) error {
	return lossError(fmt.Sprintf("no packet from here arrives at UDP port %d of %s%s", l.Port, l.Home.Address, m.hintIfEncrypted(l)))
}

func (m *mover) nothingArrivesHere(l *state.StoredLink) error {
	return lossError(fmt.Sprintf("no packet from UDP port %d of %s arrives here%s", l.Port, l.Home.Address, m.hintIfEncrypted(l)))
}

func (m *mover) hintIfEncrypted(l *state.StoredLink) string {
	if l.Encrypted.Any() {
		return cmp.Or(m.routeHint(l), firewallHint(l))
	}
	return ""
}

// freeNumber returns the number of a new link. If two nodes choose the same one at the same moment, one link overwrites the other, and the
// node whose link is lost makes a new one.
func (m *mover) freeNumber() (uint32, error) {
	taken := state.Links(m.node.View())
	for {
		n, err := rand.Int(rand.Reader, big.NewInt(state.MaxNumber))
		if err != nil {
			return 0, err
		}
		number := uint32(n.Uint64()) + 1
		if !slices.ContainsFunc(taken, func(l state.StoredLink) bool { return l.Number == number }) {
			return number, nil
		}
	}
}

// address returns the address at which other nodes reach this one's end of links.
func (m *mover) address(ctx context.Context) (netip.Addr, error) {
	a, host := m.configured()
	if a.IsValid() {
		return a, nil
	}
	found, err := m.resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("address of %s for tunnels: %w", m.node.ID, err)
	}
	return found[0].Unmap(), nil
}

// configured returns this node's address for links, or a host name if the config has only that.
func (m *mover) configured() (a netip.Addr, host string) {
	if a, err := netip.ParseAddr(m.cfg.Address); err == nil {
		return a.Unmap(), ""
	}
	if self, known := m.node.View().Node(m.node.ID); known {
		host, _, _ = net.SplitHostPort(self.Address)
	}
	a, _ = netip.ParseAddr(host)
	return a.Unmap(), host
}

// remove deletes a link from the replicated state, unless it was renewed.
func (m *mover) remove(ctx context.Context, l *state.StoredLink) error {
	res, err := m.node.Propose(ctx, fsm.Command{Actor: m.actor(), Op: l.Delete()})
	if res.Err != nil && res.Err.Code == fsm.CodeNotFound {
		return err
	}
	return errors.Join(err, refusal(res.Err))
}
