package fsm

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func tcpPorts(first, last uint16) PortRange { return PortRange{Protocol: 6, First: first, Last: last} }

func allowOnly(t Target, senders string, ports ...PortRange) AddBlock {
	return AddBlock{Target: t, Terms: Terms{Kind: Ports, Ports: ports, ExceptFrom: sendersAt(senders)}}
}

// withNode returns a desk whose VM web runs on a node with the address 192.0.2.200.
func withNode(t *testing.T, format uint32) *desk {
	t.Helper()
	d := newDesk(t, format)
	d.must(PutNode{Node{ID: "n1", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.200")}}},
		ObserveVM{ID: "web", Node: "n1", Phase: PhaseRunning, Epoch: 1})
	return d
}

// passes reports whether a packet passes all filters of a VM.
func (d *desk) passes(vm, sender string, p Traffic) bool {
	v := d.View()
	p.Receiver, _ = v.VM(vm)
	p.Direction, p.Sender = In, netip.MustParseAddr(sender)
	return !slices.ContainsFunc(v.FiltersOf(p.Receiver), func(b *Block) bool { return b.State == BlockActive && v.Match(b, p) == Matches })
}

func TestWhoReachesAPortWithSeveralFilters(t *testing.T) {
	const office, hotel, stranger = "198.51.100.7", "203.0.113.7", "203.0.113.8"
	web, ann, ssh, rdp := Target{ToVM: "web"}, Target{ToAccount: "ann"}, tcpPorts(22, 22), tcpPorts(3389, 3389)
	officeOn := func(t Target, ports ...PortRange) AddBlock { return allowOnly(t, office+"/32", ports...) }
	hotelOn := func(t Target, ports ...PortRange) AddBlock { return allowOnly(t, hotel+"/32", ports...) }
	later := hotelOn(web, ssh)
	later.StartsAt = time.Unix(1_900_000_000, 0)
	for name, c := range map[string]struct {
		ops        []Op
		at18, at19 []string // who reaches port 22 of web
	}{
		"one":                          {[]Op{officeOn(web, ssh)}, []string{office}, []string{office}},
		"two of a VM":                  {[]Op{officeOn(web, ssh), hotelOn(web, tcpPorts(20, 23))}, nil, []string{office, hotel}},
		"two of an account":            {[]Op{officeOn(ann, ssh), hotelOn(ann, ssh)}, nil, []string{office, hotel}},
		"a VM's own and its account's": {[]Op{officeOn(ann, ssh), hotelOn(web, ssh)}, nil, []string{hotel}},
		"its own for another port":     {[]Op{officeOn(ann, ssh, rdp), hotelOn(web, rdp)}, []string{office}, []string{office}},
		"its own has not started":      {[]Op{officeOn(ann, ssh), later}, []string{office}, []string{office}},
		"another VM's":                 {[]Op{officeOn(ann, ssh), hotelOn(Target{ToVM: "mail"}, ssh)}, []string{office}, []string{office}},
		"from wins":                    {[]Op{officeOn(web, ssh), hotelOn(web, ssh), keepOut(ann)}, nil, []string{office}},
		"an admin has protected it": {
			[]Op{officeOn(web, ssh), PutProtected{Prefix: prefix(hotel + "/32")}}, []string{office, hotel}, []string{office, hotel},
		},
	} {
		for format, want := range map[uint32][]string{18: c.at18, 19: c.at19} {
			d := withNode(t, format)
			d.must(c.ops...)
			got := slices.DeleteFunc([]string{office, hotel, stranger}, func(sender string) bool {
				return !d.passes("web", sender, Traffic{Protocol: 6, Port: 22})
			})
			if !slices.Equal(got, want) {
				t.Errorf("%s, format %d: %v pass, want %v", name, format, got, want)
			}
		}
	}
}

func TestANodesAddressOpensAClosedPortOnlyBeforeFormat19(t *testing.T) {
	for format, want := range map[uint32]bool{18: true, 19: false} {
		d := withNode(t, format)
		d.must(allowOnly(Target{ToVM: "web"}, "198.51.100.0/24", tcpPorts(22, 22)))
		if got := d.passes("web", "192.0.2.200", Traffic{Protocol: 6, Port: 22}); got != want {
			t.Errorf("format %d: passes %t", format, got)
		}
	}
}

func TestWhichAnswersPassAFilter(t *testing.T) {
	const node, stranger = "192.0.2.200", "203.0.113.8"
	udp := func(first, last uint16) PortRange { return PortRange{Protocol: 17, First: first, Last: last} }
	d := withNode(t, 19)
	d.must(allowOnly(Target{ToVM: "web"}, "198.51.100.0/24", tcpPorts(32000, 41000), tcpPorts(40022, 40022), udp(1, 1023), udp(40000, 41000)))
	for _, c := range []struct {
		sender string
		p      Traffic
		want   bool
	}{
		{stranger, Traffic{Protocol: 6, Port: FirstReplyPort, Reply: true}, true},
		{stranger, Traffic{Protocol: 6, Port: FirstReplyPort - 1, Reply: true}, false},
		{stranger, Traffic{Protocol: 6, Port: FirstReplyPort}, false},
		{stranger, Traffic{Protocol: 6, Port: 40022, Reply: true}, false},
		{stranger, Traffic{Protocol: 17, SourcePort: 67, Port: 68}, true},
		{stranger, Traffic{Protocol: 17, SourcePort: 547, Port: 546}, true},
		{stranger, Traffic{Protocol: 17, SourcePort: 123, Port: 123, Reply: true}, true},
		{stranger, Traffic{Protocol: 17, SourcePort: 123, Port: 123}, false},
		{stranger, Traffic{Protocol: 17, SourcePort: 53, Port: 40000, Reply: true}, false},
		{node, Traffic{Protocol: 17, SourcePort: 53, Port: 40000, Reply: true}, true},
		{node, Traffic{Protocol: 17, SourcePort: 54, Port: 40000, Reply: true}, false},
	} {
		if got := d.passes("web", c.sender, c.p); got != c.want {
			t.Errorf("%+v from %s: passes %t", c.p, c.sender, got)
		}
	}
}

func TestARangeOfAFilterDoesNotCoverAPortWhoseAnswersItLetsPass(t *testing.T) {
	filter := func(ports ...PortRange) *Terms {
		return &Terms{Kind: Ports, Ports: ports, From: sendersAt("203.0.113.7/32")}
	}
	wide, high := tcpPorts(30000, 50000), tcpPorts(40000, 40000)
	if filter(wide).Covers(filter(high)) {
		t.Error("a range covers a port on which open sessions are cut")
	}
	if !filter(wide, high).Covers(filter(high)) || !filter(wide).Covers(filter(tcpPorts(30000, 30000), tcpPorts(40000, 40001))) {
		t.Error("a range does not cover what it drops")
	}
}
