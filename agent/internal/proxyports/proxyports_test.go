package proxyports

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}

const sent = 20

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// arriving sends datagrams over loopback, and says how many the receiver has got.
func arriving(t *testing.T, ns nstest.NS, from, to string, expected bool) int {
	t.Helper()
	var ends [2]net.PacketConn
	for i, address := range []string{from, to} {
		must(t, ns.Do(func() (err error) { ends[i], err = net.ListenPacket("udp", address); return err }))
		defer func() { _ = ends[i].Close() }()
	}
	for range sent {
		_, _ = ends[0].WriteTo([]byte{1}, ends[1].LocalAddr()) // a drop in the output hook is an error
	}
	timeout := 50 * time.Millisecond
	if expected {
		timeout = wait.Patience
	}
	for i := range sent {
		must(t, ends[1].SetReadDeadline(time.Now().Add(timeout)))
		if _, _, err := ends[1].ReadFrom(make([]byte, 1)); err != nil {
			return i
		}
	}
	return sent
}

func TestKindsOfBlocks(t *testing.T) {
	testenv.NeedPrograms(t, "nft")
	const visitor = "127.0.0.9:4000"
	devices := []fsm.Device{
		{Name: "a", Type: "proxy", Listen: "udp:127.0.0.1:5000-5001", Connect: "udp:127.0.0.1:53,123"},
		{Name: "b", Type: "proxy", Listen: "tcp:[::1]:8000", Connect: "tcp:127.0.0.1:80", Idle: true},
	}
	flows := [][2]string{{visitor, "127.0.0.1:5000"}, {visitor, "127.0.0.1:5001"}, {"127.0.0.1:5000", visitor}, {visitor, "127.0.0.2:5000"}}
	for name, test := range map[string]struct {
		block   fsm.AddBlock
		blocked []int // indexes in flows
	}{
		"drop":     {fsm.AddBlock{}, []int{0, 1, 2}},
		"outgoing": {fsm.AddBlock{Terms: fsm.Terms{Direction: fsm.Out}}, []int{2}},
		"a port in the VM": {fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 17, First: 123, Last: 123}}}},
			[]int{1}},
		"all of UDP": {fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 17}}}}, []int{0, 1, 2}},
		"limit":      {fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 1}}}, []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			ns, state, r := nstest.New(t), fsmtest.New(t), New(nil)
			ns.IP("link set lo up")
			handle, err := os.Open("/run/netns/" + ns.Name)
			must(t, err)
			t.Cleanup(func() { handle.Close() })
			tables := nft.NewTables(nft.Options{NetNS: int(handle.Fd())})
			t.Cleanup(func() { _ = tables.Close() })
			featuretest.Open(t, r, restrict.Options{Kernel: tables.Open(r.Names().Table)})
			check := func(op fsm.Op, blocked []int) {
				t.Helper()
				state.Apply(op)
				c := featuretest.Current(state.View(), nil)
				c.Local.Devices = enforce.MapOf(map[string][]fsm.Device{"vm1": devices})
				featuretest.Sync(t, r, c)
				for i, flow := range flows {
					open := !slices.Contains(blocked, i)
					got := arriving(t, ns, flow[0], flow[1], open)
					if open != (got == sent) || !open && test.block.Kind != fsm.Limit && got != 0 {
						t.Errorf("after %T, %d of the packets %v arrive", op, got, flow)
					}
				}
			}
			state.Apply(fsm.DeclareVM{ID: "vm1"})
			test.block.Target.VM = "vm1"
			check(test.block, test.blocked)
			reload := exec.Command("ip", "netns", "exec", ns.Name, "sh", "-c", "nft list ruleset | unshare -n nft -f -")
			if out, err := reload.CombinedOutput(); err != nil {
				t.Errorf("nft can't load the rules as it prints them: %v: %s", err, out)
			}
			check(fsm.LiftBlock{ID: "b1"}, nil)
		})
	}
}
