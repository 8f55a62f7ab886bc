package networks

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// evpnTest has a customer's VM, which announces a /29 and a /48 by BGP, and a neighbour's VM on the other node.
type evpnTest struct {
	*fabric
	vm                        *vm
	own, announced, neighbour endpoint
}

// TestReleaseEVPN runs in Debian's kernel, because many others have no VRFs. That is slow, so it goes on after a failed check.
func TestReleaseEVPN(t *testing.T) {
	if !nstest.InDebian() {
		t.Log(nstest.Debian{
			Modules:  []string{"veth", "nf_tables", "bridge", "vrf", "vxlan"},
			Programs: []string{binary(t), "ping", "unshare", "mount", "hostname", "nice", "/usr/lib/frr/zebra", "/usr/lib/frr/bgpd", "bird"},
			Files:    []string{"/etc/passwd", "/etc/group"},
			OwnClock: true,
		}.Run(t, "^"+t.Name()+"$"))
		return
	}
	e := &evpnTest{fabric: newFabric(t)}
	e.vm, e.own = e.startVM(t, 21, "node-1")
	_, e.neighbour = e.startVM(t, 22, "node-2")
	e.announced = endpoint{e.own.ns, [2]string{"198.51.100.1", "2001:db8:f021::5"}}
	ip(t, e.vm.ns, "addr add 198.51.100.1 dev lo", "addr add 2001:db8:f021::5 dev lo nodad")
	daemon(t, e.vm.ns, customerConfig, "bird", "-f", "-s", "/var/tmp/bird.ctl", "-c")
	e.expectOnline(t, "at first")
	if t.Failed() {
		return
	}
	e.run(t, "vm set vm1 --address 2001:db8:1::21 --address 198.51.100.0/29 --address 2001:db8:f021::/48 --anti-spoofing on")
	e.tryClosedMail(t)
	e.tryQuota(t)
	e.tryPage(t)
	e.tryBlockAndMigrations(t)
	for _, n := range e.Nodes() {
		problems := e.problems(t, n.Name)
		if strings.Contains(problems, "vm_") || strings.Contains(problems, "guest_") || strings.Contains(problems, "page_") {
			t.Errorf("%s reports %s", n.Name, problems)
		}
	}
}

func (e *evpnTest) tryClosedMail(t *testing.T) {
	reaches := func(port string, want bool) error {
		return errors.Join(connects(e.own, e.visitor, port, want), connects(e.announced, e.visitor, port, want))
	}
	e.expect(t, "mail is open", func() error { return reaches("25", true) })
	e.run(t, "block add --all-vms --port smtp --direction out --reason no-mail --wait")
	if err := errors.Join(reaches("25", false), reaches("26", true), connects(e.visitor, e.announced, "25", true)); err != nil {
		t.Errorf("with closed mail: %v", err)
	}
}

// tryQuota checks that traffic counts once, although each packet passes a bridge, a VRF and a tunnel.
func (e *evpnTest) tryQuota(t *testing.T) {
	e.run(t, "quota set vm1 1MB --counts out --then block --day "+calendar.BillingDay())
	uses := func(least, most int) error {
		var quota struct{ Period struct{ Used int } }
		err := e.Call(t.Context(), "node-1", http.MethodGet, "/v1/quotas/vm:vm1", nil, &quota)
		return errors.Join(err, errorIf(quota.Period.Used < least || quota.Period.Used > most, fmt.Sprint(quota.Period.Used, " bytes")))
	}
	e.expect(t, "counting has begun", func() error { return errors.Join(delivers(e.own, e.visitor, 1, true), uses(1, 100_000)) })
	const datagrams = 300 // in each family
	if err := delivers(e.announced, e.visitor, datagrams, true); err != nil {
		t.Errorf("within the quota: %v", err)
	}
	e.expect(t, "600 kB are counted", func() error { return uses(600_000, 750_000) })
	_ = delivers(e.own, e.visitor, datagrams, true) // the block may come at any moment
	e.expect(t, "the quota cuts the VM off", func() error { return delivers(e.own, e.visitor, 1, false) })
	e.checkCutOff(t, "beyond the quota")
	e.run(t, "quota rm vm1")
	e.expectOnline(t, "without the quota")
}

func (e *evpnTest) tryPage(t *testing.T) {
	getsPage := func(from, to endpoint) func() error {
		return func() error {
			return errors.Join(visit(from.ns, netip.MustParseAddr(to.addresses[0])), visit(from.ns, netip.MustParseAddr(to.addresses[1])))
		}
	}
	e.run(t, "block add vm1 --kind redirect --reason unpaid --wait")
	e.expect(t, "the page shows at the announced addresses", getsPage(e.visitor, e.announced))
	e.expect(t, "the block ends the BGP session", func() error {
		routes := in(t, e.router, "ip", "route", "show", "vrf", "tenant")
		return errorIf(strings.Contains(routes, "198.51.100.0/29"), routes)
	})
	e.expect(t, "a visitor gets the page", getsPage(e.visitor, e.own))
	e.expect(t, "the neighbour gets the page", getsPage(e.neighbour, e.own))
	e.checkCutOff(t, "while suspended")
	e.run(t, "block lift vm1 --reason unpaid --wait")
	e.expectOnline(t, "after the suspension")
}

func (e *evpnTest) tryBlockAndMigrations(t *testing.T) {
	migrate := func(to string) {
		e.vm.migrate(t, to)
		ip(t, e.vm.ns, "neigh flush all") // its next requests announce it, as a real guest's gratuitous ARP does
		if bridge := e.vm.bridge(t); bridge != "vnet" {
			t.Errorf("the VM needs no tunnel on %s, but is in %s", to, bridge)
		}
	}
	migrate("node-2")
	e.expectOnline(t, "after a migration")
	if err := connects(e.announced, e.visitor, "25", false); err != nil {
		t.Errorf("closed mail after a migration: %v", err)
	}
	if list := e.run(t, "protected ls"); strings.Contains(list, e.own.addresses[0]) || strings.Contains(list, e.own.addresses[1]) {
		t.Errorf("the VM counts as a gateway:\n%s", list)
	}
	e.run(t, "block add vm1 --reason abuse --wait")
	e.checkCutOff(t, "while blocked")
	migrate("node-1")
	e.checkCutOff(t, "after the blocked VM has migrated")
	e.run(t, "block lift vm1 --reason abuse --wait")
	e.expectOnline(t, "after the block")
	e.vm.awaitNoLink(t)
}

func (e *evpnTest) run(t *testing.T, command string) string {
	t.Helper()
	out, err := e.palisade(t, strings.Fields(command)...)
	if err != nil {
		t.Errorf("palisade %s: %v\n%s", command, err, out)
	}
	return out
}

// expect is like eventually, but does not end the test.
func (e *evpnTest) expect(t *testing.T, what string, try func() error) {
	t.Helper()
	var err error
	began := time.Now()
	if (wait.Poll{Pause: 3 * time.Second}).Reached(func() bool { err = try(); return err == nil }) {
		t.Logf("%s, after %.0f s", what, time.Since(began).Seconds())
	} else {
		t.Errorf("not true: %s: %v\n%s", what, err, e.describe(t))
	}
}

func (e *evpnTest) expectOnline(t *testing.T, when string) {
	t.Helper()
	e.expect(t, "the VM is online "+when, func() error { return e.exchange(true) })
}

func (e *evpnTest) checkCutOff(t *testing.T, when string) {
	t.Helper()
	if err := e.exchange(false); err != nil {
		t.Errorf("%s: %v", when, err)
	}
}

// exchange sends packets from and to the customer's VM. Those between the neighbour and the visitor must always arrive.
func (e *evpnTest) exchange(online bool) error {
	err := errors.Join(delivers(e.neighbour, e.visitor, 1, true), delivers(e.visitor, e.neighbour, 1, true))
	for _, customer := range []endpoint{e.announced, e.own} {
		for _, other := range []endpoint{e.visitor, e.neighbour} {
			err = errors.Join(err, delivers(customer, other, 1, online), delivers(other, customer, 1, online))
		}
	}
	return err
}

// transitLimit is how long a packet may take, by the virtual machine's own clock.
const transitLimit = 300 * time.Millisecond

// delivers sends datagrams of 1,000 bytes in both families. It fails unless the receiver gets all of them, or none, as wanted.
func delivers(from, to endpoint, count int, want bool) (failed error) {
	for i, address := range to.addresses {
		var sender, receiver net.PacketConn
		from.ns.Do(func() (err error) {
			sender, err = net.ListenPacket("udp", net.JoinHostPort(from.addresses[i], "0"))
			return err
		})
		to.ns.Do(func() (err error) {
			receiver, err = net.ListenPacket("udp", net.JoinHostPort(address, "0"))
			return err
		})
		datagram := make([]byte, 1000)
		for range count {
			_, _ = sender.WriteTo(datagram, receiver.LocalAddr()) // only the receiver counts
			_ = receiver.SetDeadline(time.Now().Add(transitLimit))
			if _, _, err := receiver.ReadFrom(datagram); (err == nil) != want {
				failed = errors.Join(failed, fmt.Errorf("a packet from %s arrives at %s: %v", from.addresses[i], address, !want))
				break
			}
		}
		failed = errors.Join(failed, sender.Close(), receiver.Close())
	}
	return failed
}

// connects fails unless TCP connections in both families reach a listener, or do not, as wanted.
func connects(from, to endpoint, port string, want bool) (failed error) {
	for i, address := range to.addresses {
		var listener net.Listener
		to.ns.Do(func() (err error) { listener, err = net.Listen("tcp", net.JoinHostPort(address, port)); return err })
		from.ns.Do(func() error {
			dialer := net.Dialer{Timeout: transitLimit, LocalAddr: &net.TCPAddr{IP: net.ParseIP(from.addresses[i])}}
			c, err := dialer.Dial("tcp", listener.Addr().String())
			if err == nil {
				_ = c.Close()
			}
			if (err == nil) != want {
				failed = errors.Join(failed, fmt.Errorf("%s connects to %s: %v", from.addresses[i], listener.Addr(), !want))
			}
			return listener.Close()
		})
	}
	return failed
}
