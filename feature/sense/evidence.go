package sense

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Seen is what a look at the packets of an incident has shown.
type Seen struct {
	At                time.Time `json:"at"`
	Node              string    `json:"node" doc:"The node that looked at the packets, and keeps them"`
	*incident.Summary           // nil if nothing was seen
	Bytes             int       `json:"bytes,omitempty" doc:"Size of the packets, as a pcap file on that node; missing if there is none"`
	Problem           string    `json:"problem,omitempty" doc:"Why nothing was seen, or the packets are not kept"`
}

const (
	// lookers is the number of VMs whose packets a node looks at simultaneously.
	lookers = 4
	// waitingLooks is the number of further requests that can wait for their turn. Requests beyond that are dropped.
	waitingLooks = 16
	// expireEvery is the pause between two searches for packets that are too old.
	expireEvery = time.Hour
)

// look is a request to look at the packets of an incident.
type look struct {
	id, kind  string
	at        detect.Spot
	out       bool
	rate      float64 // all packets of the VM in that direction, a second
	threshold float64 // the least value that counts as an incident

	expected []netip.Prefix // traffic with these has not counted towards the incident
	others   []detect.Spot  // of further VMs, in an attack on a network
}

// evidence looks at the packets of incidents and keeps them on this node.
type evidence struct {
	node  feature.Node
	store store
	looks chan look
	// shown is called with the result of each look.
	shown func(of look, seen *Seen)
}

func newEvidence(n feature.Node, limit int64) *evidence {
	return &evidence{node: n, store: newStore(&n, limit), looks: make(chan look, waitingLooks)}
}

// Run looks at packets until ctx ends.
func (e *evidence) Run(ctx context.Context) error {
	var all sync.WaitGroup
	for range lookers {
		all.Go(func() {
			defer supervise.Recover(ctx)
			for {
				select {
				case l := <-e.looks:
					e.shown(l, e.look(ctx, l))
				case <-ctx.Done():
					return
				}
			}
		})
	}
	defer all.Wait()
	return reconcile.Loop{Node: &e.node, Every: expireEvery, Reconcile: e.expire}.Run(ctx)
}

func (e *evidence) expire(context.Context) (time.Duration, error) {
	return reconcile.Idle, e.store.Expire(time.Now().Add(-keepPackets))
}

func (e *evidence) look(ctx context.Context, l look) *Seen {
	out := &Seen{At: time.Now().UTC(), Node: e.node.ID}
	got, err := l.capture(ctx, l.filter(e.node.View()))
	switch {
	case err != nil:
		e.node.Log.Warn("the packets of an incident were not looked at", "incident", l.id, "err", err)
		out.Problem = "the node could not look at the packets: its log says why"
		return out
	case len(got.Packets) == 0:
		out.Problem = "it was over when the node looked"
		return out
	}
	out.Summary = got.Summary()
	if incident.Provable(l.kind) {
		e.prove(ctx, &l, out.Summary)
	}
	var file bytes.Buffer
	if err = got.WritePcap(&file); err == nil {
		err = e.store.save(l.id, file.Bytes())
	}
	if err != nil {
		e.node.Log.Warn("the packets of an incident are not kept", "incident", l.id, "err", err)
		out.Problem = "the packets are not kept: the log of the node says why"
		return out
	}
	out.Bytes = file.Len()
	return out
}

// filter returns a test for the packets that are evidence. Private traffic is not, because it has not counted towards the incident.
func (l *look) filter(view *fsm.View) func(*capture.Packet) bool {
	scopes, ofKind, direction := addrscope.New(view.Networks()), partOf(l.kind), fsm.In
	if l.out {
		direction = fsm.Out
	}
	return func(p *capture.Packet) bool {
		remote := p.Source
		if l.out {
			remote = p.Destination
		}
		expected := slices.ContainsFunc(l.expected, func(e netip.Prefix) bool { return e.Contains(remote) })
		return ofKind(p) && !expected && scopes.Public(p.Source, p.Destination, direction)
	}
}

// partOf returns a function that says whether a packet belongs to an incident of a kind. Other packets of the VM are private.
func partOf(kind string) func(*capture.Packet) bool {
	switch kind {
	case "reflection", "reflection_out":
		services := count.Reflectors()
		return func(p *capture.Packet) bool {
			return p.Protocol == "UDP" && (services[p.SourcePort] != "" || p.Fragment) || p.SYN && p.ACK
		}
	case "syn_flood", "syn_flood_out", "scan":
		return func(p *capture.Packet) bool { return p.SYN && !p.ACK }
	case "fragments", "fragments_out":
		return func(p *capture.Packet) bool { return p.Fragment }
	case "icmp_flood", "icmp_flood_out":
		return func(p *capture.Packet) bool { return p.Protocol == "ICMP" }
	case "udp_flood", "udp_flood_out":
		return func(p *capture.Packet) bool { return p.Protocol == "UDP" }
	case "mail", "guessing":
		return func(p *capture.Packet) bool {
			return p.Protocol == "TCP" && slices.Contains(portsOf(kind), p.DestinationPort)
		}
	}
	return func(*capture.Packet) bool { return true }
}

// portsOf returns the TCP ports to which a kind of incident is limited, nil if there are none.
func portsOf(kind string) []uint16 {
	switch kind {
	case "mail":
		return []uint16{25, 465, 587}
	case "guessing":
		return []uint16{22, 3389}
	}
	return nil
}

// prove marks those main sources of an attack that certainly flood the VM themselves: nobody has forged their addresses.
func (e *evidence) prove(ctx context.Context, l *look, of *incident.Summary) {
	var main []netip.Prefix
	for _, s := range of.Sources {
		if source, ok := incident.Source(s.Of); ok && s.Percent >= incident.MainShare && !hasTarget(source, of) {
			main = append(main, source)
		}
	}
	if len(main) == 0 {
		return
	}
	proven, err := capture.ProveSources(ctx, l.at.On, main, l.threshold)
	if err != nil {
		e.node.Log.Warn("it is not known whether the sources of an attack are forged", "incident", l.id, "err", err)
		return
	}
	for i := range of.Sources {
		source, ok := incident.Source(of.Sources[i].Of)
		of.Sources[i].Proven = ok && slices.Contains(proven, source)
	}
}

// hasTarget reports whether an attacked address lies in a source's network. That network has the VM's neighbours and its router, too.
func hasTarget(source netip.Prefix, of *incident.Summary) bool {
	return slices.ContainsFunc(of.Destinations, func(to incident.Share) bool {
		a, err := netip.ParseAddr(to.Of)
		return err == nil && source.Contains(a)
	})
}
