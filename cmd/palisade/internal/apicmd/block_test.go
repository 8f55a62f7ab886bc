package apicmd

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestWhatRoutersDiscard: the output distinguishes routes that a router has accepted from those that it has not.
func TestWhatRoutersDiscard(t *testing.T) {
	since := time.Date(2026, 5, 6, 7, 8, 9, 0, time.UTC)
	var out bytes.Buffer
	printUpstream(&cli.Globals{Stdout: &out}, &client.Block{Since: since, Upstream: []wire.UpstreamRoute{
		{Route: "192.0.2.7/32", Node: "n1", Peer: "198.51.100.1", At: since.Add(25 * time.Millisecond)},
		{Route: "192.0.2.7/32", Node: "n2", Peer: "198.51.100.2"},
		{Route: "192.0.2.7/32 udp", Node: "n3", Peer: "198.51.100.3", Why: "connection refused"},
		{Route: "192.0.2.8/32", Why: "no node announces it"},
	}})
	const want = `  upstream: router 198.51.100.1 was sent 192.0.2.7/32 by n1 +25.0 ms
  upstream: router 198.51.100.2 is told to discard 192.0.2.7/32, and has not acknowledged it yet
  upstream: router 198.51.100.3 does not discard 192.0.2.7/32 udp: connection refused
  upstream: no router was sent 192.0.2.8/32: no node announces it
`
	if out.String() != want {
		t.Errorf("it says\n%s\nwant\n%s", out.String(), want)
	}
}

// TestTheTableOfBlocksFits: the table fits on a terminal, however long its values are. Long ones are cut, but ids and numbers are not.
func TestTheTableOfBlocksFits(t *testing.T) {
	now := time.Date(2026, 5, 6, 7, 8, 9, 0, time.UTC)
	port := client.Port{Protocol: "tcp", From: 60000, To: 65535}
	blocks := []client.Block{
		{ID: "b1", Target: client.Target{Prefix: "192.0.2.7"}, Terms: wire.Terms{Kind: "drop", Direction: "both"}, Reason: "abuse",
			State: "active", Since: now},
		{
			ID: "b1234567", Target: client.Target{Prefix: "2001:db8:1111:2222:3333:4444:5555:6600/120"},
			Terms:  wire.Terms{Kind: "ports", Direction: "out", Ports: []client.Port{port, port, port, port, port}},
			Reason: strings.Repeat("r", 64), State: "pending", StartsAt: now,
			ConfirmBy: now.AddDate(1, 0, 0),
			Counters:  &wire.Counters{Packets: 123456789012}, Unconfirmed: make([]wire.Unconfirmed, 1000),
		},
		{ID: "b3", Target: client.Target{VM: strings.Repeat("ü", 100)},
			Terms:  wire.Terms{Kind: "redirect", RedirectTo: "[2001:db8::1]:80", Direction: "both"},
			Reason: "unpaid", State: "ended", LiftedAt: now.AddDate(-1, 0, 0)},
	}
	for _, state := range []string{"active", "all"} {
		var out bytes.Buffer
		if err := printBlocks(&cli.Globals{Stdout: &out, Stderr: io.Discard}, blocks, state, now); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(out.String()) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > tableWidth {
				t.Errorf("%d characters: %s", n, line)
			}
		}
		for _, want := range []string{"b1 ", "192.0.2.7 ", "b1234567 ", "2001:db8:11", "ports ", "…", "123456789012", "0/1000", "2027-05-06 *",
			"unless it is confirmed", "2025-05-06"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("no %q in:\n%s", want, out.String())
			}
		}
	}
}

func TestTheTableOfBlocksHasTheWholeNamesOfVMs(t *testing.T) {
	const uuid = "3f2c8a9e-5b1d-4c7a-9e2f-0123456789ab"
	long := "shop-frontend-02." + strings.Repeat("department.", 5) + "example.net"
	for _, c := range []struct{ id, name, label, want string }{
		{id: uuid, name: "shop-frontend-02.example.net", want: "b1  shop-frontend-02.example.net  "},
		{id: uuid, name: long, want: "b1  " + long + "  "},
		{id: uuid, name: "instance-00000007", label: "shop", want: `b1  instance-00000007 "shop"  `},
		{id: uuid, name: long, label: long, want: "b1  " + long + " …  "},
		{id: "pve-142", name: long, want: "b1  pve-142 (" + long + ")  "},
	} {
		b := client.Block{ID: "b1", Target: client.Target{VM: c.id}, VMName: c.name, TargetLabel: c.label, Reason: "unpaid", State: "active"}
		b.Kind, b.Direction = "drop", "both"
		var out bytes.Buffer
		if err := printBlocks(&cli.Globals{Stdout: &out, Stderr: io.Discard}, []client.Block{b}, "all", time.Now()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("no %q in:\n%s", c.want, out.String())
		}
	}
}
