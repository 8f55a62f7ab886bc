package move

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/util/loop"
)

// In a trial, two nodes without a link are WireGuard peers for a few seconds, and send each other packets like those of a link.

const (
	// trialLease is how long a node keeps the peer of a trial after its last frame, and trialTime limits a trial.
	trialLease, trialTime = 5 * time.Second, 10 * time.Second
	// handshakeRounds is how many frames are sent before a handshake counts as failed.
	handshakeRounds = 3 * pathRounds
)

// These errors end a trial with a result. Any other one means that the trial shows nothing.
var (
	errNeedless    = errors.New("links would not use Palisade's WireGuard")
	errNoHandshake = errors.New("no handshake")
	errRuleMissing = errors.New("its firewall drops")
)

// trial is a peer that WireGuard has until a time.
type trial struct {
	link  state.StoredLink // has the number 0, which no real link has, and is never stored
	until time.Time
}

func trialLink(asker string, at netip.AddrPort, other state.End) state.StoredLink {
	return state.StoredLink{Link: state.Link{Home: state.Home{End: state.End{Node: asker, Address: at.Addr()}}, Away: other, Port: at.Port()}}
}

// trialLinks returns the links of the trials that are under way, in a fixed order.
func (m *mover) trialLinks() (links []state.StoredLink) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.trials, func(_ string, t trial) bool { return time.Now().After(t.until) })
	for _, node := range slices.Sorted(maps.Keys(m.trials)) {
		links = append(links, m.trials[node].link)
	}
	return links
}

func trialFrame(token ether.Token) []byte { return token.Frame(state.HardwareAddr(0, state.MACGuest)) }

// sendTrial begins or prolongs a trial, and sends a frame once WireGuard has the peer.
func (m *mover) sendTrial(l *state.StoredLink, token ether.Token) (sent, session bool, err error) {
	s, _ := l.SideOf(m.node.ID)
	if s.Near.Address.Is4() != s.Far.Address.Is4() || m.usesOtherWireGuard(l) {
		return false, false, errNeedless
	}
	m.mu.Lock()
	m.trials[s.Far.Node] = trial{link: *l, until: time.Now().Add(m.node.Distance.Call(trialLease))}
	m.mu.Unlock()
	loop.Wake(m.wake)
	if m.node.ID < s.Far.Node { // each may be testing the other, and crossing handshakes cancel each other
		m.hurry(s.Far.Node)
	}
	key, _ := state.KeyKind.Get(m.node.View(), s.Far.Node)
	known, session, err := m.wireGuard.Session(key.Public)
	if !known {
		return false, false, err
	}
	dropped, err := sendVXLAN(l, s.Near.Address, s.Far.Address, trialFrame(token), bindToWireGuard)
	if dropped {
		err = missingWireGuardRule(l, "OUTPUT -o", "oifname", "output")
	}
	return err == nil, session, err
}

// answerTrial answers protocol.AskTrial.
func (m *mover) answerTrial(ctx context.Context, q protocol.TrialQuestion) *protocol.TrialAnswer {
	view := m.node.View()
	if isPassive(view, m.node.ID) || !q.At.IsValid() || !state.HaveKeys(view, m.node.ID, q.Node) {
		return &protocol.TrialAnswer{Why: m.node.ID + " can't take part in a trial now"}
	}
	a := &protocol.TrialAnswer{}
	var err error
	if a.Address, err = m.address(ctx); err == nil {
		l := trialLink(q.Node, q.At, state.End{Node: m.node.ID, Address: a.Address})
		a.Sent, a.Session, err = m.sendTrial(&l, q.Token)
	}
	a.Needless, a.Dropped = errors.Is(err, errNeedless), errors.Is(err, errRuleMissing)
	if err != nil {
		a.Why = err.Error()
	}
	return a
}

// tryEncryption returns nil if an encrypted frame from a node passes this node's firewall, and this node may send such frames.
func (m *mover) tryEncryption(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(trialTime, handshakeRounds+pathRounds))
	defer cancel()
	address, err := m.address(ctx)
	if err != nil {
		return err
	}
	q := protocol.TrialQuestion{Node: m.node.ID, At: netip.AddrPortFrom(address, m.cfg.Port), Token: ether.NewToken()}
	var socket net.Conn
	for lost, unanswered := 0, 0; ; {
		far, err := ask(ctx, m, node, protocol.AskTrial, q)
		switch {
		case err != nil:
			return err
		case far.Needless:
			return errNeedless
		case far.Why != "" && !far.Dropped: // if all nodes have the same output chain, each must still find that out
			return errors.New(far.Why)
		}
		l := trialLink(m.node.ID, q.At, state.End{Node: node, Address: far.Address})
		sent, session, err := m.sendTrial(&l, ether.NewToken())
		if sent && far.Dropped {
			return fmt.Errorf("%s: %s", node, far.Why)
		}
		if sent && socket == nil {
			if socket, err = listenBehindFirewall(ctx, address, far.Address); err == nil {
				defer func() { _ = socket.Close() }()
			}
		}
		if err != nil {
			return err
		}
		if !sent || !far.Sent {
			if !loop.Sleep(ctx, protocol.HearTime) {
				return ctx.Err()
			}
			continue
		}
		if err := awaitFrame(socket, trialFrame(q.Token)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if session && far.Session {
			lost++
		} else {
			unanswered++
		}
		switch {
		case lost == pathRounds:
			return missingWireGuardRule(&l, "INPUT -i", "iifname", "input")
		case unanswered == handshakeRounds:
			advice := fmt.Sprintf("; open UDP port %d between %v and %v in both directions", l.Port, address, far.Address)
			return fmt.Errorf("%w with %s succeeds%s", errNoHandshake, node, cmp.Or(m.routeHint(&l), advice))
		}
	}
}

// listenBehindFirewall returns a socket for the UDP packets that WireGuard has decrypted. The kernel copies them to a raw socket after all
// input chains, and whoever has bound their port.
func listenBehindFirewall(ctx context.Context, near, far netip.Addr) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.IPAddr{IP: near.AsSlice()}, Control: func(_, _ string, raw syscall.RawConn) error {
		var refused error
		err := raw.Control(func(fd uintptr) { refused = bindToWireGuard(int(fd)) })
		return cmp.Or(err, refused)
	}}
	return dialer.DialContext(ctx, "ip:17", far.String())
}

// awaitFrame reads packets until one ends with a frame, for protocol.HearTime at most.
func awaitFrame(socket net.Conn, frame []byte) error {
	_ = socket.SetReadDeadline(time.Now().Add(protocol.HearTime))
	for packet := make([]byte, usualMTU); ; {
		if n, err := socket.Read(packet); err != nil || bytes.HasSuffix(packet[:n], frame) {
			return err
		}
	}
}

// missingWireGuardRule returns an error that names the rule which a chain of this node's firewall lacks.
func missingWireGuardRule(l *state.StoredLink, iptablesMatch, nftMatch, chain string) error {
	program := "iptables"
	if l.Home.Address.Is6() {
		program = "ip6tables"
	}
	return fmt.Errorf(`%w their packets on the interface %s; run '%s -I %s %[2]s -p udp --dport %[5]d -j ACCEPT', `+
		`or insert '%s "%[2]s" udp dport %[5]d accept' into its %[7]s chain`,
		errRuleMissing, state.WireGuardName, program, iptablesMatch, l.Port, nftMatch, chain)
}
