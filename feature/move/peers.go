package move

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/fsm"
)

// links returns all links. Until the state has caught up, it may not know that a tunnel is encrypted, so the kernel is asked, too.
func (m *mover) links(view *fsm.View) []state.StoredLink {
	all := state.Links(view)
	if m.caughtUp() {
		return all
	}
	for i := range all {
		if s, own := all[i].SideOf(m.node.ID); own && !s.Sends && m.kernel.Encrypts(all[i].TunnelName()) {
			all[i].EncryptFrom(m.node.ID)
		}
	}
	return all
}

// peering is what WireGuard needs for the links of a node.
type peering struct {
	peers   []wireguard.Peer
	ports   []uint16
	sources map[netip.Addr]netip.Addr // this node's address, by that of the peer
}

// planPeers returns a peer for each far end that has a key. Links in clear text count, too, because encryption must be proved for them. So
// do those in the hoster's WireGuard, which the far end may not trust. If links disagree about a node or an address, the newest one counts.
func (m *mover) planPeers(view *fsm.View, all []state.StoredLink) peering {
	p := peering{ports: []uint16{m.cfg.Port}, sources: map[netip.Addr]netip.Addr{}}
	planned := map[string]bool{}
	for _, l := range slices.Backward(all) {
		s, own := l.SideOf(m.node.ID)
		if !own || !state.HaveKeys(view, s.Near.Node, s.Far.Node) {
			continue
		}
		p.ports = append(p.ports, l.Port)
		if planned[s.Far.Node] || p.sources[s.Far.Address].IsValid() {
			continue
		}
		pathMTU, err := m.kernel.PathMTU(s)
		if err != nil {
			pathMTU = usualMTU // there is no route now
		}
		key, _ := state.KeyKind.Get(view, s.Far.Node)
		planned[s.Far.Node], p.sources[s.Far.Address] = true, s.Near.Address
		p.peers = append(p.peers, wireguard.Peer{
			Key: key.Public, Endpoint: netip.AddrPortFrom(s.Far.Address, l.Port), MTU: peerMTU(s.Far.Address, pathMTU),
		})
	}
	return p
}

// peerMTU returns the MTU of the route into WireGuard. VXLAN over IPv6 makes no fragments, so that route always has room for a packet of
// linkrules.MinMTU. If the path is too narrow for that, WireGuard makes the fragments.
func peerMTU(far netip.Addr, pathMTU int) int {
	mtu := pathMTU - state.WireGuardOverhead(far)
	if far.Is6() {
		return max(mtu, linkrules.MinMTU+linkrules.VXLANOverhead(far))
	}
	return mtu
}

// setPeers configures WireGuard for the links and trials of this node, and closes its socket if there are none.
func (m *mover) setPeers(ctx context.Context, view *fsm.View, all []state.StoredLink, existing topology.Interfaces) error {
	p, complete := m.planPeers(view, append(m.trialLinks(), all...)), m.caughtUp()
	if len(p.peers) == 0 {
		m.peers = ""
		if !complete || existing.Indexed[state.WireGuardIndex].Flags&unix.IFF_UP == 0 {
			return nil
		}
		return errors.Join(m.sharedPort.Apply(ctx), m.wireGuard.Stop())
	}
	key := fmt.Sprint(p, complete)
	if m.peers == key {
		return nil
	}
	port, err := m.wireGuard.Listen()
	if err != nil {
		return err
	}
	if err := m.sharedPort.Check(ctx); err != nil {
		m.node.Log.Warn("another program has changed the rules for the encryption of tunnels; restoring them", "err", err)
	}
	// The rules come first: a new peer sends its handshake at once, and the answer must arrive.
	if err := m.sharedPort.Apply(ctx, linkrules.SharePort(port, p.ports, p.sources)); err != nil {
		return fmt.Errorf("rules for the encryption of tunnels: %w", err)
	}
	if err := m.wireGuard.SetPeers(p.peers, complete); err != nil {
		return err
	}
	m.peers = key
	return m.wireGuard.ResetSilent(time.Since(m.started)) // verify leads here each second
}

// makeDevices makes the interfaces that are missing or in the wrong bridge, and the tunnels whose encryption has changed. Those can't wait
// for verify, because the far end already refuses clear text.
func (m *mover) makeDevices(need []netdev.Device, existing topology.Interfaces) (failed error) {
	encrypting := map[string]bool{}
	for _, d := range need {
		encrypting[d.Name] = d.Path.Encrypted
		if !existing.Has(d.Name) || existing.Master(d.Name) != d.Master || m.encrypting[d.Name] != d.Path.Encrypted {
			failed = errors.Join(failed, m.kernel.Make(d))
		}
	}
	m.encrypting = encrypting
	return failed
}
