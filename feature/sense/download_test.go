package sense

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"testing"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// A veth has segmentation offload, so one ACK covers 64 KiB or more. The transfer is judged as if it had taken one second, whatever the
// speed of this machine.
func TestFastTCPIsNoIncident(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	const size = 300_000_000
	guest := testnet.NewNamespace(t)
	run(t, "ip", "link", "add", "tap0", "mtu", "1280", "up", "type", "veth", "peer", "name", "eth0", "netns", guest.Path())
	run(t, "ip", "addr", "add", "10.0.0.1/24", "dev", "tap0")
	guest.RunInput("addr add 10.0.0.2/24 dev eth0\nlink set eth0 address 02:00:00:00:00:02 up\n", "ip", "-batch", "-")
	var listener net.Listener
	guest.Do(func() (err error) { listener, err = net.Listen("tcp4", "10.0.0.2:80"); return err })
	defer listener.Close()
	var outside net.Conn
	wait.Succeeds(t, "the guest is reachable", func() (err error) { outside, err = net.Dial("tcp4", "10.0.0.2:80"); return err })
	defer outside.Close()
	inside, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer inside.Close()

	m := newMeter(slog.New(slog.DiscardHandler), apitest.New(t).View, byEBPF)
	defer m.Close()
	l := layoutOf(maps.All(map[string][]fsm.NIC{"web": {{Tap: "tap0", MAC: fsm.MAC{2, 0, 0, 0, 0, 2}}}}))
	read := func() *readings {
		r, err := m.Read(l)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for name, ends := range map[string][2]net.Conn{"download": {outside, inside}, "upload": {inside, outside}} {
		before := read()
		go func() {
			chunk := make([]byte, size/100)
			for range 100 {
				_, _ = ends[0].Write(chunk)
			}
		}()
		if _, err := io.CopyN(io.Discard, ends[1], size); err != nil {
			t.Fatal(err)
		}
		passed, _, _ := between(l.of["web"], read(), before)
		t.Logf("%s: %+v", name, passed)
		if !passed.Whole || passed.In.Bytes+passed.Out.Bytes < size {
			t.Fatalf("the %s was not counted", name)
		}
		for _, r := range detect.Rules() {
			if value := r.Measure(&detect.Moment{Whole: true, Second: passed.Counts}); value > r.Threshold/2 {
				t.Errorf("the %s measures %.0f as %s, whose threshold is %.0f", name, value, r.ID, r.Threshold)
			}
		}
		if a := detect.SplitAttack(&passed.In, &passed.Out); a.TCP > size/20 {
			t.Errorf("beside an attack, %d bytes of the %s would be waived", a.TCP, name)
		}
	}

	run(t, "ip", "neigh", "add", "10.0.0.3", "lladdr", "02:00:00:00:00:03", "dev", "tap0")
	for _, to := range []string{"10.0.0.3:9", "10.0.0.2:9"} {
		c, err := net.Dial("udp4", to)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write([]byte("hello")); errors.Join(err, c.Close()) != nil {
			t.Fatal(err)
		}
	}
	if got := read().of("tap0").In.UDP; got != 1 {
		t.Errorf("of one packet for the guest and one for another NIC, %d are counted", got)
	}
}

func TestAnAttackIsToldFromTransfers(t *testing.T) {
	type direction = count.Direction
	download := direction{Packets: 100_000, Bytes: 100_000 * 1514, TCPPayload: 100_000 * 1448, Acknowledged: 100_000 * 1448}
	tunnel := direction{Packets: 50_000, UDP: 50_000, Bytes: 50_000 * 1514, DatagramBytes: 50_000 * 1514}
	own, acks := detect.Plus(download, tunnel), direction{Packets: 1500, UDP: 1000}
	const n = 200_000
	for name, c := range map[string]struct{ flood, replies direction }{
		"nothing":           {},
		"SYNs":              {direction{Packets: n, Bytes: n * 66, TCPNew: n, Unanswered: n}, direction{}},
		"answered SYNs":     {direction{Packets: n, Bytes: n * 66, TCPNew: n}, direction{Packets: n, Replies: n}},
		"TCP that is reset": {direction{Packets: n, Bytes: n * 1066, TCPPayload: n * 1000}, direction{Packets: n, Replies: n}},
		"ignored TCP":       {direction{Packets: n, Bytes: n * 1066, TCPPayload: n * 1000}, direction{}},
		"small pings":       {direction{Packets: n, ICMP: n, Bytes: n * 42, DatagramBytes: n * 42}, direction{}},
		"large UDP":         {direction{Packets: n, UDP: n, Bytes: n * 1400, DatagramBytes: n * 1400}, direction{}},
	} {
		in, out := detect.Plus(own, c.flood), detect.Plus(acks, c.replies)
		a := detect.SplitAttack(&in, &out)
		if got := a.TCP + a.Datagrams; got > c.flood.Bytes || got < c.flood.Bytes*3/4 {
			t.Errorf("%s: the attack has %d bytes, but is measured as %+v", name, c.flood.Bytes, a)
		}
	}
}
