package move

import (
	"context"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
)

// repeatTime is the time in which a VM repeats an ARP request that nobody has answered. Linux and Windows do so after a second.
const repeatTime = 3 * time.Second

// standInForRouters answers ARP in the place of the routers at home, for VMs with a second address, until ctx ends. A VM sends nothing to
// clients while it does not know the MAC address of its gateway, even if the packets never go there. Only repeated requests are answered,
// so the real router comes first while it can be reached.
func (m *mover) standInForRouters(ctx context.Context) error {
	r := &arpResponder{mover: m}
	defer r.close()
	return reconcile.Loop{Node: &m.node, Reconcile: r.round, Kinds: []string{state.LinkKind.Name()}}.Run(ctx)
}

// arpResponder has an open socket while this node has second addresses.
type arpResponder struct {
	mover  *mover
	socket *ether.Listener
	asked  map[routerRequest]time.Time
}

type routerRequest struct {
	link   uint32
	router ether.Neighbour
}

func (r *arpResponder) close() {
	if r.socket != nil {
		_ = r.socket.Close()
		r.socket = nil
	}
}

// round answers requests for one checkInterval.
func (r *arpResponder) round(context.Context) (time.Duration, error) {
	m := r.mover
	links := state.FilterLinks(state.Links(m.node.View()), func(l *state.StoredLink) bool {
		return l.Away.Node == m.node.ID && l.Second != nil
	})
	if len(m.cfg.Pool) == 0 || len(links) == 0 {
		r.close()
		return reconcile.Idle, nil
	}
	if r.socket == nil {
		socket, err := ether.Listen(unix.ETH_P_ARP, false)
		if err != nil {
			return reconcile.Idle, err
		}
		r.socket, r.asked = socket, map[routerRequest]time.Time{}
	}
	existing := topology.New(m.node.Links.All())
	err := r.socket.Read(time.Now().Add(checkInterval), func(at ether.Ingress, frame []byte) bool {
		r.answer(links, existing.Indexed[at.Index].Name, frame)
		return false
	})
	if err != nil {
		r.close()
		return reconcile.Idle, err
	}
	return reconcile.Again, nil
}

func (r *arpResponder) answer(links []state.StoredLink, bridge string, frame []byte) {
	request, ok := ether.ParseARP(frame)
	i := slices.IndexFunc(links, func(l state.StoredLink) bool { return l.Number == state.NumberOf(bridge) })
	if !ok || request.Operation != ether.ARPRequest || i < 0 || !slices.Contains(links[i].MACs, request.Sender.MAC) {
		return
	}
	for _, router := range links[i].Routers {
		if router.Address != request.Target.Address {
			continue
		}
		q := routerRequest{links[i].Number, router}
		if time.Since(r.asked[q]) < repeatTime {
			reply := ether.ARP{Operation: ether.ARPReply, Sender: router, Target: request.Sender}.Frame()
			_ = ether.Send(bridge, func(net.HardwareAddr) []byte { return reply }) // the VM asks again
		}
		r.asked[q] = time.Now()
	}
}
