package move

import (
	"context"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/reconcile"
)

// repeatTime is the time in which a VM repeats an ARP request that nobody has answered. Linux and Windows do so after a second.
const repeatTime = 3 * time.Second

// standInForRouters answers ARP in the place of the routers at home, for VMs with a second address, until ctx ends. A VM sends nothing to
// clients while it does not know the MAC address of its gateway, even if the packets never go there. Only repeated requests are answered,
// so the real router comes first while it can be reached.
func (m *mover) standInForRouters(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) { return reconcile.Idle, m.standIn(ctx) }
	return reconcile.Loop{Node: &m.node, Reconcile: round, Kinds: []string{state.LinkKind.Name()}}.Run(ctx)
}

// standIn answers while this node has second addresses.
func (m *mover) standIn(ctx context.Context) error {
	withSecond := func() []state.StoredLink {
		return state.FilterLinks(state.Links(m.node.View()), func(l *state.StoredLink) bool {
			return l.Away.Node == m.node.ID && l.Second != nil
		})
	}
	if len(m.cfg.Pool) == 0 || len(withSecond()) == 0 {
		return nil
	}
	socket, err := ether.Listen(unix.ETH_P_ARP, false)
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }()
	type question struct {
		link   uint32
		router ether.Neighbour
	}
	asked := map[question]time.Time{}
	for links := withSecond(); len(links) > 0 && ctx.Err() == nil && err == nil; links = withSecond() {
		existing := topology.New(m.node.Links.All())
		err = socket.Read(time.Now().Add(checkInterval), func(at ether.Ingress, frame []byte) bool {
			request, ok := ether.ParseARP(frame)
			bridge := existing.Indexed[at.Index].Name
			i := slices.IndexFunc(links, func(l state.StoredLink) bool { return l.Number == state.NumberOf(bridge) })
			if !ok || request.Operation != ether.ARPRequest || i < 0 || !slices.Contains(links[i].MACs, request.Sender.MAC) {
				return false
			}
			for _, router := range links[i].Routers {
				if q := (question{links[i].Number, router}); router.Address == request.Target.Address {
					if time.Since(asked[q]) < repeatTime {
						reply := ether.ARP{Operation: ether.ARPReply, Sender: router, Target: request.Sender}.Frame()
						_ = ether.Send(bridge, func(net.HardwareAddr) []byte { return reply }) // the VM asks again
					}
					asked[q] = time.Now()
				}
			}
			return false
		})
	}
	return err
}
