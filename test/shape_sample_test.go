package test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/test/nics"
)

// shapeSample is a block of one shape on one kind of target, with a VM to which it applies. It has its own account, port, senders and
// list, so that a block on all VMs stops no packet of another sample.
type shapeSample struct {
	fsmtest.Form
	number  byte
	vm      string
	owner   string
	nics    []*nics.Guest // a bridged and a routed one
	content byte          // counts the changes of its list
	blocks  []string      // their ids
	stopped []bool        // for each of its probes, as it was before any event
}

// shapeSamples returns a sample for each shape on each kind of target that takes it. Filters have one with addresses, and one with a list.
func shapeSamples(t *testing.T) (samples []*shapeSample) {
	t.Helper()
	for _, form := range fsmtest.Forms(t) {
		s := &shapeSample{Form: form, number: byte(len(samples) + 1)}
		if slices.ContainsFunc(samples, func(other *shapeSample) bool { return other.String() == s.String() }) {
			continue
		}
		s.vm, s.owner = fmt.Sprint("vm", s.number), fmt.Sprint("acct-", s.number)
		for i, network := range []string{fsm.NetworkBridge, fsm.NetworkRouted} {
			nic := fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0x78, s.number, byte(i)}, Tap: fmt.Sprintf("vnet%d%d", s.number, i), Network: network}
			nic.Addresses = numberedAddresses(ofVMs, s.number, byte(i+1))
			s.nics = append(s.nics, nics.NewGuest(t, s.vm, nic))
		}
		samples = append(samples, s)
	}
	for _, shape := range fsm.Shapes() {
		if !slices.ContainsFunc(samples, func(s *shapeSample) bool { return s.Block.Shape() == shape }) {
			t.Fatalf("fsmtest.Forms has no sample of the shape %s", shape)
		}
	}
	return samples
}

func (s *shapeSample) String() string {
	if s.Block.IsFilter() && s.hasList() {
		return fmt.Sprintf("%s with a list on %s", s.Block.Shape(), s.Target)
	}
	return fmt.Sprintf("%s on %s", s.Block.Shape(), s.Target)
}

func (s *shapeSample) hasList() bool {
	return s.Block.Target.List != "" || s.Block.IsFilter() && s.Block.Senders().List != ""
}

// limitsAllVMs reports whether the block acts on the packets of other samples, whatever their ports and senders are.
func (s *shapeSample) limitsAllVMs() bool { return s.Block.Target.AllVMs && s.Block.LimitsRate() }

func (s *shapeSample) list() string { return fmt.Sprint("list-", s.number) }
func (s *shapeSample) port() uint16 { return 100 + uint16(s.number) }

// addressRange is an IPv4 /16 and an IPv6 /48.
type addressRange [2]string

var (
	ofVMs     = addressRange{"198.18", "2001:db8:18"}
	outside   = addressRange{"198.19", "2001:db8:19"}
	behindNAT = addressRange{"192.168", "fd00:0:168"}
)

// numberedAddresses returns an IPv4 and an IPv6 address.
func numberedAddresses(r addressRange, network, host byte) []netip.Addr {
	return []netip.Addr{
		netip.MustParseAddr(fmt.Sprintf("%s.%d.%d", r[0], network, host)), netip.MustParseAddr(fmt.Sprintf("%s:%d::%d", r[1], network, host)),
	}
}

// peerRole says what a block's senders or its list have to do with a host.
type peerRole string

const (
	namedPeer    peerRole = "a named host"
	formerPeer   peerRole = "a host that is no longer named"
	strangerPeer peerRole = "a stranger"
)

func (s *shapeSample) peer(r addressRange, role peerRole) []netip.Addr {
	return numberedAddresses(r, s.number, map[peerRole]byte{strangerPeer: 1, formerPeer: 2 + s.content, namedPeer: 3 + s.content}[role])
}

// named returns the addresses that the block has as its senders, or in its list.
func (s *shapeSample) named() (addresses []string) {
	for _, a := range slices.Concat(s.peer(outside, namedPeer), s.peer(behindNAT, namedPeer)) {
		addresses = append(addresses, a.String())
	}
	return addresses
}

// requests returns the block. On addresses, it takes one for each.
func (s *shapeSample) requests() (requests []client.BlockRequest) {
	r := client.BlockRequest{Reason: "abuse", Force: true}
	r.SetTerms(api.WireTerms(s.Block.Terms))
	switch {
	case s.limitsAllVMs(): // each acts on the VM of the other one, too
		r.Direction = map[bool]string{false: "out", true: "in"}[s.Block.SparesPrivateTraffic()]
	case !s.Block.IsFilter() && !s.Block.SparesReplies():
		r.Direction = "both"
	}
	if len(r.Ports) > 0 {
		r.Ports = []client.Port{{Protocol: "tcp", From: int(s.port())}}
	}
	if s.Block.LimitsRate() || s.Block.IsGate() {
		r.Rate = &client.Rate{PacketsPerSecond: nics.Rate}
	}
	for _, senders := range []*wire.Peers{r.From, r.ExceptFrom} {
		if senders != nil && s.hasList() {
			senders.List = s.list()
		} else if senders != nil {
			senders.Prefixes = s.named()
		}
	}
	for _, r.Target = range s.targets() {
		requests = append(requests, r)
	}
	return requests
}

func (s *shapeSample) targets() []client.Target {
	var addresses []client.Target
	for _, nic := range s.nics {
		for _, a := range nic.Addresses {
			addresses = append(addresses, client.Target{Prefix: a.String()})
		}
	}
	return map[string][]client.Target{
		"vm": {{VM: s.vm}}, "account": {{Account: s.owner}}, "list": {{List: s.list()}}, "all VMs": {{AllVMs: true}},
		"to vm": {{ToVM: s.vm}}, "to account": {{ToAccount: s.owner}}, "address": addresses,
	}[s.Target]
}

// shapeProbe is a packet between a NIC of a sample and another host.
type shapeProbe struct {
	nic    *nics.Guest
	family int // index of the addresses
	peer   peerRole
	toVM   bool
	tcp    bool
	port   uint16
}

func (p shapeProbe) protocol() string { return map[bool]string{true: "tcp", false: "udp"}[p.tcp] }

func (p shapeProbe) String() string {
	way := map[bool]string{true: "from", false: "to"}[p.toVM]
	return fmt.Sprintf("%s %s/%d %s %s", []string{"IPv4", "IPv6"}[p.family], p.protocol(), p.port, way, p.peer)
}

// probes returns packets by which all shapes differ, but for what their senders are told.
func (s *shapeSample) probes() (probes []shapeProbe) {
	const looksLikeReply = 2000
	kinds := []shapeProbe{
		{peer: namedPeer, toVM: true, tcp: true, port: s.port()}, {peer: strangerPeer, toVM: true, tcp: true, port: s.port()},
		{peer: namedPeer, toVM: true, port: looksLikeReply}, {peer: namedPeer, tcp: true, port: s.port()},
	}
	if s.hasList() {
		kinds = append(kinds, shapeProbe{peer: formerPeer, toVM: true, tcp: true, port: s.port()})
	}
	for _, p := range kinds {
		for _, p.nic = range s.nics {
			for p.family = range 2 {
				probes = append(probes, p)
			}
		}
	}
	return probes
}

// domain returns the XML that libvirt would give to its hook.
func (s *shapeSample) domain() string {
	var interfaces strings.Builder
	for _, n := range s.nics {
		kind := map[string]string{fsm.NetworkBridge: "bridge", fsm.NetworkRouted: "ethernet"}[n.Network]
		fmt.Fprintf(&interfaces, "<interface type='%s'><mac address='%v'/><target dev='%s'/></interface>", kind, n.MAC, n.Tap)
	}
	return fmt.Sprintf("<domain type='kvm'><name>%[1]s</name><uuid>%[1]s</uuid><devices>%s</devices></domain>", s.vm, interfaces.String())
}
