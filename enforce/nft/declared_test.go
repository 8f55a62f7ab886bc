package nft

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/table"
)

func openTable(t testing.TB, n netNS, name string) *Table {
	t.Helper()
	all := NewTables(Options{NetNS: n.FD})
	t.Cleanup(func() { _ = all.Close() })
	return all.Open(name)
}

// written returns tables as a file for nft.
func written(name string, tables ...table.Table) string {
	var b strings.Builder
	for _, t := range tables {
		fmt.Fprintf(&b, "table %s palisade_%s {\n", t.Family, name)
		for _, s := range t.Sets {
			fmt.Fprintf(&b, " set %s {\n  type %s\n", s.Name, s.Type)
			if s.Size > 0 {
				fmt.Fprintf(&b, "  size %d\n", s.Size)
			}
			if s.Dynamic {
				fmt.Fprint(&b, "  flags dynamic\n")
			}
			if s.Timeout > 0 {
				fmt.Fprintf(&b, "  timeout %s\n", s.Timeout)
			}
			if s.Counter {
				fmt.Fprint(&b, "  counter\n")
			}
			for e := range s.Elements.All() {
				fmt.Fprintf(&b, "  elements = { %s }\n", e)
			}
			fmt.Fprint(&b, " }\n")
		}
		for _, c := range t.Chains {
			fmt.Fprintf(&b, " chain %s {\n", c.Name)
			if c.Hook != "" {
				fmt.Fprintf(&b, "  type filter hook %s priority %d\n", c.Hook, c.Priority)
			}
			fmt.Fprintf(&b, "  %s\n }\n", strings.Join(c.Rules, "\n  "))
		}
		fmt.Fprint(&b, "}\n")
	}
	return b.String()
}

// TestRulesMeanWhatTheyMeanForNft gives the same tables to the driver and to nft. Afterwards, nft must list the same tables in both network
// namespaces.
func TestRulesMeanWhatTheyMeanForNft(t *testing.T) {
	sets := []table.Set{
		{Name: "nodes", Type: "ipv4_addr", Elements: table.ElementsOf("192.0.2.7")},
		{Name: "macs", Type: "ifname . ether_addr", Elements: table.ElementsOf("vnet1 . 52:54:00:00:00:02")},
		{Name: "taps", Type: "ifname", Counter: true, Elements: table.ElementsOf("vnet1")},
		{Name: "a4_24", Type: "ifname . ipv4_addr", Elements: table.ElementsOf("vnet1 . 10.7.8.0")},
		{Name: "good", Type: "ipv4_addr . inet_service . inet_service", Dynamic: true, Size: 65536, Timeout: time.Hour},
		{Name: "rates", Type: "ipv4_addr", Dynamic: true, Size: 1024},
	}
	both := []string{
		`iifname "pv*" counter accept`, `oifname != "pv*" return`, "iifname vnet1 jump other", "iifname @taps goto other",
		"ip saddr 192.0.2.1 drop", "ip daddr 198.51.100.0/25 drop", "ip6 saddr 2001:db8::1 drop", "ip daddr != 10.0.0.1 drop",
		"udp dport 4789 ip saddr != @nodes drop", "tcp dport 80-90 drop", "tcp sport 25 drop", "meta l4proto udp th dport 53 drop",
		"tcp flags syn tcp option maxseg size set 1390", `oifname "pv*" ip frag-off 0x4000 counter`,
		"tcp flags syn / fin,syn,rst,ack accept", "tcp flags & (syn|rst|ack) == ack update @good { ip daddr . tcp dport . tcp sport }",
		"ip saddr . tcp sport . tcp dport @good accept",
		"update @rates { ip saddr limit rate over 5/second } drop", "add @rates { ip daddr }",
		"limit rate over 100/second burst 20 packets drop", "limit rate 500 kbytes/second accept",
		"iifname . ip saddr & 255.255.255.0 @a4_24 return", "icmpv6 type nd-router-advert drop", "ether saddr 52:54:00:00:00:02 accept",
		"iifname . ether saddr != @macs drop", "meta mark 7 accept", "meta mark set 9",
		`iifname != "pv*" iifname @taps iifname . ether saddr @macs iifname . ip saddr @a4_24 iifname @taps oifname @taps accept`,
		"iifname @taps meta mark 7 iifname @taps meta mark set 9 iifname @taps",
		"ip daddr 192.0.2.7 ip daddr set 10.0.0.2 accept", "ip saddr 10.0.0.2 ip saddr set 192.0.2.7 accept",
	}
	bridged := []string{"ether type arp goto other", "arp saddr ip 192.0.2.1 drop", "arp saddr ether 52:54:00:00:00:02 accept",
		"ether daddr set 52:54:00:00:00:03",
		"ether type 0x8035 accept", "@nh,0,48 != 0x000108000604 drop", "@th,16,16 >= 0 return", "frag frag-off != 0 drop",
		"frag frag-off 5 accept", "meta l4proto >= 1 accept",
		"arp daddr ip 192.0.2.7 arp saddr ether set 52:54:00:00:00:03 arp daddr ip set 10.0.0.2 accept",
		"arp saddr ip set 192.0.2.7 arp daddr ether set 52:54:00:00:00:03"}
	routed := []string{"ct state established,related accept", "ct state new accept", "ct status confirmed accept",
		`meta oifkind != "bridge" drop`, "udp dport 4789 @th,64,8 <= 4 udp sport set 4789 udp dport set 64789",
		"ip6 daddr 2001:db8::1 ip6 saddr set 2001:db8::2"}
	other := table.Chain{Name: "other"}
	tables := []table.Table{
		{Family: table.Bridge, Sets: sets,
			Chains: []table.Chain{other, {Name: "in", Hook: "prerouting", Priority: -200, Rules: append(bridged, both...)}}},
		{Family: table.Inet, Sets: sets,
			Chains: []table.Chain{other, {Name: "out", Hook: "postrouting", Priority: 10, Rules: append(routed, both...)}}},
	}
	ours, theirs := newNetNS(t), newNetNS(t)
	if err := openTable(t, ours, "x").Apply(t.Context(), tables...); err != nil {
		t.Error(err)
	}
	theirs.RunInput(written("x", tables...), "nft", "-f", "-")
	got, want := strings.Split(ours.Run("nft", "list", "ruleset"), "\n"), strings.Split(theirs.Run("nft", "list", "ruleset"), "\n")
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Errorf("line %d: %q, want %q", i+1, at(got, i), at(want, i))
		}
	}
}

func at(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return ""
}

// TestTablesAreKeptAsDeclared: tables are created, changed, damaged by another program, adopted by a new process, and removed.
func TestTablesAreKeptAsDeclared(t *testing.T) {
	ns := newNetNS(t)
	k := openTable(t, ns, "link")
	want := func(k *Table, tables ...table.Table) {
		t.Helper()
		if err := k.Apply(t.Context(), tables...); err != nil {
			t.Fatal(err)
		}
		if err := k.Check(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	declare := func(nodes ...string) table.Table {
		return table.Table{
			Family: table.Inet,
			Sets: []table.Set{
				{Name: "nodes", Type: "ipv4_addr", Counter: true, Elements: table.ElementsOf(nodes...)},
				{Name: "seen", Type: "ipv4_addr", Dynamic: true, Size: 100},
			},
			Chains: []table.Chain{{Name: "input", Hook: "input", Priority: -10, Rules: []string{
				"add @seen { ip saddr }", "udp dport 4789 ip saddr @nodes accept", "udp dport 4789 drop",
			}}},
		}
	}
	lists := func(what string, wanted bool) {
		t.Helper()
		if got := ns.Run("nft", "list", "ruleset"); strings.Contains(got, what) != wanted {
			t.Errorf("%q listed: %t, want %t\n%s", what, !wanted, wanted, got)
		}
	}
	want(k)
	lists("table", false)
	want(k, declare("127.0.0.1", "192.0.2.2"))
	lists("192.0.2.2", true)
	ns.Run("nft", "add", "element", "inet", "palisade_link", "seen", "{ 192.0.2.99 }") // as the rule with "add @seen" does
	want(k, declare("127.0.0.1", "192.0.2.3"))
	lists("192.0.2.2", false)
	lists("192.0.2.3", true)

	for _, damage := range []string{
		"delete element inet palisade_link nodes { 192.0.2.3 }", "add element inet palisade_link nodes { 192.0.2.4 }",
		"flush chain inet palisade_link input",
		"add rule inet palisade_link input accept", "add table inet palisade_link { flags dormant; }", "add chain inet palisade_link more",
		"add table arp palisade_link",
	} {
		ns.Run("nft", damage)
		if err := k.Check(t.Context()); err == nil {
			t.Errorf("%s: not found", damage)
		}
		want(k, declare("127.0.0.1", "192.0.2.3"))
		lists("192.0.2.99", true)
	}
	whole := ns.Run("nft", "list", "ruleset")
	ns.Run("nft", "delete", "table", "inet", "palisade_link")
	if err := k.Check(t.Context()); err == nil {
		t.Error("a deleted table was not found")
	}
	want(k, declare("127.0.0.1", "192.0.2.3"))
	ns.Run("nft", "add", "element", "inet", "palisade_link", "seen", "{ 192.0.2.99 }")
	if got := ns.Run("nft", "list", "ruleset"); got != whole {
		t.Errorf("after all repairs:\n%s\nwant\n%s", got, whole)
	}

	next := openTable(t, ns, "link")
	before, err := next.now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want(next, declare("127.0.0.1", "192.0.2.3"))
	if after, err := next.now(t.Context()); err != nil || after != before {
		t.Errorf("a restart wrote to the kernel: %v before, %v after, %v", before, after, err)
	}
	current, err := next.Elements(t.Context())
	for name, want := range map[string]table.Elements{"nodes": table.ElementsOf("127.0.0.1", "192.0.2.3"), "seen": {}} {
		if got := current[name]; err != nil || len(current) != 2 || !maps.Equal(maps.Collect(got.All()), maps.Collect(want.All())) {
			t.Errorf("set %s has the elements %v; there are %d sets, want 2; error %v", name, maps.Collect(got.All()), len(current), err)
		}
	}
	ns.Run("ping", "-c1", "127.0.0.1")
	if counted, err := next.Counters(t.Context(), "nodes"); err != nil || len(counted) != 2 {
		t.Errorf("counted %v, %v", counted, err)
	}
	want(next)
	lists("table", false)
}

func TestWhatTheKernelLacksIsFoundWithoutAChange(t *testing.T) {
	ns := newNetNS(t)
	k := openTable(t, ns, "x")
	proxy := func(f table.Family) table.Table {
		return table.Table{Family: f, Chains: []table.Chain{{Name: "c", Hook: "forward", Rules: []string{"tcp flags syn synproxy mss 1460"}}}}
	}
	if err := k.Supports(t.Context(), proxy(table.Inet)); err != nil {
		t.Error(err)
	}
	if err := k.Supports(t.Context(), proxy(table.Bridge)); !errors.Is(err, table.ErrUnsupported) { // no kernel supports a SYN proxy there
		t.Errorf("%v, want %v", err, table.ErrUnsupported)
	}
	if got := ns.Run("nft", "list", "ruleset"); got != "" {
		t.Errorf("Supports has changed the kernel:\n%s", got)
	}
}

func TestDeclarationsThatCantBeRead(t *testing.T) {
	k := openTable(t, newNetNS(t), "x")
	rule := func(text string) table.Table {
		return table.Table{Family: table.Inet, Chains: []table.Chain{{Name: "c", Rules: []string{text}}}}
	}
	for text, bad := range map[string]table.Table{
		`"colour" is not known`:                    rule("colour blue drop"),
		`"{" is not a valid inet_service`:          rule("tcp dport { 80, 443 } accept"),
		`"10.0.0.300" is not a valid IPv4 address`: rule("ip saddr 10.0.0.300 drop"),
		`"10.0.0.0/-1" is not a valid prefix`:      rule("ip saddr 10.0.0.0/-1 drop"),
		`tcp dport can't be set`:                   rule("tcp dport set 5"),
		`burst "4096 mbytes": want`:                rule("limit rate 1 mbytes/second burst 4096 mbytes drop"),
		`hook "forwards": want one of`:             {Family: table.Inet, Chains: []table.Chain{{Name: "c", Hook: "forwards"}}},
		`table of family "ethernet": want`:         {Family: "ethernet"},
		`type "ip" of a set: want ifname, `:        {Family: table.Inet, Sets: []table.Set{{Name: "s", Type: "ip"}}},
		`element "x . y" has 2 parts`: {Family: table.Inet,
			Sets: []table.Set{{Name: "s", Type: "ipv4_addr", Elements: table.ElementsOf("x . y")}}},
	} {
		if err := k.Apply(t.Context(), bad); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%v, want %q in it", err, text)
		}
	}
}
