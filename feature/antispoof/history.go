package antispoof

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// sourceLifetime is how long a source is listed after its last packet. It covers weekly jobs.
const sourceLifetime = 8 * 24 * time.Hour

// spoofedSource is an address or a kind of packet that a VM has sent against the rules.
type spoofedSource struct {
	Kind     string    `json:"kind" enum:"mac,address,dhcp_server,router,vlan,other" doc:"router: router advertisements and redirects. other: other protocols, and unreadable packets"`
	MAC      string    `json:"mac,omitempty" hide:"viewer,billing" doc:"For the kind mac"`
	Address  string    `json:"address,omitempty" doc:"For the kind address"`
	Packets  uint64    `json:"packets" doc:"At least this many"`
	LastSeen time.Time `json:"last_seen"`
	Dropped  bool      `json:"dropped" doc:"false: its last packet was only reported"`
	Allowed  bool      `json:"allowed,omitempty" doc:"The VM may use it by now"`
}

// tenancy changes when another customer gets a VM or its id.
type tenancy struct{ life, sale uint64 }

func tenancyOf(vm *fsm.VM) tenancy {
	if vm.Sale == nil {
		return tenancy{life: vm.Life}
	}
	return tenancy{vm.Life, vm.Sale.Index}
}

// history is what one VM has sent against the rules on this node.
type history struct {
	tenancy           tenancy
	since             time.Time
	dropped, reported enforce.Counter
	sources           []spoofedSource // the most recently seen last
}

// add counts packets of a source. If the VM has too many of this kind, the least recently seen one makes room.
func (h *history) add(s spoofedSource) {
	same := func(o spoofedSource) bool { return o.Kind == s.Kind && o.MAC == s.MAC && o.Address == s.Address }
	if i := slices.IndexFunc(h.sources, same); i >= 0 {
		s.Packets += h.sources[i].Packets
		h.sources = slices.Delete(h.sources, i, i+1)
	}
	oldest, count := 0, 0
	for i, o := range slices.Backward(h.sources) {
		if o.Kind == s.Kind {
			oldest, count = i, count+1
		}
	}
	if count >= maxSources {
		h.sources = slices.Delete(h.sources, oldest, oldest+1)
	}
	h.sources = append(h.sources, s)
}

// list returns the sources, those with the most packets first.
func (h *history) list(b *binding, now time.Time) (sources []spoofedSource) {
	for _, s := range h.sources {
		if now.Sub(s.LastSeen) > sourceLifetime {
			continue
		}
		if mac, err := fsm.ParseMAC(s.MAC); err == nil {
			s.Allowed = slices.Contains(b.macs, mac)
		} else if a, err := netip.ParseAddr(s.Address); err == nil {
			s.Allowed = b.allows(a)
		}
		sources = append(sources, s)
	}
	slices.SortFunc(sources, func(a, b spoofedSource) int {
		return cmp.Or(cmp.Compare(b.Packets, a.Packets), cmp.Compare(a.Kind+a.MAC+a.Address, b.Kind+b.MAC+b.Address))
	})
	return sources
}

// readings has the kernel's counters, by set and element.
type readings map[string]map[string]enforce.Counter

// read returns the present counters. It skips the recorders' sets as long as these must be empty.
func (g *antiSpoofer) read(ctx context.Context) (now readings, err error) {
	now = readings{}
	changed := false
	for _, set := range []string{droppedSet, reportedSet} {
		if now[set], err = g.tables.Counters(ctx, set); err != nil {
			return nil, err
		}
		changed = changed || !maps.Equal(now[set], g.readings[set])
	}
	for _, r := range recorders() {
		if changed || len(g.readings[r.set()]) > 0 {
			if now[r.set()], err = g.tables.Counters(ctx, r.set()); err != nil {
				return nil, err
			}
		}
	}
	return now, nil
}

// count reads the kernel's counters of spoofed packets, and adds their increase to each VM's history.
func (g *antiSpoofer) count(ctx context.Context) {
	now, err := g.read(ctx)
	if err != nil {
		if ctx.Err() == nil {
			g.log.Warn("can't read what anti-spoofing has dropped", "err", err)
		}
		return
	}
	before := g.readings
	g.readings = now
	if before == nil {
		return // the counters may include packets from before this start of the agent
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	increase := func(set, element string) enforce.Counter { return now[set][element].Since(before[set][element]) }
	vmOf := map[string]string{}
	for id, b := range g.bound {
		h := g.histories[id]
		for _, c := range b.nics {
			vmOf[c.Element] = id
			dropped, reported := increase(droppedSet, c.Element), increase(reportedSet, c.Element)
			h.dropped, h.reported = h.dropped.Plus(dropped), h.reported.Plus(reported)
			g.packets.Add(float64(dropped.Packets))
			g.bytes.Add(float64(dropped.Bytes))
		}
	}
	for _, r := range recorders() {
		for element := range now[r.set()] {
			tap, value, _ := strings.Cut(element, " . ")
			id, packets := vmOf[tap], increase(r.set(), element).Packets
			if id == "" || packets == 0 {
				continue
			}
			s := spoofedSource{Kind: r.kind, Packets: packets, LastSeen: time.Now(), Dropped: !g.bound[id].reportOnly}
			if r.kind == kindMAC {
				s.MAC = value
			} else {
				s.Address = value
			}
			g.histories[id].add(s)
		}
	}
}
