package gate

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

// learnTime is how long a VM's connections are learned before its gate closes. Connections that are busy during that time lose no packet.
const learnTime = 500 * time.Millisecond

// keeper keeps the gates on this node equal to the replicated state.
type keeper struct {
	node  string
	log   *slog.Logger
	table feature.Table

	// The agent calls Reconcile and Check one at a time; these fields belong to them.
	local   enforce.Local        // of the last call
	dirty   bool                 // the kernel may differ from the state
	closed  map[string]bool      // interfaces whose gate is closed; nil until adopt has read them
	learned map[string]time.Time // by VM, the time since which its connections are learned

	mu     sync.Mutex // guards the fields below
	places []place
	unable []string // VMs here that can't have a gate, with the reason
}

func newKeeper(n feature.Node) *keeper {
	return &keeper{node: n.ID, log: n.Log, table: n.Tables.Open("gate"), dirty: true, learned: map[string]time.Time{}}
}

// Reconcile implements feature.Reconciler. Until the VMs here and the present state are known, the kernel keeps its rules. Before it closes
// a new gate, Reconcile waits until the VM's connections have been learned for learnTime.
func (k *keeper) Reconcile(ctx context.Context, s feature.State) error {
	for range enforce.Changed(k.local.NICs, s.Local.NICs, fsm.SameNICs) {
		k.dirty = true
		break
	}
	k.dirty = k.dirty || s.Reset || !maps.Equal(k.local.Started, s.Local.Started) || slices.ContainsFunc(s.Events, concerns)
	k.local = s.Local
	if !k.dirty || !s.Local.Reported || !s.CaughtUp {
		return nil
	}
	if err := k.adopt(ctx); err != nil {
		return err
	}
	places, unable := wanted(k.node, &s)
	since := map[string]time.Time{}
	for _, p := range places {
		if p.arriving {
			continue
		}
		if since[p.vm] = k.learned[p.vm]; since[p.vm].IsZero() {
			since[p.vm] = time.Now()
		}
	}
	k.learned = since
	wait := time.Duration(0)
	now := slices.Clone(places)
	for i := range now {
		if p := &now[i]; p.closed && !k.closed[p.port] {
			wait = max(wait, learnTime-time.Since(since[p.vm]))
			p.closed = false
		}
	}
	if wait > 0 {
		if err := k.apply(ctx, now); err != nil || !loop.Sleep(ctx, wait) {
			return err
		}
	}
	if err := k.apply(ctx, places); err != nil {
		return err
	}
	k.dirty = false
	k.mu.Lock()
	defer k.mu.Unlock()
	k.unable = unable
	return nil
}

// concerns reports whether gates may change after an event.
func concerns(e *fsm.Event) bool {
	if e.Object != nil {
		return e.Object.Kind == incident.Object || e.Object.Kind == feature.ObjectLink
	}
	return e.Block != nil && e.Block.Kind == fsm.Gate || e.VM != nil
}

// adopt reads which gates were closed before the agent was restarted. They must stay closed while connections are learned.
func (k *keeper) adopt(ctx context.Context) error {
	if k.closed != nil {
		return nil
	}
	sets, err := k.table.Elements(ctx)
	if err != nil {
		return fmt.Errorf("gates of an earlier start: %w", err)
	}
	k.closed = map[string]bool{}
	for port := range sets[setClosed].All() {
		k.closed[port] = true
	}
	return nil
}

// apply makes the kernel hold the rules for these places.
func (k *keeper) apply(ctx context.Context, places []place) error {
	if err := k.table.Apply(ctx, tables(places)...); err != nil {
		return fmt.Errorf("gates before VMs: %w", err)
	}
	before := k.closed
	k.closed = map[string]bool{}
	for _, p := range places {
		if !p.closed {
			continue
		}
		if k.closed[p.port] = true; !before[p.port] {
			k.log.Info("a gate before a VM has closed", "vm", p.vm, "interface", p.port, "rate", p.rate)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.places = places
	return nil
}

// wanted returns the interfaces of a node that need a gate or connection learning. unable names the VMs here that can't have their gate.
func wanted(node string, s *feature.State) (places []place, unable []string) {
	rates := gates(s)
	learn := attacked(s.View)
	shared := feature.SharedTaps(s.Local.NICs.All())
	for id, nics := range s.Local.NICs.All() {
		vm, known := s.View.VM(id)
		if rates[id] == 0 && !learn[id] || !known {
			continue
		}
		for _, n := range nics {
			switch {
			case n.Tap != "" && !shared[n.Tap] && (n.Network == "" || n.Network == fsm.NetworkBridge || n.Network == fsm.NetworkRouted):
				// A VM that is still migrating to this node sends nothing here yet, so its connections can't be learned before it runs here.
				arriving := vm.Node != node
				places = append(places, place{
					vm: id, port: n.Tap, routed: n.Network == fsm.NetworkRouted, rate: rates[id], closed: rates[id] > 0 && !arriving,
					arriving: arriving,
				})
			case rates[id] > 0:
				unable = append(unable, fmt.Sprintf(
					"VM %s: packets to its interface %v do not pass a bridge or router of this node, or others share it", id, n.MAC))
			}
		}
	}
	for _, l := range feature.LinksOf(s.View) { // packets for a VM that has moved to another subnet pass its link here
		if rate := rates[l.VM]; l.Home.Node == node && (rate > 0 || learn[l.VM]) {
			places = append(places, place{vm: l.VM, port: l.Tunnel, routed: l.Gateway != nil, rate: rate, closed: rate > 0})
		}
	}
	slices.SortFunc(places, place.compare)
	slices.Sort(unable)
	return places, slices.Compact(unable)
}

// gates returns the rate of each VM that has a gate: how many packets of new connections it gets in a second. Of several rates, the lowest
// counts.
func gates(s *feature.State) map[string]uint64 {
	rates := map[string]uint64{}
	for b := range s.View.Blocks("") {
		_, started := s.Local.Started[b.ID]
		if b.Kind != fsm.Gate || b.State != fsm.BlockActive && (b.State != fsm.BlockPending || !started) {
			continue
		}
		rate := b.Rate.Packets
		if rate == 0 {
			rate = fsm.DefaultGateRate
		}
		protect := func(vm string) {
			if lowest := rates[vm]; lowest == 0 || rate < lowest {
				rates[vm] = rate
			}
		}
		if b.Target.VM != "" {
			protect(b.Target.VM)
			continue
		}
		for vm := range s.View.VMsOf(b.Target.Account) {
			protect(vm.ID)
		}
	}
	return rates
}

// attacked returns the VMs that are attacked now. Their connections are learned, whether a gate follows or not.
func attacked(view *fsm.View) map[string]bool {
	vms := map[string]bool{}
	for _, i := range feature.Objects[incident.Incident](view, incident.Object) {
		if i.Ended == nil && !incident.KindOf(i.Kind).FromVM {
			vms[i.VM] = true
		}
	}
	return vms
}

// Check implements feature.Reconciler.
func (k *keeper) Check(ctx context.Context) error {
	err := k.table.Check(ctx)
	k.dirty = k.dirty || err != nil
	return err
}

// Empty reports whether the kernel holds no rules.
func (k *keeper) Empty() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.places) == 0
}

// problem returns which VMs here should have a gate and can't, or "".
func (k *keeper) problem(time.Time) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return strings.Join(k.unable, "; ")
}

// Discarded implements feature.Parts: what the gate of a VM has discarded.
func (k *keeper) Discarded(ctx context.Context, vm string) ([]feature.Discarded, error) {
	k.mu.Lock()
	at := slices.DeleteFunc(slices.Clone(k.places), func(p place) bool { return p.vm != vm || !p.closed })
	k.mu.Unlock()
	if len(at) == 0 {
		return nil, nil
	}
	counters, err := k.table.Counters(ctx, setDiscarded)
	if err != nil {
		return nil, err
	}
	sum := feature.Discarded{Kind: fsm.Gate, Direction: fsm.In}
	for _, p := range at {
		sum.Packets, sum.Bytes = sum.Packets+counters[p.port].Packets, sum.Bytes+counters[p.port].Bytes
	}
	return []feature.Discarded{sum}, nil
}
