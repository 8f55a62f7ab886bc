package rig

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// Transfer sends as much as possible over a new TCP connection for the time span, and returns how many bytes a second arrived. On a busy
// machine it goes on until 8 KiB have arrived, and returns 0 if they never do.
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
			sender, err = (&net.Dialer{Timeout: wait.Patience}).DialContext(t.Context(), "tcp", listener.Addr().String())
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
	if err := receiver.SetDeadline(begin.Add(wait.Patience)); err != nil {
		t.Fatal(err)
	}
	go func() {
		for b := make([]byte, 256<<10); err == nil; { // until the connection is closed
			_, err = sender.Write(b)
		}
	}()
	arrived := 0
	for b := make([]byte, 256<<10); ; {
		n, err := receiver.Read(b)
		if err != nil {
			return 0
		}
		arrived += n
		if arrived >= 8<<10 && time.Since(begin) >= span { // real time: the least time of a measurement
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
