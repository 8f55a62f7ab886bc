package matrix_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/filters"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// filterKind is one way to keep senders away from the blocked guests. Its senders are the hosts outside, and the VMs on the same node.
type filterKind struct {
	list, newOnly bool
	except        bool // it closes TCP 22 and UDP 53 for all others
}

// open returns why the packets of a cell may pass the block, or "" if it must stop them.
func (h filterKind) open(c cell) string {
	why := h.openWithoutTags(c)
	if why != "" && c.kind.twice && !c.out { // a kernel that can't read behind two tags drops the frame
		return dependsOnKernel
	}
	return why
}

func (h filterKind) openWithoutTags(c cell) string {
	k, isNamedSender := c.kind, c.role == outside || c.role == near
	toPort := strings.HasPrefix(k.name, "TCP to 22 ") || strings.HasPrefix(k.name, "UDP from 53 to 53,") ||
		strings.HasPrefix(k.name, "UDP from 123 to 53,")
	switch {
	case c.out:
		return "it leaves the VM"
	case c.role == node && !h.except:
		return "the node is protected"
	case c.role == node && strings.HasPrefix(k.name, "UDP from 53 "):
		return dependsOnKernel // an answer of the node's DNS server passes where the node judges it while routing
	case c.role == node && k.socket:
		return dependsOnKernel // only a packet socket of the node gives a bridge the tag inside the frame, and rules may miss its port
	case isNamedSender == h.except:
		return "the block is about other senders"
	case h.except && (!toPort || k.reply):
		return "it is for another port, or a later fragment"
	case h.newOnly && k.reply:
		return "it may be a reply"
	}
	return ""
}

func (h filterKind) add(f *fleet, topologies []*topology) []*fsm.Block {
	var ops []fsm.Op
	for i, p := range topologies {
		named := &fsm.Senders{}
		for _, e := range []*end{p.others[outside], p.others[near]} {
			named.Prefixes = append(named.Prefixes, whole(e.v4), whole(e.v6))
		}
		if h.list {
			name := fmt.Sprint("senders", i)
			f.list(name, named.Prefixes)
			named = &fsm.Senders{List: name}
		}
		terms := fsm.Terms{From: named, NewOnly: h.newOnly}
		if h.except {
			ports := []fsm.PortRange{{Protocol: protoTCP, First: 22, Last: 22}, {Protocol: protoUDP, First: 53, Last: 53}}
			terms = fsm.Terms{Kind: fsm.Ports, Ports: ports, ExceptFrom: named}
		}
		ops = append(ops, fsm.AddBlock{Target: fsm.Target{ToVM: vmID(p, "blocked")}, Terms: terms})
	}
	return f.commit(nil, ops...)
}

// TestFilters sends connections, replies, fragments and tagged frames of both families on every path of every topology.
func TestFilters(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	tables, monitor := nft.NewTables(nft.Options{NetNS: b.n1.fd}), links.New(slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = tables.Close() })
	var macvtaps []links.Link
	for _, d := range b.devices(b.n1) {
		macvtaps = append(macvtaps, links.Link{Index: d.Index, Name: d.Name, Kind: "macvtap"})
	}
	monitor.Set(macvtaps...)
	r := filters.New().New(feature.Node{}).Restrictions[0]
	featuretest.Open(t, r, restrict.Options{Kernel: tables.Open(r.Names().Table), Links: monitor})
	local := f.nodes[0].local
	local.Reported = true

	rows := slices.DeleteFunc(kindsOfConnections(), func(k kind) bool { // neighbour discovery always passes on the VM's link
		return strings.HasPrefix(k.name, "ICMP type 134") || strings.HasPrefix(k.name, "ICMP type 136")
	})
	for _, e := range []environment{{}, {bridged: true, tracked: true}} {
		b.set(e)
		list, _ := cells(b.topologies, e, rows)
		list = slices.DeleteFunc(list, func(c cell) bool { // no restriction works in the userspace datapath
			return c.topology.program || c.out && !strings.HasPrefix(c.kind.name, "TCP to 22 ")
		})
		for _, h := range []filterKind{{}, {list: true, newOnly: true}, {except: true}} {
			blocks := h.add(f, b.topologies)
			featuretest.Sync(t, r, restrict.Change{View: f.store.View(), Reset: true, CaughtUp: true, Local: local})
			expected := block{filter: &h}
			tell(t, fmt.Sprintf("%v, %+v", e, h), expected, b.walk(expected, list))
			f.lift(blocks)
		}
	}
}
