package allvms

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/internal/guestset"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/links"
)

// claimTime is how long a new tap or veth is treated as a VM's interface while the hypervisor has not reported it.
const claimTime = 30 * time.Second

var (
	// notOfVMs matches the veths of the canary, of links to other subnets, and of Proxmox VE's firewall.
	notOfVMs = regexp.MustCompile(`^(palcan\d+|p[a-z]\d+|fw(pr|ln)\d+[pi]\d+)$`)
	// ofContainers matches the bridges of programs that run the node's own containers.
	ofContainers = regexp.MustCompile(`^(docker\d+|docker_gwbridge|br-[0-9a-f]{12}|podman\d+|cni(-podman)?\d+)$`)
)

// keeper keeps the tables of this node equal to the replicated state.
type keeper struct {
	node  feature.Node
	table feature.Table

	// The agent calls Reconcile, Check, Empty and Review one at a time; these fields belong to them.
	local      enforce.Local
	dirty      bool
	plan       plan
	exceptions []fsm.Exception
	appeared   map[int]time.Time // by ifindex; zero for interfaces that existed before the first block; nil without blocks

	mu   sync.Mutex
	open map[string]string // by block: why it is not in force for some VM here
}

func newKeeper(n feature.Node) *keeper {
	return &keeper{node: n, table: n.Tables.Open("allvms"), dirty: true}
}

// Reconcile implements feature.Reconciler. Until the VMs here and the present state are known, the kernel keeps its rules.
func (k *keeper) Reconcile(ctx context.Context, s feature.State) error {
	if s.Reset || slices.ContainsFunc(s.Events, ofException) {
		k.exceptions, k.dirty = s.View.Exceptions(), true
	}
	blocks := guestset.InForce(s.View, &s.Local, fsm.Target{AllVMs: true})
	k.dirty = k.dirty || !slices.EqualFunc(blocks, k.plan.blocks, func(a *fsm.Block, b block) bool { return a.ID == b.ID })
	if len(blocks) > 0 {
		for range enforce.Changed(k.local.NICs, s.Local.NICs, fsm.SameNICs) {
			k.dirty = true
		}
		k.dirty = k.dirty || slices.ContainsFunc(s.Events, func(e *fsm.Event) bool { return e.VM != nil || e.Guard != nil })
	}
	if k.local = s.Local; !k.dirty || !s.Local.Reported || !s.CaughtUp {
		return nil
	}
	open := k.makePlan(s.View, blocks)
	if err := k.table.Apply(ctx, k.plan.tables()...); err != nil {
		return fmt.Errorf("blocks on all VMs: %w", err)
	}
	k.dirty = false
	k.mu.Lock()
	defer k.mu.Unlock()
	k.open = open
	return nil
}

func ofException(e *fsm.Event) bool { return e.Object != nil && e.Object.Kind == fsm.ObjectException }

// makePlan sets the plan for these blocks, and returns, by block id, why a block is not in force for some VM.
func (k *keeper) makePlan(view *fsm.View, blocks []*fsm.Block) (open map[string]string) {
	if len(blocks) == 0 {
		k.plan, k.appeared = plan{}, nil
		return nil
	}
	shared := feature.SharedTaps(k.local.NICs.All())
	shared[guestset.Venet] = true
	k.plan, open = plan{shared: slices.Collect(maps.Keys(shared))}, map[string]string{}
	k.plan.shared = slices.DeleteFunc(k.plan.shared, func(name string) bool { return name == "" })
	for _, nics := range k.local.NICs.All() {
		for _, m := range guestset.Of(nics, shared) {
			if m.Key == guestset.ByInterface {
				k.plan.taps = append(k.plan.taps, m.Element)
			}
		}
	}
	k.plan.others = k.others()
	protected := view.GuardedVMs()
	for _, b := range blocks {
		of := slices.DeleteFunc(slices.Clone(k.exceptions), func(e fsm.Exception) bool { return e.Block != b.ID })
		planned := block{Block: b}
		for i := range of {
			if p := of[i].RemotePrefix(); p.IsValid() {
				planned.remotes = append(planned.remotes, p)
			}
		}
		for id, nics := range k.local.NICs.All() {
			vm, known := view.VM(id)
			_, exempt := protected[id]
			if exempt || known && slices.ContainsFunc(of, func(e fsm.Exception) bool { return e.Covers(vm) }) {
				planned.exempt = append(planned.exempt, guestset.Of(nics, shared)...)
			} else if why := guestset.Unseen(nics); why != "" {
				open[b.ID] = fmt.Sprintf("VM %s: %s", id, why)
			}
		}
		k.plan.blocks = append(k.plan.blocks, planned)
	}
	return open
}

// others returns the taps and veths that belong to no VM, in order.
func (k *keeper) others() (names []string) {
	all, now := k.node.Links.All(), k.node.Now()
	ofVMs, named, appeared := map[string]bool{}, map[int]string{}, map[int]time.Time{}
	for _, name := range slices.Concat(k.plan.taps, k.plan.shared) {
		ofVMs[name] = true
	}
	for _, l := range all {
		named[l.Index] = l.Name
	}
	for _, l := range all {
		since, known := k.appeared[l.Index]
		if !known && k.appeared != nil {
			since = now
		}
		appeared[l.Index] = since
		if (l.Kind == "tun" || l.Kind == "veth") && !ofVMs[l.Name] && (now.Sub(since) >= claimTime || ofNode(l, named[l.Master])) {
			names = append(names, l.Name)
		}
	}
	k.appeared = appeared
	slices.Sort(names)
	return names
}

// ofNode reports whether an interface certainly belongs to no VM. An interface without a MAC address belongs to a VPN.
func ofNode(l links.Link, bridge string) bool {
	return l.MAC == fsm.MAC{} || notOfVMs.MatchString(l.Name) || ofContainers.MatchString(bridge)
}

// Review stops applying the blocks to new interfaces that have turned out to belong to no VM.
func (k *keeper) Review(ctx context.Context) {
	if k.dirty || len(k.plan.blocks) == 0 {
		return
	}
	now := k.plan
	if now.others = k.others(); slices.Equal(now.others, k.plan.others) {
		return
	}
	if err := k.table.Apply(ctx, now.tables()...); err != nil {
		k.node.Log.Warn("new interfaces of the node are treated as those of VMs; trying again", "err", err)
		return
	}
	k.plan = now
}

// Check implements feature.Reconciler.
func (k *keeper) Check(ctx context.Context) error {
	err := k.table.Check(ctx)
	k.dirty = k.dirty || err != nil
	return err
}

// Empty implements feature.Reconciler.
func (k *keeper) Empty() bool { return len(k.plan.blocks) == 0 }

// Receipt implements feature.Reconciler.
func (k *keeper) Receipt(ctx context.Context, b *fsm.Block, r *fsm.BlockReport) {
	if !b.Target.AllVMs || b.State.Over() {
		return
	}
	guestset.AddDropped(ctx, k.table, b, r)
	k.mu.Lock()
	defer k.mu.Unlock()
	if why := k.open[b.ID]; why != "" {
		r.Enforced, r.Open = false, why
	}
}
