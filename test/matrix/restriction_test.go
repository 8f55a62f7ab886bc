package matrix_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/antispoof"
	"github.com/palisade/palisade/feature/filters"
	"github.com/palisade/palisade/feature/gate"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/nics"
)

func TestRestrictionsOnMacvtap(t *testing.T) { restrictDevices(t, fsm.NetworkMacvtap) }

// restrictDevices tests the restrictions of features on NICs that need chains of their own.
func restrictDevices(t *testing.T, networks ...string) {
	check := func(when string, err error) {
		t.Helper()
		if err != nil {
			t.Errorf("%s:\n%v", when, err)
		}
	}
	pairs := nics.NewPairs(t, networks...).Where(func(p nics.Pair) bool { return p.Name != nics.Block })
	n := newRestrictingNode(t, pairs.Guests())
	host := nics.NewNode(t, n.ns, networks...)
	host.Plug(n.guests...)
	wait.Succeeds(t, "all packets pass", pairs.Free)

	n.fleet.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:other", Data: "{}"}) // any quota makes nodes count
	n.sync()
	for _, p := range pairs.Where(func(p nics.Pair) bool { return p.Name == nics.PublicLimit || p.Name == nics.Attackers }) { // UDP, TCP
		g := p.Victim
		g.SentBytes, g.ReceivedBytes = 0, 0
		check("while traffic is counted", nics.Pairs{p}.Free())
		if in, out := n.counted(g.ID); in != g.ReceivedBytes || out != g.SentBytes {
			t.Errorf("%s has received %d bytes and sent %d; its node has counted %d and %d", g.ID, g.ReceivedBytes, g.SentBytes, in, out)
		}
	}

	n.countOwnFrames(pairs)

	n.impose(pairs)
	check("restricted", pairs.Restricted())
	const vlan0, priority, provider = "\x81\x00\x00\x00", "\x81\x00\xa0\x00", "\x88\xa8\x00\x00"
	for _, tags := range []string{vlan0, priority, provider} { // restrictions do not look behind two tags
		check(fmt.Sprintf("behind the tags %x", tags), pairs.RestrictedBehind(tags))
	}

	host.Unplug(n.guests...)
	check("drift after the devices have vanished", n.drift())
	host.Plug(n.guests...)
	check("drift after the devices have returned", n.drift())
	n.sync()
	check("drift after the devices have got their chains", n.drift())
	check("on the new devices", pairs.Restricted())
}

// restrictingNode runs the restrictions of features without an agent.
type restrictingNode struct {
	t            *testing.T
	ns           testnet.Namespace
	fleet        *apitest.Fleet
	guests       []*nics.Guest
	links        *links.Monitor
	now          time.Time
	restrictions []restrict.Any
	answers      map[string]fsm.Answerer
}

func newRestrictingNode(t *testing.T, guests []*nics.Guest) *restrictingNode {
	n := &restrictingNode{
		t: t, ns: testnet.NewNamespace(t), fleet: apitest.New(t), guests: guests, links: links.New(slog.New(slog.DiscardHandler)),
		now: time.Now(), answers: map[string]fsm.Answerer{},
	}
	n.fleet.Form()
	n.fleet.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	for _, g := range guests {
		n.fleet.Apply(fsm.ObserveVM{ID: g.ID, NICs: []fsm.NIC{g.NIC}, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	}
	tables, now := nft.NewTables(nft.Options{NetNS: n.ns.FD}), func() time.Time { return n.now }
	t.Cleanup(func() { _ = tables.Close() })
	for _, f := range []feature.Feature{allvms.New(), filters.New(), antispoof.New(), gate.New(), quota.New()} {
		parts := f.New(featuretest.Node(n.fleet, feature.Node{DataDir: t.TempDir(), Now: now}))
		maps.Copy(n.answers, parts.Answers)
		for _, r := range parts.Restrictions {
			featuretest.Open(t, r, restrict.Options{Kernel: tables.Open(r.Names().Table), Links: n.links, Now: now})
			n.restrictions = append(n.restrictions, r)
		}
	}
	return n
}

func (n *restrictingNode) impose(pairs nics.Pairs) {
	ports := []fsm.PortRange{{Protocol: unix.IPPROTO_UDP, First: nics.Port, Last: nics.Port}}
	closed := n.fleet.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Ports: ports}}).Block.ID
	for _, p := range pairs {
		vm, rate, remote := p.Victim.ID, fsm.Rate{Packets: nics.Rate}, nics.RemoteAddresses()
		op, known := map[string]fsm.Op{
			nics.ClosedPort:   fsmtest.PutObject(fsm.ObjectException, vm, fsm.Exception{Block: closed, VM: p.Bystander.ID}, 0),
			nics.PublicLimit:  fsm.AddBlock{Target: fsm.Target{VM: vm}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: rate, PublicOnly: true}},
			nics.Gate:         fsm.AddBlock{Target: fsm.Target{VM: vm}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: rate}},
			nics.AntiSpoofing: fsm.DeclareVM{ID: vm, SourceGuard: fsm.SourceOn},
			nics.Attackers: fsm.AddBlock{Target: fsm.Target{ToVM: vm}, Terms: fsm.Terms{From: &fsm.Senders{Prefixes: []netip.Prefix{
				netip.PrefixFrom(remote[0], 32), netip.PrefixFrom(remote[1], 128),
			}}}},
		}[p.Name]
		if !known {
			n.t.Fatalf("the restriction %s has no row", p.Name)
		}
		n.fleet.Apply(op)
	}
	n.sync()
	n.now = n.now.Add(time.Minute) // gates close after they have learned
	n.sync()
}

func (n *restrictingNode) sync() {
	n.t.Helper()
	var present []links.Link
	n.ns.Do(func() error {
		all, err := net.Interfaces()
		for _, i := range all {
			present = append(present, links.Link{Index: i.Index, Name: i.Name})
		}
		return err
	})
	n.links.Set(present...)
	nics := map[string][]fsm.NIC{}
	for _, g := range n.guests {
		nics[g.ID] = []fsm.NIC{g.NIC}
	}
	for _, r := range n.restrictions {
		featuretest.Sync(n.t, r, featuretest.Current(n.fleet.View(), nics))
	}
}

func (n *restrictingNode) drift() (err error) {
	for _, r := range n.restrictions {
		err = errors.Join(err, r.Check(n.t.Context()))
	}
	return err
}

// counted returns the bytes that the node has booked for a VM.
func (n *restrictingNode) counted(vm string) (in, out uint64) {
	for range 3 { // traffic is booked once it is known that it was no attack
		n.now = n.now.Add(time.Minute)
		for _, r := range n.restrictions {
			r.Count(n.t.Context())
		}
	}
	var booked struct{ Rows []struct{ In, Out uint64 } }
	text, err := n.answers["quota_rows"](n.t.Context(), fmt.Appendf(nil, `{"vms": [%q]}`, vm))
	if err := errors.Join(err, json.Unmarshal(text, &booked)); err != nil {
		n.t.Fatal(err)
	}
	for _, r := range booked.Rows {
		in, out = in+r.In, out+r.Out
	}
	return in, out
}
