package test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// tampering is a change of a node's rules by another program.
type tampering struct {
	name   string
	script string // for nft -f
	tables string // tables of Palisade that it changes, as the metrics name them; the change must be found and undone. "": none
}

func tamperings() []tampering {
	return []tampering{
		{"flush ruleset", "flush ruleset", "blocks"},
		{"systemctl restart nftables",
			"flush ruleset\ntable inet filter {\n chain input { type filter hook input priority filter; policy accept; }\n}\n", "blocks"},
		{"tables deleted", "delete table bridge palisade\ndelete table inet palisade", "blocks"},
		{"table of ARP deleted", "delete table arp palisade", "blocks"},
		{"table of devices deleted", "delete table netdev palisade", "blocks"},
		{"tables of lists deleted", "delete table bridge palisade_lists\ndelete table inet palisade_lists", "lists"},
		{"table of lists on devices deleted", "delete table netdev palisade_lists", "lists"},
		{"tables of anti-spoofing deleted",
			"delete table arp palisade_source\ndelete table bridge palisade_source\ndelete table inet palisade_source", "sources"},
		{"chains emptied", "flush chain bridge palisade prerouting\nflush chain bridge palisade postrouting\nflush chain inet palisade prerouting\nflush chain inet palisade postrouting\nflush chain inet palisade output", "blocks"},
		{"elements deleted", "flush set bridge palisade taps\nflush set bridge palisade macs\nflush set bridge palisade a4_32\nflush set bridge palisade a6_128\nflush set inet palisade a4_32\nflush set inet palisade a6_128\nflush set inet palisade taps", "blocks"},
		{"tables asleep", "add table bridge palisade { flags dormant; }\nadd table inet palisade { flags dormant; }", "blocks"},
		{"accept inserted", "insert rule bridge palisade prerouting accept\ninsert rule bridge palisade postrouting accept\ninsert rule inet palisade prerouting accept", "blocks"},
		{"accept of others in front", "add table bridge first\nadd chain bridge first pre { type filter hook prerouting priority -1000; policy accept; }\nadd rule bridge first pre accept\n" +
			"add table inet first\nadd chain inet first pre { type filter hook prerouting priority -1000; policy accept; }\nadd rule inet first pre accept", ""},
	}
}

// TestTampering is TestSlowTampering with a few changes, one for each way to detect them.
func TestTampering(t *testing.T) {
	tamper(t, func(c tampering) bool {
		return slices.Contains([]string{"flush ruleset", "tables of lists deleted", "elements deleted", "accept inserted",
			"accept of others in front"}, c.name)
	})
}

// TestSlowTampering changes the rules of a node in many ways, as other programs could, while packets are sent. Each change must be found
// and undone, and afterwards no blocked packet may pass. A change that leaves Palisade's tables alone lets no packet pass at any time, even
// if it accepts everything in front of them.
func TestSlowTampering(t *testing.T) { tamper(t, func(tampering) bool { return true }) }

func tamper(t *testing.T, chosen func(tampering) bool) {
	l := sharedLab(t)
	const node = "node-1"
	seen := l.incidents(t, "node-3")
	w := watch(t, l)
	w.silent()
	m := l.machine(t, node)
	defer l.allTables(t, m)()
	tables := l.tables(t, node)
	file := m.dir("tamper.nft")
	t.Cleanup(func() {
		_ = os.Remove(file)
		_, _ = l.Exec(context.Background(), node, "nft", "delete table inet filter")
	})
	var took []time.Duration
	leaked := 0
	for _, c := range tamperings() {
		if !chosen(c) {
			continue
		}
		if err := os.WriteFile(file, []byte(c.script+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		healed := fmt.Sprintf("palisade_kernel_drift_healed_total{tables=%q}", c.tables)
		var times float64
		if c.tables != "" {
			times = l.number(t, node, healed)
		}
		before := time.Now()
		m.exec(t, "nft", "-f", file)
		begin := time.Now() // nft takes longer to start than to apply its change
		if c.tables == "" {
			w.Silent(w.victims, before)
			m.exec(t, "nft", "delete table bridge first; delete table inet first")
			continue
		}
		l.Eventually(t, c.name+" is undone", func() error {
			if l.number(t, node, healed) == times {
				return errors.New("not yet")
			}
			if present := l.tables(t, node); slices.ContainsFunc(tables, func(name string) bool { return !slices.Contains(present, name) }) {
				return fmt.Errorf("it has %v, not %v", present, tables)
			}
			return nil
		})
		w.since = time.Now()
		took = append(took, w.since.Sub(begin))
		w.silent()
		leaked += passed(t, w.victims, before)
	}
	slices.Sort(took)
	t.Logf("%d tamperings: undone after %s (median), %s (worst); %d packets passed meanwhile", len(took),
		took[len(took)/2].Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond), leaked)
	// Every 50 ms, the agent checks whether its rules were changed. What this check overlooks is found by the canary, which runs every 5 s.
	// real time: only the delay shows which check found the change, and the limit is 100 times the interval of the fast one
	if took[len(took)/2] > 5*time.Second {
		t.Error("half of the changes were undone after more than 5 s: the canary found them, not the check every 50 ms")
	}
	if incident := seen(node, "kernel_drift", "another program changed the rules of blocks"); incident.Severity != "critical" ||
		incident.LastedMS <= 0 {
		t.Errorf("the event says %+v", incident)
	}
	if n := l.number(t, node, "palisade_http_connections_refused_total"); n != 0 {
		t.Errorf("the API refused %v connections: there were too many at once", n)
	}
	for _, tables := range []string{"blocks", "lists", "sources"} {
		l.Eventually(t, "each change of "+tables+" that was found is undone", func() error {
			found, healed := l.number(t, node, fmt.Sprintf("palisade_kernel_drift_found_total{tables=%q}", tables)),
				l.number(t, node, fmt.Sprintf("palisade_kernel_drift_healed_total{tables=%q}", tables))
			if found != healed {
				return fmt.Errorf("found %v, undone %v", found, healed)
			}
			return nil
		})
	}
	w.end()
}

// allTables makes a node have tables of every kind: for ARP, a list, anti-spoofing, and devices. undo removes the causes that do
// not end with the test.
func (l *lab) allTables(t *testing.T, m machine) (undo func()) {
	t.Helper()
	putList(t, l.Clients[m.node], "198.51.100.0/24")
	l.blockList(t, m.node, "")
	l.setAntiSpoofing(t, m.node, "guest2", "on", true)
	m.exec(t, "ip", "link", "add", "tamper0", "type", "veth", "peer", "name", "tamper2")
	m.exec(t, "ip", "link", "add", "link", "tamper0", "name", "tamper1", "type", "macvtap", "mode", "bridge")
	undo = func() {
		m.exec(t, "ip", "link", "del", "tamper0")
		l.setAntiSpoofing(t, m.node, "guest2", "inherit", false)
	}
	want := []string{"arp palisade", "arp palisade_source", "bridge palisade", "bridge palisade_lists", "bridge palisade_source",
		"inet palisade", "inet palisade_lists", "inet palisade_source", "netdev palisade", "netdev palisade_lists"}
	l.Eventually(t, "the node has tables of every kind", func() error {
		if present := l.tables(t, m.node); !slices.Equal(present, want) {
			return fmt.Errorf("it has %q, not %q", present, want)
		}
		return nil
	})
	return undo
}

// tables returns the names of the tables in a node's kernel, sorted. It leaves out those of gates, which come and go with incidents of
// other tests.
func (l *lab) tables(t *testing.T, node string) (list []string) {
	t.Helper()
	out, err := l.Exec(t.Context(), node, "nft", "list", "tables")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		if name := strings.TrimSpace(strings.TrimPrefix(line, "table ")); !strings.HasSuffix(name, " palisade_gate") {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}

// passed counts the packets that arrived after a time.
func passed(t *testing.T, flows []*probe.Flow, since time.Time) (n int) {
	t.Helper()
	for _, f := range flows {
		r, err := f.Report()
		if err != nil {
			t.Fatal(err)
		}
		n += r.After(since)
	}
	return n
}

// number returns the value of a metric.
func (l *lab) number(t *testing.T, node, series string) float64 {
	t.Helper()
	v, err := strconv.ParseFloat(l.metric(t, node, series), 64)
	if err != nil {
		t.Fatalf("%s of %s: %v", series, node, err)
	}
	return v
}

// incidents listens to the events of a node. It returns a function that waits for an incident of another node with a given text.
func (l *lab) incidents(t *testing.T, asked string) func(node, code, text string) client.Incident {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	found := make(chan client.Incident, 1000)
	st, err := l.Clients[asked].Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for e, err := range l.Clients[asked].Events(ctx, &st.Index) {
			if err != nil {
				return
			}
			if e.Incident != nil {
				select {
				case found <- *e.Incident:
				default: // more events than any test waits for
				}
			}
		}
	}()
	return func(node, code, text string) client.Incident {
		t.Helper()
		for deadline := time.After(time.Minute); ; {
			select {
			case i := <-found:
				if i.Node == node && i.Code == code && strings.Contains(i.Text, text) {
					return i
				}
			case <-deadline:
				t.Fatalf("%s has no event of %s on %s that says %q", asked, code, node, text)
			}
		}
	}
}

// TestSlowATapThatComesBack deletes the tap of a blocked guest and makes it again. The guest behind it now has another hardware address and
// another address. No packet of it passes, from the first one on.
func TestSlowATapThatComesBack(t *testing.T) {
	l := sharedLab(t)
	g, err := l.Guest("guest1")
	if err != nil {
		t.Fatal(err)
	}
	l.Block(t, "node-2", client.Target{VM: "guest1"})
	commands := l.network(t, "guest1")
	defer l.replug(t, "guest1", g.MAC, commands...)
	v4, _ := l.Ends(t, "guest1")
	near, _ := l.Ends(t, "guest2")
	v4.Addr = v4.Addr.Next().Next().Next().Next().Next().Next().Next().Next()
	l.replug(t, "guest1", "52:54:00:99:99:01", "link set eth0 up", fmt.Sprintf("addr add %s/24 dev eth0", v4.Addr),
		"route add default dev eth0")
	f := l.Flows(t)
	began := time.Now()
	flow := f.One("guest1", "guest2", v4, near)
	back := f.One("guest2", "guest1", near, v4)
	out := f.One("guest1", fleet.Outside, v4, first(l.Ends(t, fleet.Outside)))
	f.Silent([]*probe.Flow{flow, back, out}, began)
}

func first[A, B any](a A, _ B) A { return a }

// replug deletes the tap of a guest and makes it again with a hardware address. Then it runs ip commands in the guest, which are given
// without "ip".
func (l *lab) replug(t *testing.T, guest, mac string, commands ...string) {
	t.Helper()
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	n, err := l.Node(g.Node)
	if err != nil {
		t.Fatal(err)
	}
	m := l.machine(t, g.Node)
	m.exec(t, "ip", "link", "del", g.Tap)
	add := exec.Command("ip", "-n", n.Netns, "link", "add", g.Tap, "type", "veth", "peer", "name", "eth0", "address", mac, "netns", g.Netns)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	m.exec(t, "ip", "link", "set", g.Tap, "addrgenmode", "none")
	m.exec(t, "ip", "link", "set", g.Tap, "master", "br0", "up")
	for _, args := range commands {
		if _, err := l.Exec(context.WithoutCancel(t.Context()), guest, append([]string{"ip"}, strings.Fields(args)...)...); err != nil {
			t.Error(err)
		}
	}
}

// network returns the commands, without "ip", that give a guest's interface its present addresses and routes again.
func (l *lab) network(t *testing.T, guest string) []string {
	t.Helper()
	output, err := l.Exec(t.Context(), guest, "sh", "-c",
		"ip -o addr show dev eth0 scope global; ip route show default; ip -6 route show default")
	if err != nil {
		t.Fatal(err)
	}
	commands := []string{"link set eth0 up"}
	for line := range strings.Lines(string(output)) {
		f := strings.Fields(line)
		switch {
		case len(f) > 3 && (f[2] == "inet" || f[2] == "inet6"):
			commands = append(commands, "addr add "+f[3]+" dev eth0 nodad")
		case len(f) > 2 && f[0] == "default":
			commands = append(commands, "route replace default via "+f[2])
		}
	}
	return commands
}

// TestSlowTheCanary: each node tests that it drops packets. The test adds a chain that changes packets before they reach the rules, so that
// they pass although the rules are intact. Other nodes must show a problem, a metric and an event. When the chain is removed, the problem
// must end.
func TestSlowTheCanary(t *testing.T) {
	l := sharedLab(t)
	const node = "node-1"
	for _, n := range l.Nodes() {
		// Earlier tests may have caused the same problem. It must be over, because a problem that lasts is reported only once.
		since := float64(time.Now().UnixMilli()) / 1000
		l.Eventually(t, n.Name+" has proven that it drops", func() error {
			if proven := l.number(t, n.Name, "palisade_canary_proven_timestamp_seconds"); proven < since {
				return fmt.Errorf("the last proof is %.1f s older than the test", since-proven)
			}
			return nil
		})
	}
	for _, n := range l.Nodes() {
		for _, p := range []string{"bridge_tap", "bridge_mac", "bridge_ipv4", "bridge_ipv6", "host_ipv4"} {
			if v := l.number(t, n.Name, fmt.Sprintf("palisade_canary_passed_total{path=%q}", p)); v != 0 {
				t.Logf("%s: in %v probes of the canary, a packet passed on the path %s, as earlier tests changed the rules", n.Name, v, p)
			}
		}
	}
	seen := l.incidents(t, "node-3")
	m := l.machine(t, node)
	m.exec(t, "nft", `table netdev around { chain in { type filter hook ingress device "palcan0" priority -500; policy accept;
		ether saddr 02:70:61:6c:00:01 ether saddr set 02:70:61:6c:00:02
		ip6 saddr 100::7061:6c ip6 saddr set 100::7061:6b
	}; }`)
	defer func() { _, _ = l.Exec(context.Background(), node, "nft", "delete table netdev around") }()
	l.shows(t, "node-2", node, "canary_passes", "bridge_mac")
	if incident := seen(node, "canary_passes", "bridge_ipv6"); incident.Severity != "critical" {
		t.Errorf("the event says %+v", incident)
	}
	if v := l.metric(t, node, `palisade_problem{code="canary_passes",severity="critical"}`); v != "1" {
		t.Errorf("the problem's metric is %q", v)
	}
	m.exec(t, "nft", "delete table netdev around")
	l.ended(t, "node-2", node, "canary_passes")
}
