package health

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/util/console"
)

// terminal collects what a command prints. Methods that the command does not use are missing.
type terminal struct {
	console.Terminal
	answer Health
	query  string
	out    strings.Builder
}

func (t *terminal) Get(_ context.Context, path string, q url.Values, out any) error {
	t.query = path + "?" + q.Encode()
	*out.(*Health) = t.answer
	return nil
}

func (*terminal) JSON() bool { return false }

func (t *terminal) PrintTable(head []string, rows [][]string) error {
	for _, row := range append([][]string{head}, rows...) {
		fmt.Fprintln(&t.out, strings.Join(row, " | "))
	}
	return nil
}

func (t *terminal) Note(format string, args ...any) { fmt.Fprintf(&t.out, format, args...) }

func TestWhatTheCommandShows(t *testing.T) {
	none := Figures{Unknown: []Unknown{{whatServices, "no bus"}}}
	sick := *figures()
	sick.CPU.Imbalance = 3
	sick.Services = append(sick.Services, Service{Name: "ovs-vswitchd", State: "failed", Down: true})
	for _, c := range []struct{ node, query, want string }{
		{"", "/v1/health?", `NODE | CPU | BUSIEST CORE | WAIT FOR CPU | MEMORY LEFT | DISK LEFT | DISK LATENCY | PACKETS LOST | CONNTRACK | SERVICES DOWN
n1 | 97 % | 100 % | 65 % | 19 % | 9 % | 90.0 ms | 44/s | 69 % | ovs-vswitchd is failed
n2 | unknown | unknown | unknown | unknown | unknown | unknown | unknown | unknown | unknown
n2 can't measure services: no bus
`},
		{"n1", "/v1/health?node=n1", `FIGURE | VALUE
cpu | 97 % busy, 9 % for packets, 0 % stolen; the busiest core is 3 points above the average
memory | 6.0 GiB available of 512 GiB; 480 GiB are for huge pages
swap | 8.0 GiB used of 8.0 GiB
wait for cpu | some tasks 65.0 % of the time, all tasks unknown
wait for memory | some tasks 4.0 % of the time, all tasks 2.0 %
wait for disks | some tasks 100.0 % of the time, all tasks 97.0 %
disk /var/lib/palisade | 60 GiB free of 100 GiB (60 % left), a request takes 0.4 ms
disk /var/lib/libvirt/images | 360 GiB free of 3.9 TiB (9 % left), a request takes 90.0 ms
disk /none | space unknown, a request takes unknown
packets | 900000/s taken by the cores, 3/s dropped, 0 waiting
NIC eth0 | 1000000 packets/s, 40/s dropped, 0/s with errors
NIC eth1 | 2 packets/s, 1/s dropped, 0/s with errors
conntrack | 180000 entries of 262144 (69 %)
service libvirtd | listening
service ovs-vswitchd | failed

CORE | BUSY | SOFTIRQ | STEAL | PACKETS
0 | 100 % | 60 % | 0 % | unknown
1 | 94 % | 0 % | 0 % | unknown
`},
	} {
		term := &terminal{answer: Health{Nodes: []NodeHealth{{"n1", sick}}}}
		if c.node == "" {
			term.answer.Nodes = append(term.answer.Nodes, NodeHealth{"n2", none})
		}
		if err := (&showCmd{Node: c.node}).Run(t.Context(), term); err != nil {
			t.Fatal(err)
		}
		if term.query != c.query || term.out.String() != c.want {
			t.Errorf("%s\n%s\nwant\n%s", term.query, &term.out, c.want)
		}
	}
}
