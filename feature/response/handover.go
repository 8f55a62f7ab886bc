package response

import (
	"context"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// The SYN proxy chooses the first sequence number of a connection itself, and from then on the kernel translates between that and the VM's
// own numbers. The offset is in the node's conntrack table, so the connection would break when the VM migrates. Therefore the destination
// copies these conntrack entries from the source every second while the VM migrates, and the source deletes them after the VM has left.

// Proxied is the answer to askProxied: conntrack entries as the kernel encodes them.
type Proxied struct {
	Connections [][]byte `json:"connections"`
}

// askProxied asks a node for the conntrack entries of the connections that its SYN proxy has accepted for VMs, which are given by their
// ids.
const askProxied fsm.Question[[]string, Proxied] = "syn_proxy_connections"

const (
	// lastMoment is how long after a migration the destination still asks the source. Connections that were made just before the end are
	// only copied then.
	lastMoment = 5 * time.Second
	// askTime limits how long all questions of one round take together. Meanwhile, changes of the policies do not reach the SYN proxy.
	askTime = time.Second
	// maxConnections is the largest number of entries that an answer has for a VM.
	maxConnections = 5_000
)

// Proxied answers askProxied on the source of a migration.
func (p *proxy) Proxied(ctx context.Context, vms []string) *Proxied {
	out := &Proxied{}
	for _, vm := range vms {
		known, ok := p.node.View().VM(vm)
		if !ok {
			continue
		}
		list, err := p.table.Connections(ctx, known.OwnAddresses())
		if err != nil {
			p.node.Log.Warn("connections of a VM that migrates can't be listed", "vm", vm, "err", err)
			return nil
		}
		if n := len(list) - maxConnections; n > 0 {
			p.node.Log.Warn("too many connections of a VM that migrates pass the SYN proxy: the others will break", "vm", vm, "others", n)
			list = list[:maxConnections]
		}
		out.Connections = append(out.Connections, list...)
	}
	return out
}

// noteMoves records which routed VMs have arrived at this node and which have left, by comparing the VMs that are here now with those of
// the last call.
func (p *proxy) noteMoves(now enforce.Map[[]fsm.NIC]) {
	for vm := range enforce.Changed(p.nics, now, fsm.SameNICs) {
		before, _ := p.nics.Lookup(vm)
		nics, _ := now.Lookup(vm)
		switch routedNow, routedBefore := routed(nics), routed(before); {
		case routedNow && !routedBefore:
			p.arrived[vm] = time.Now()
			delete(p.left, vm)
		case routedBefore && !routedNow:
			p.left[vm] = time.Now()
			delete(p.arrived, vm)
		}
	}
}

// handOver copies the connections of VMs that migrate to this node, and deletes those of VMs that have left. It is called once a second.
func (p *proxy) handOver(ctx context.Context) {
	// VMs by the node from which they migrate: those that still run there, and those that already run here.
	migrating, finished := map[string][]string{}, map[string][]string{}
	for vm, since := range p.arrived {
		var m fsm.Migration
		if known, ok := p.node.View().VM(vm); ok && known.Migration != nil && known.Migration.To == p.node.ID {
			m = *known.Migration
		}
		switch {
		case m.From != "" && m.Phase.Open():
			migrating[m.From] = append(migrating[m.From], vm)
		case m.From != "" && time.Since(m.ChangedAt) < lastMoment:
			finished[m.From] = append(finished[m.From], vm)
		case time.Since(since) > lastMoment: // the migration may reach the state later than the VM reaches this node
			delete(p.arrived, vm)
		}
	}
	if len(migrating)+len(finished) > 0 {
		limited, cancel := context.WithTimeout(ctx, p.node.Distance.Call(askTime))
		defer cancel()
		p.take(limited, migrating, true)
		p.take(limited, finished, false)
	}
	for vm, since := range p.left {
		known, ok := p.node.View().VM(vm)
		if time.Since(since) < 2*lastMoment || ok && known.Migration != nil && known.Migration.Phase.Open() {
			continue // the destination may still ask for them
		}
		delete(p.left, vm)
		if !ok {
			continue
		}
		if err := p.table.Forget(ctx, known.OwnAddresses()); err != nil {
			p.node.Log.Warn("connections of a VM that has left stay in conntrack", "vm", vm, "err", err)
		}
	}
}

// take copies the connections of VMs from the sources of their migrations. With replace, entries that this node's kernel already has for
// these connections are overwritten, because they are from an earlier copy, or from an earlier stay of the VM. Once the VM runs here, the
// kernel's own entries are the current ones.
func (p *proxy) take(ctx context.Context, from map[string][]string, replace bool) {
	for node, vms := range from {
		report, err := p.node.Ask(ctx, node, askProxied.Ask(vms))
		if err != nil {
			continue // the next second brings another try
		}
		if a := askProxied.Answer(&report); a != nil && len(a.Connections) > 0 {
			if err := p.table.Take(ctx, a.Connections, replace); err != nil {
				p.node.Log.Warn("connections of VMs that migrate may break", "vms", vms, "from", node, "err", err)
			}
		}
	}
}
