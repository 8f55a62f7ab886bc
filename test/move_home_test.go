package test

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/test/rig"
)

// cutHome cuts off the node through which guest1 reaches its home segment, and waits until another node has taken over. It returns the node
// that was cut off, and the longest time without a packet.
func (l *lab) cutHome(t testing.TB, f *rig.Flows, clients rig.Clients) (home string, silence time.Duration) {
	t.Helper()
	home = l.awaitSpare(t, "guest1")
	failed := time.Now()
	if err := l.Unplug(t.Context(), home); err != nil {
		t.Fatal(err)
	}
	f.Passing(clients.UDP)
	silence, _ = f.Silence(clients.UDP, failed)
	f.Passing(clients.TCP) // TCP waits up to twice as long before its next retry
	t.Logf("%s failed: no packet arrived for %v", home, silence.Round(time.Millisecond))
	return home, silence
}

// link is a VM's link to its home segment, as the API shows it.
type link struct {
	Home   string
	Spares []string
	Why    string
}

func (l *lab) links(t testing.TB, guest string) []link {
	t.Helper()
	return l.linksAt(t, "node-2", guest)
}

// linksAt returns the links of a guest as one node knows them.
func (l *lab) linksAt(t testing.TB, node, guest string) []link {
	t.Helper()
	var vm struct {
		Details struct{ Move struct{ Links []link } }
	}
	if err := l.Clients[node].Get(t.Context(), "/v1/vms/"+guest, nil, &vm); err != nil {
		t.Fatal(err)
	}
	return vm.Details.Move.Links
}

// awaitSpare waits until the link of a guest away from home has a spare home node. It returns the present home node.
func (l *lab) awaitSpare(t testing.TB, guest string) (home string) {
	t.Helper()
	l.Eventually(t, "there is a spare for the home node of "+guest, func() error {
		links := l.links(t, guest)
		if len(links) != 1 || len(links[0].Spares) == 0 {
			return fmt.Errorf("its links: %+v", links)
		}
		home = links[0].Home
		return nil
	})
	return home
}

// hearsOnce checks that a guest receives a neighbour's broadcast once. If two nodes connected the guest to its home segment
// at the same time, it would arrive twice.
func (l *lab) hearsOnce(t *testing.T, guest, neighbour string) {
	t.Helper()
	const times = 10
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	mac, err := net.ParseMAC(g.MAC)
	if err != nil {
		t.Fatal(err)
	}
	own := netip.AddrFrom16([16]byte{ // the address that RFC 4291, appendix A, derives from the hardware address
		0: 0xfe, 1: 0x80, 8: mac[0] ^ 2, 9: mac[1], 10: mac[2], 11: 0xff, 12: 0xfe, 13: mac[3], 14: mac[4], 15: mac[5],
	}).String()
	out, err := l.Exec(t.Context(), neighbour, "ping", "-6", "-n", "-c", strconv.Itoa(times), "-i", "0.1", "-I", "eth0", "ff02::1")
	if err != nil {
		t.Fatal(err)
	}
	n := len(regexp.MustCompile(`from `+regexp.QuoteMeta(own)+`\b`).FindAll(out, -1))
	if n != times && n != times-1 { // ping does not wait for the last answer
		t.Errorf("%s answered %d times to %d broadcasts of %s:\n%s", guest, n, times, neighbour, out)
	}
}
