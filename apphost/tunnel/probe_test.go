package tunnel_test

import (
	"context"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestWhyAFrontIsNotReached measures a line whose packets must be smaller than usual, and then shuts it in different ways.
func TestWhyAFrontIsNotReached(t *testing.T) {
	front, back := nstest.New(t), nstest.New(t)
	front.IP("link add wire type veth peer name wire netns " + back.Name)
	for ns, address := range map[nstest.NS]string{front: "192.0.2.1/24", back: "192.0.2.2/24"} {
		ns.IP("addr add " + address + " dev wire")
		ns.IP("link set wire up")
	}
	to := netip.MustParseAddrPort("192.0.2.1:51821")
	why := func(want string) {
		t.Helper()
		if err := back.Do(func() error {
			if got := tunnel.Explain(t.Context(), to); !strings.Contains(got, want) {
				t.Errorf("it says %q, want %q", got, want)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	firewall := func(rule string) {
		t.Helper()
		if err := front.Do(func() error {
			out, err := exec.CommandContext(t.Context(), "nft", "flush ruleset; table ip f { chain in { type filter hook input priority 0; "+
				rule+" drop; }; }").CombinedOutput()
			if err != nil {
				t.Logf("nft: %s", out)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	why("refuses UDP on port 51821")

	ctx, end := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- front.Do(func() error { return tunnel.AnswerProbes(ctx) }) }()
	defer func() {
		end()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	firewall("udp dport 51821")
	why("answers on UDP port 51819, but not on port 51821")
	firewall("ip length > 1411")
	if err := back.Do(func() error {
		way, err := tunnel.Measure(t.Context(), to.Addr())
		if way.Largest != 1411 || way.RoundTrip <= 0 {
			t.Errorf("the way is %+v, want packets of up to 1411 bytes", way)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	firewall("meta l4proto udp")
	why("no UDP packet comes back from the entry host at 192.0.2.1")
	back.IP("link set wire down")
	why("this machine has no route to the entry host")
}
