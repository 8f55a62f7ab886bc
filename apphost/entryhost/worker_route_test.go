package entryhost_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestOnlyTheLinkedAppReachesAWorker(t *testing.T) {
	entry, web, db, stranger := nstest.New(t), nstest.New(t), nstest.New(t), nstest.New(t)
	entry.IP("link add pub type veth peer name wire")
	entry.IP("link set pub up")
	entry.IP("route add default dev pub")
	address := netip.MustParseAddr
	var ways []entryhost.Way
	for i, ns := range []nstest.NS{web, db, stranger} {
		device := entryhost.Device(fmt.Sprint("p", i))
		entry.IP("link add " + device + " type veth peer name wg0 netns " + ns.Name)
		entry.IP(fmt.Sprintf("addr add 10.77.%d.1/24 dev %s", i, device))
		entry.IP("link set " + device + " up")
		ns.IP(fmt.Sprintf("addr add 10.77.%d.10/24 dev wg0", i))
		ns.IP("link set wg0 up")
		ns.IP(fmt.Sprintf("route add default via 10.77.%d.1", i))
		listen(t, ns, ":22")
		ways = append(ways, entryhost.Way{Device: device, Egress: hostapi.Egress{DNS: address("10.77.9.53"), Resolver: address("192.0.2.53")}})
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	routeTo := func(replica string) {
		limit := hostapi.RouteLimit{Bits: 1e8, Packets: 2e4}
		ways[0].Workers = []hostapi.WorkerRoute{
			{Alias: address("10.77.9.240"), Ports: []uint16{3306}, Front: "p1", Address: address(replica), In: limit, Out: limit},
		}
		must(entry.Do(func() error { return entryhost.SetWays(t.Context(), ways, nil) }))
	}
	const alias = "10.77.9.240:3306"
	var server net.Listener
	var client net.Conn
	routeTo("10.77.1.10")
	must(db.Do(func() (err error) { server, err = net.Listen("tcp", ":3306"); return err }))
	defer server.Close()
	must(web.Do(func() (err error) { client, err = net.DialTimeout("tcp", alias, wait.Patience); return err }))
	defer client.Close()
	accepted, err := server.Accept()
	must(err)
	defer accepted.Close()
	go func() { _, _ = io.Copy(accepted, accepted) }()
	query := func() error {
		_ = client.SetDeadline(time.Now().Add(wait.Patience))
		_, err := client.Write([]byte{1})
		if err == nil {
			_, err = client.Read(make([]byte, 1))
		}
		return err
	}
	forbidden := reach(t, web, "10.77.9.240:22", "10.77.1.10:3306") + reach(t, stranger, alias, "10.77.1.10:3306") +
		reach(t, db, "10.77.0.10:22")
	if forbidden != "" {
		t.Error("the link opens", forbidden)
	}
	routeTo("10.77.1.10")
	must(query()) // a change of any app replaces the rules

	db.IP("addr add 10.77.1.11/24 dev wg0")
	routeTo("10.77.1.11")
	if err := query(); !errors.Is(err, syscall.ECONNRESET) {
		t.Error("a connection to the replica that was replaced:", err)
	}
	wait.Until(t, "the app reaches the new replica", func() bool { return reach(t, web, alias) == alias })
	ways[0].Blocked = true
	routeTo("10.77.1.11")
	if reach(t, web, alias) != "" {
		t.Error("a blocked app reaches its worker")
	}
}
