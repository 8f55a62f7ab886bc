package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/deploy/fleet/relay"
)

// Distance is the delay and loss on a machine's uplink. The zero value is none. Between two distant machines, both apply.
type Distance struct {
	RoundTrip   time.Duration
	LossPercent float64 // in each direction
	AgentsOnly  bool    // affects only the peer and gossip ports, and spares the packets of guests
}

func (d Distance) isSet() bool { return d.RoundTrip != 0 || d.LossPercent != 0 }

func (d Distance) validate() error {
	const longest = 2 * time.Second
	if d.RoundTrip < 0 || d.RoundTrip > longest {
		return fmt.Errorf("round-trip time: %v, want 0 to %v", d.RoundTrip, longest)
	}
	if valid := d.LossPercent >= 0 && d.LossPercent <= 100; !valid { // also refuses NaN
		return fmt.Errorf("loss: %v, want 0 to 100 percent", d.LossPercent)
	}
	return nil
}

// farZone is the zone of nodes that are distant when they join.
const farZone = "far"

// isFar reports whether Options.Distance applies to the i-th node.
func (o Options) isFar(i int) bool {
	return o.Distance.isSet() && (i == o.Nodes || o.Segments > 1 && o.segment(i) == o.Segments-1)
}

// uplinkEnd is one end of the veth pair that connects a machine.
type uplinkEnd struct {
	netns, device string
	match         string // selects the packets that travel the distance; "" for all
}

func (e uplinkEnd) tap() string { return "wan_" + e.device }

// uplinkEnds returns both ends of the uplink of a node or a lent machine.
func (s state) uplinkEnds(machine string) ([]uplinkEnd, error) {
	if n := s.node(machine); n.Name != "" {
		ns, _ := s.upstream(n.Segment)
		ends := []uplinkEnd{{netns: ns, device: "up" + strings.TrimPrefix(n.Name, "node-")}, {netns: n.Netns, device: "eth0"}}
		if router := gatewayMAC(n.Segment + 1); s.Segments > 1 {
			ends[0].match, ends[1].match = "ether saddr "+router, "ether daddr "+router
		}
		return ends, nil
	}
	i := slices.IndexFunc(s.Lent, func(m Lent) bool { return m.Name == machine })
	if i < 0 {
		return nil, fmt.Errorf("this fleet has no node or lent machine %q", machine)
	}
	ns, _ := s.upstream(0)
	public := s.Lent[i].Netns
	if slices.Contains(s.Namespaces, public+routerSuffix) {
		public += routerSuffix
	}
	return []uplinkEnd{{netns: ns, device: fmt.Sprint("lent", i+1)}, {netns: public, device: "pub"}}, nil
}

// SetDistance delays and drops the IP packets on the uplink of a node or a lent machine, until it is called again. Packets in flight are
// lost then. If the fleet has several segments, a node stays close to the others in its own.
func (f *Fleet) SetDistance(ctx context.Context, machine string, d Distance) error {
	s := f.snapshot()
	ends, err := s.uplinkEnds(machine)
	if err := errors.Join(err, d.validate()); err != nil {
		return err
	}
	if running, has := s.Relays[machine]; has {
		for _, e := range ends {
			err = errors.Join(err, e.detach(ctx))
		}
		if err := errors.Join(err, f.end(ctx, running, time.Second), f.update(func(s *state) { delete(s.Relays, machine) })); err != nil {
			return err
		}
	}
	if !d.isSet() {
		return nil
	}
	if err := f.startRelay(ctx, machine, ends, d); err != nil {
		return fmt.Errorf("relay for %s: %w", machine, err)
	}
	return errors.Join(ends[0].attach(ctx, d), ends[1].attach(ctx, d))
}

// startRelay creates a tap at each end, and starts the process that serves both. It runs in a namespace of the fleet, so Down ends it.
func (f *Fleet) startRelay(ctx context.Context, machine string, ends []uplinkEnd, d Distance) error {
	taps := make([]*os.File, len(ends))
	for i, e := range ends {
		if err := Inside(e.netns, func() (err error) { taps[i], err = relay.OpenTap(e.tap()); return err }); err != nil {
			return err
		}
		defer taps[i].Close()
		set := "link set " + e.tap()
		if err := ip(ctx, e.netns, set+" addrgenmode none", fmt.Sprint(set, " up txqueuelen ", relay.QueueLength)); err != nil {
			return err
		}
	}
	// With a high priority, a busy machine adds little to the delay.
	argv := []string{"ip", "netns", "exec", ends[0].netns, "nice", "-n", "-15", f.Binary(nodeName(1)), "demo", "relay",
		(d.RoundTrip / 2).String(), fmt.Sprint(d.LossPercent / 100)}
	p, err := f.launch(argv, nil, filepath.Join(f.dir, "forward-relay.log"), taps...)
	if err != nil {
		return err
	}
	return f.update(func(s *state) {
		if s.Relays == nil {
			s.Relays = map[string]Process{}
		}
		s.Relays[machine] = p
	})
}

func (e uplinkEnd) attach(ctx context.Context, d Distance) error {
	matches := []string{e.match}
	if d.AgentsOnly {
		const form = "%s meta l4proto { tcp, udp } th %s { %d, %d }"
		matches = []string{fmt.Sprintf(form, e.match, "sport", peerPort, gossipPort), fmt.Sprintf(form, e.match, "dport", peerPort, gossipPort)}
	}
	_, err := tool(ctx, relay.Rules(e.device, e.tap(), matches), "ip", "netns", "exec", e.netns, "nft", "-f", "-")
	return err
}

func (e uplinkEnd) detach(ctx context.Context) error {
	_, err := tool(ctx, "", "ip", "netns", "exec", e.netns, "nft", fmt.Sprintf("add table netdev %s; delete table netdev %[1]s", e.tap()))
	return err
}
