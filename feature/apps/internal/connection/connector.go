// Package connection connects apps to the VMs of this node.
package connection

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/feature/apps/internal/vmport"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/loop"
)

// linkEvery is how often a node compares its links with the state and the kernel, besides after changes.
const linkEvery = time.Second

// AskLinks asks a node for the links to its VMs, by state.ConnectionID: why each one does not work, or "".
const AskLinks fsm.Question[struct{}, map[string]string] = "app_links"

// Connector runs the ends of the links to the VMs on this node.
type Connector struct {
	node     feature.Node
	catalogs *state.Cache
	changes  <-chan struct{}
	rules    connectionRules
	faults   atomic.Pointer[map[string]string] // see AskLinks
	ends     map[string]*connectionEnd         // only Run uses it
}

// connectionSpec has the parameters with which a connectionEnd is opened.
type connectionSpec struct {
	app     *state.App // only its name and account
	link    state.Connection
	options vmport.Options
	taps    []string
}

// NewConnector returns a connector without open connections.
func NewConnector(n feature.Node, catalogs *state.Cache) *Connector {
	return &Connector{node: n, catalogs: catalogs, changes: catalogs.Subscribe(), rules: newLinkRules()}
}

// Restriction returns the rules that the agent must keep in the kernel. No link opens without them.
func (k *Connector) Restriction() restrict.Any { return k.rules }

// Answer answers AskLinks.
func (k *Connector) Answer(context.Context, struct{}) *map[string]string { return k.faults.Load() }

// Run opens and closes link ends to match the state, until ctx ends. It first waits for this node to catch up, because a VM in an old
// state may have another owner by now.
func (k *Connector) Run(ctx context.Context) error {
	select {
	case <-k.node.CaughtUp:
	case <-ctx.Done():
		return nil
	}
	k.ends = map[string]*connectionEnd{}
	defer k.closeOthers(nil)
	return reconcile.Loop{Node: &k.node, Wake: k.changes, Reconcile: k.round}.Run(ctx)
}

// round never fails: the fault of a link is shown in the status of its app.
func (k *Connector) round(ctx context.Context) (time.Duration, error) {
	c := k.catalogs.Now()
	k.pass(ctx, c)
	if len(c.LinkedVMs) == 0 {
		return reconcile.Idle, nil
	}
	return loop.UntilTick(linkEvery), nil
}

func (k *Connector) pass(ctx context.Context, c *state.Catalog) {
	wanted, faults := k.wanted(c)
	defer k.faults.Store(&faults)
	for id, spec := range wanted {
		if err := k.rules.inForce(spec); err != nil {
			faults[id] = err.Error()
			delete(wanted, id)
		}
	}
	k.closeOthers(wanted)
	for id, spec := range wanted {
		faults[id] = ""
		if err := k.connect(ctx, c, id, spec); err != nil {
			faults[id] = err.Error()
		}
	}
}

// wanted returns the links to VMs that run here, and why others to VMs of this node can't work.
func (k *Connector) wanted(c *state.Catalog) (wanted map[string]connectionSpec, faults map[string]string) {
	wanted, faults = map[string]connectionSpec{}, map[string]string{}
	v := k.node.View()
	var here *guestInterfaces
	for _, a := range c.AppsWithTunnels() {
		for _, l := range a.Links {
			if vm := state.LinkedVM(v, a, l); vm == nil || vm.Node != k.node.ID || !a.Network.IsValid() {
				continue
			}
			if here == nil {
				here = k.guestInterfaces()
			}
			spec := connectionSpec{app: &state.App{ID: a.ID, Account: a.Account}, link: l,
				options: vmport.Options{Address: l.Address, Alias: a.Alias(l), Network: a.Network, MTU: tunnel.MTU}}
			if err := here.attach(&spec); err != nil {
				faults[state.ConnectionID(a, l)] = err.Error()
			} else {
				wanted[state.ConnectionID(a, l)] = spec
			}
		}
	}
	return wanted, faults
}

// guestInterfaces describes the interfaces of the VMs on this node.
type guestInterfaces struct {
	nics    map[string][]fsm.NIC // by VM
	shared  map[string]bool      // by name
	indexes map[string]int       // by name
}

func (k *Connector) guestInterfaces() *guestInterfaces {
	g := &guestInterfaces{nics: maps.Collect(k.node.Guests()), shared: restrict.SharedTaps(k.node.Guests()), indexes: map[string]int{}}
	for _, l := range k.node.Links.All() {
		g.indexes[l.Name] = l.Index
	}
	return g
}

// attach adds the VM's interfaces to a spec, first the one that has the link's address. If none has it, as with a declared address, the
// first NIC of the VM takes the packets.
func (g *guestInterfaces) attach(spec *connectionSpec) error {
	nics := slices.DeleteFunc(slices.Clone(g.nics[spec.link.VM]), func(n fsm.NIC) bool {
		return !slices.Contains([]string{"", fsm.NetworkBridge, fsm.NetworkRouted}, n.Network) || n.MAC == fsm.MAC{} || g.shared[n.Tap] ||
			g.indexes[n.Tap] == 0
	})
	if len(nics) == 0 {
		return errors.New("the VM does not run, or has no bridged or routed NIC of its own")
	}
	if i := slices.IndexFunc(nics, func(n fsm.NIC) bool { return slices.Contains(n.Addresses, spec.link.Address) }); i > 0 {
		nics = slices.Concat(nics[i:i+1], nics[:i], nics[i+1:])
	}
	spec.options.MAC = nics[0].MAC
	for _, n := range nics {
		spec.taps, spec.options.Taps = append(spec.taps, n.Tap), append(spec.options.Taps, g.indexes[n.Tap])
	}
	return nil
}

// closeOthers closes the link ends that are no longer wanted, or whose spec has changed.
func (k *Connector) closeOthers(wanted map[string]connectionSpec) {
	for id, e := range k.ends {
		if !reflect.DeepEqual(e.spec, wanted[id]) {
			e.tunnel.Close()
			delete(k.ends, id)
		}
	}
}

// connect opens an end if need be, tells the fleet its key, and calls the app's fronts. It returns why the link does not work yet.
func (k *Connector) connect(ctx context.Context, c *state.Catalog, id string, spec connectionSpec) error {
	e := k.ends[id]
	if e == nil {
		var err error
		if e, err = openEnd(&k.node, spec); err != nil { //nolint:contextcheck // it lasts until closeOthers
			return err
		}
		k.ends[id] = e
	}
	if stored, _ := state.ConnectionKeys.Get(k.node.View(), id); stored.Key != e.key {
		if _, err := k.node.Commit(ctx, "node:"+k.node.ID, state.ConnectionKeys.Put(id, state.ConnectionKey{Key: e.key}, nil)); err != nil {
			return fmt.Errorf("the VM's node can't store the key of its tunnel: %w", err)
		}
	}
	var peers []tunnel.Peer
	for _, f := range assign.FrontPeers(c, c.AppOrEnded(spec.app.ID)) {
		peers = append(peers, tunnel.Peer{Key: f.Key, Endpoint: f.Endpoint, Allowed: []netip.Prefix{netip.PrefixFrom(f.Addresses[0], 32)}})
	}
	return e.call(peers)
}

// Fault returns why a link does not work on the node of its VM, or "".
func Fault(ctx context.Context, f api.Fleet, node, id string) string {
	faults, err := api.AskOne(ctx, f, AskLinks, struct{}{}, node)
	if err != nil || faults == nil {
		return "the VM's node does not answer"
	}
	if fault, known := (*faults)[id]; known {
		return hostapi.CleanLine(fault)
	}
	return "the VM's node has not opened the private connection yet"
}
