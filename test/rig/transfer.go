package rig

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/probe"
)

// Transfer sends as much as possible over a new TCP connection for the time span, and returns how many bytes a second arrived.
func (r *Rig) Transfer(t testing.TB, from, to probe.End, span time.Duration) float64 {
	t.Helper()
	var sender, receiver net.Conn
	var listener net.Listener
	err := fleet.Inside(to.Netns, func() (err error) {
		listener, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp", net.JoinHostPort(to.Addr.String(), "0"))
		return err
	})
	if err == nil {
		defer listener.Close()
		err = fleet.Inside(from.Netns, func() (err error) {
			sender, err = (&net.Dialer{Timeout: 10 * time.Second}).DialContext(t.Context(), "tcp", listener.Addr().String())
			return err
		})
	}
	if err == nil {
		defer sender.Close()
		receiver, err = listener.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	begin := time.Now()
	if err := errors.Join(sender.SetDeadline(begin.Add(span)), receiver.SetDeadline(begin.Add(span))); err != nil {
		t.Fatal(err)
	}
	go func() {
		for b := make([]byte, 256<<10); err == nil; { // until the deadline
			_, err = sender.Write(b)
		}
	}()
	arrived := 0
	for b := make([]byte, 256<<10); ; {
		n, err := receiver.Read(b)
		arrived += n
		if err != nil {
			return float64(arrived) / time.Since(begin).Seconds()
		}
	}
}

// Fragments returns how many IP fragments all nodes together have created.
func (r *Rig) Fragments(t testing.TB) (sum int) {
	t.Helper()
	for _, n := range r.Nodes() {
		for _, counter := range []string{"IpFragCreates", "Ip6FragCreates"} {
			out, err := r.Exec(t.Context(), n.Name, "nstat", "-asz", counter)
			if err != nil {
				t.Fatal(err)
			}
			var head string
			var created int
			if _, err := fmt.Sscanf(string(out), "#%s\n"+counter+" %d", &head, &created); err != nil {
				t.Fatalf("nstat of %s says %q: %v", n.Name, out, err)
			}
			sum += created
		}
	}
	return sum
}
