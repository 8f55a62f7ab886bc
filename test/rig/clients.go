package rig

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// load is how much the clients of a guest send. It is lower for a QEMU guest, which runs without hardware acceleration.
type load struct {
	rate int // records (TCP) or packets (UDP) a second in one flow
	bulk int // bytes of a record that takes several full-size segments
}

// Clients are flows between a guest and the hosts that use it, over IPv4 and IPv6. The guest sends everything back, and the sender counts
// what returns.
type Clients struct{ TCP, UDP []*probe.Flow }

// All returns all flows.
func (c Clients) All() []*probe.Flow { return slices.Concat(c.TCP, c.UDP) }

// Clients starts the flows that must survive a migration of a guest. From the outside these are TCP with small records, TCP with full-size
// segments (a download and an upload), a connection that the guest has opened, and UDP; from each neighbour TCP and UDP.
func (f *Flows) Clients(guest string, neighbours ...string) (c Clients) {
	f.t.Helper()
	g, err := f.rig.Guest(guest)
	if err != nil {
		f.t.Fatal(err)
	}
	l := load{rate: 50, bulk: 20_000}
	if g.Netns == "" {
		l = load{rate: rateEcho, bulk: 10_000}
	}
	small, large := probe.Records{Rate: l.rate, Port: echoPort}, probe.Records{Rate: l.rate, Port: echoPort, Bytes: l.bulk}
	for _, where := range append([]string{fleet.Outside}, neighbours...) {
		from4, from6 := f.rig.Ends(f.t, where)
		for i, from := range []probe.End{from4, from6} {
			to := netip.MustParseAddr(g.Addresses[i])
			echo, err := f.mesh.Echo(f.t.Context(), fmt.Sprintf("%s udp %s", where, to), from, netip.AddrPortFrom(to, echoPort), l.rate)
			c.UDP = append(c.UDP, f.keep(echo, err))
			c.TCP = append(c.TCP, f.talk(where+" tcp", from, to, small))
			if where == fleet.Outside {
				c.TCP = append(c.TCP, f.talk(where+" bulk", from, to, large), f.opened(g, from, to, l.rate))
			}
		}
	}
	return c
}

func (f *Flows) talk(what string, from probe.End, to netip.Addr, r probe.Records) *probe.Flow {
	f.t.Helper()
	return f.keep(f.mesh.Talk(f.t.Context(), fmt.Sprintf("%s %s", what, to), from, to, r))
}

// Unbroken checks that packets still pass in all flows, that no TCP connection was lost, and that all TCP records have come back. Then it
// ends the flows.
func (f *Flows) Unbroken(c Clients) {
	f.t.Helper()
	f.Passing(c.All())
	for _, fl := range c.TCP {
		r, err := fl.Stop(wait.Patience)
		if lost := len(r.Lost()); err != nil || r.Err != "" || lost > 0 {
			f.t.Errorf("%s: %d of %d records did not come back; the connection ended: %q; %v", fl.Name, lost, r.Sent, r.Err, err)
		}
	}
	for _, fl := range c.UDP {
		fl.Close()
	}
}

// opened starts a flow over a connection that the guest opens.
func (f *Flows) opened(g fleet.Guest, from probe.End, to netip.Addr, rate int) *probe.Flow {
	f.t.Helper()
	f.port++
	fl := f.talk("opened by the guest: tcp", from, to, probe.Records{Rate: rate, Port: uint16(f.port), Accept: true})
	nc := []string{"busybox", "nc", from.Addr.String(), strconv.Itoa(f.port), "-e", "/bin/cat"}
	if g.Netns == "" {
		if err := f.rig.Type(f.t.Context(), g.VM, "("+strings.Join(nc, " ")+" &)"); err != nil {
			f.t.Fatal(err)
		}
		return fl
	}
	cmd, err := f.rig.Command(context.WithoutCancel(f.t.Context()), g.VM, nc...)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return fl
}

// Silence returns the longest period after the given time in which nothing arrived in a flow, and the name of that flow.
func (f *Flows) Silence(list []*probe.Flow, since time.Time) (longest time.Duration, name string) {
	f.t.Helper()
	now := time.Now()
	for _, fl := range list {
		r, err := fl.Report()
		if err != nil {
			f.t.Fatalf("%s: %v", fl.Name, err)
		}
		if s := r.Silence(since, now); s > longest {
			longest, name = s, fl.Name
		}
	}
	return longest, name
}
