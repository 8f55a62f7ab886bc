package sense

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

var update = flag.Bool("update", false, "write the table of docs/reference/detection.md")

// use is an attack or an ordinary use of a VM. has returns the traffic in each second since its beginning.
type use struct {
	name string
	has  func(second int) count.Counts
}

func always(c count.Counts) func(int) count.Counts { return func(int) count.Counts { return c } }

func attacksOfTheTable() []use {
	in, out := func(d count.Direction) func(int) count.Counts { return always(count.Counts{In: d}) },
		func(d count.Direction) func(int) count.Counts { return always(count.Counts{Out: d}) }
	return []use{
		{"SYN flood, 4,000 a second", in(count.Direction{Packets: 4_000, TCPNew: 4_000, Unanswered: 4_000, Bytes: 240_000, Remotes: 4_000})},
		{"UDP flood, 200,000 small packets a second", in(count.Direction{Packets: 200_000, UDP: 200_000, Bytes: 12_000_000, Remotes: 20_000})},
		{"UDP flood of 500 Mbit/s, large packets", in(count.Direction{Packets: 43_000, UDP: 43_000, Bytes: 62_500_000, Remotes: 9_000})},
		{"answers of DNS, NTP and memcached, 20,000 a second", in(count.Direction{Packets: 20_000, UDP: 20_000, Reflected: 20_000,
			Bytes: 18_000_000, Remotes: 240})},
		{"SYN/ACKs of 7,000 web servers, 20,000 a second", in(count.Direction{Packets: 20_000, Strays: 20_000, Replies: 20_000, Bytes: 1_200_000,
			Remotes: 7_000})},
		{"pings, 20,000 a second", always(count.Counts{In: count.Direction{Packets: 20_000, ICMP: 20_000, Bytes: 2_000_000},
			Out: count.Direction{Packets: 20_000, ICMP: 20_000, Replies: 20_000, Bytes: 2_000_000}})},
		{"forged ACKs, 600,000 a second, that the VM answers", always(count.Counts{In: count.Direction{Packets: 600_000, Bytes: 36_000_000},
			Out: count.Direction{Packets: 600_000, Replies: 600_000, Bytes: 32_400_000}})},
		{"the VM floods one address with UDP, 500 Mbit/s", out(count.Direction{Packets: 200_000, UDP: 200_000, Bytes: 62_500_000, Remotes: 1})},
		{"the VM floods one address with SYNs, 4,000 a second", out(count.Direction{Packets: 4_000, TCPNew: 4_000, Unanswered: 4_000,
			Bytes: 240_000, Remotes: 1})},
		{"the VM sends 300,000 ACKs a second, and gets resets", always(count.Counts{Out: count.Direction{Packets: 300_000, Bytes: 18_000_000,
			Remotes: 1}, In: count.Direction{Packets: 200_000, Replies: 200_000, Bytes: 12_000_000, Remotes: 1}})},
		{"the VM scans 400 ports a second", out(count.Direction{Packets: 400, TCPNew: 400, Unanswered: 400, Targets: 400, Bytes: 24_000,
			Remotes: 1})},
		{"the VM begins 850 mail connections a minute", out(count.Direction{Packets: 170, TCPNew: 14, MailNew: 14, Targets: 14, Bytes: 70_000,
			Remotes: 14})},
		{"the VM tries 900 passwords a minute", out(count.Direction{Packets: 300, TCPNew: 15, LoginNew: 15, Targets: 15, Bytes: 30_000,
			Remotes: 15})},
	}
}

func ordinaryOfTheTable() []use {
	transfers := func(mbit uint64) (there, back count.Counts) {
		data, acks := transfer(mbit, 2)
		return count.Counts{In: data, Out: acks}, count.Counts{In: acks, Out: data}
	}
	download, upload := transfers(10_000)
	tunnel := upload
	tunnel.In.UDP, tunnel.Out.UDP = tunnel.In.Packets, tunnel.Out.Packets
	dead := func(n uint64) count.Direction {
		return count.Direction{Packets: 4 * n, TCPNew: n, Unanswered: n, Repeated: 3 * n, Bytes: 240 * n, Remotes: 1}
	}
	return []use{
		{"backup, 10 Gbit/s", always(upload)},
		{"backup through a tunnel, 10 Gbit/s", always(tunnel)},
		{"speed test, 10 Gbit/s there and back", func(i int) count.Counts {
			if i/15%2 == 0 {
				return download
			}
			return upload
		}},
		{"web server that becomes popular, 6,000 visitors a second", always(website(6_000))},
		{"shop that lets in 1,000 of 3,000 visitors a second", func(i int) count.Counts {
			lost := uint64(min(2_000, 100*i))
			repeated := uint64(min(2_000, 100*max(0, i-1)) + min(2_000, 100*max(0, i-3)))
			return both(website(1_000), count.Counts{In: count.Direction{Packets: lost + repeated, TCPNew: lost, Unanswered: lost,
				Repeated: repeated, Bytes: 60 * (lost + repeated), Remotes: lost}})
		}},
		{"video by RTP to 350 receivers, 1.4 Gbit/s", always(count.Counts{In: count.Direction{Packets: 350, UDP: 350, Bytes: 31_500},
			Out: count.Direction{Packets: 140_000, UDP: 140_000, Bytes: 175_000_000, Remotes: 350}})},
		{"video to one receiver that answers nothing, 200 Mbit/s", always(count.Counts{Out: count.Direction{Packets: 18_400, UDP: 18_400,
			Bytes: 25_000_000, Remotes: 1}})},
		{"DNS server, 100,000 questions a second", always(count.Counts{In: count.Direction{Packets: 100_000, UDP: 100_000, Queries: 100_000,
			Bytes: 8_000_000, Remotes: 30_000},
			Out: count.Direction{Packets: 100_000, UDP: 100_000, Reflected: 100_000, Bytes: 20_000_000, Remotes: 30_000}})},
		{"game server, 60,000 packets a second each way", always(count.Counts{In: count.Direction{Packets: 60_000, UDP: 60_000, Bytes: 6_000_000,
			Remotes: 900}, Out: count.Direction{Packets: 60_000, UDP: 60_000, Bytes: 12_000_000, Remotes: 900}})},
		{"mail server, 90 connections a minute", always(count.Counts{Out: count.Direction{Packets: 30, TCPNew: 2, MailNew: 1, Targets: 1,
			Bytes: 20_000, Remotes: 2}})},
		{"client of a dead mail server, 300 tries a minute", func(i int) count.Counts {
			d := dead(5)
			if i%60 == 0 { // a server that does not answer counts once a minute, see count.Direction
				d.MailNew, d.Targets = 1, 1
			}
			return count.Counts{Out: d}
		}},
		{"client of a dead database, 1,000 tries a second", always(count.Counts{Out: dead(1_000)})},
		{"crawler, 1,000 servers a second, of which 100 are gone", always(count.Counts{In: count.Direction{Packets: 18_000, Replies: 900,
			Bytes: 20_000_000, Remotes: 900},
			Out: count.Direction{Packets: 10_000, TCPNew: 1_000, Unanswered: 100, Targets: 1_000, Bytes: 900_000, Remotes: 1_000}})},
		{"VM whose service answers 250,000 UDP packets a second", always(count.Counts{In: count.Direction{Packets: 250_000, UDP: 250_000,
			Bytes: 16_000_000, Remotes: 1}, Out: count.Direction{Packets: 250_000, UDP: 250_000, Bytes: 15_000_000, Remotes: 1}})},
		{"VM that answers 160,000 forged ACKs a second", always(count.Counts{In: count.Direction{Packets: 160_000, Bytes: 9_600_000},
			Out: count.Direction{Packets: 160_000, Replies: 160_000, Bytes: 8_640_000}})},
	}
}

// verdict simulates a use on a VM that also has a small website. It returns after which time there is an incident, and its kind, as columns
// of the table.
func verdict(t *testing.T, u *use, seconds int) string {
	t.Helper()
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	w.detector.habits["vm-1"] = &detect.Habit{Steps: detect.LearnSteps}
	w.has(t, 30, website(5))
	for i := range seconds {
		has := both(website(5), u.has(i))
		within := func(d count.Direction, i int) count.Direction { // the traffic of the tick after i others, scaled to a whole step
			now := grow(minus(part(d, i+1), part(d, i)), uint64(ticks))
			now.Remotes = d.Remotes
			return now
		}
		for j := range ticks {
			w.ticks(t, 1, count.Counts{In: within(has.In, j), Out: within(has.Out, j)})
			if kinds := w.kinds(); kinds != "" {
				return fmt.Sprintf("%.1f s | `%s`", float64(i)+float64(j+1)/float64(ticks), kinds)
			}
		}
	}
	return "none |"
}

// TestTheTableOfVerdicts compares the table in docs/reference/detection.md with what the detector says.
func TestTheTableOfVerdicts(t *testing.T) {
	const path, begin, end = "../../docs/reference/detection.md", "| what a VM has | incident after | kind |\n|---|---|---|\n", "\n\n"
	var table strings.Builder
	for _, u := range attacksOfTheTable() {
		result := verdict(t, &u, 120)
		if strings.HasPrefix(result, "none") {
			t.Errorf("%s is not an incident", u.name)
		}
		fmt.Fprintf(&table, "| %s | %s |\n", u.name, result)
	}
	for _, u := range ordinaryOfTheTable() {
		result := verdict(t, &u, 600)
		if !strings.HasPrefix(result, "none") {
			t.Errorf("%s is an incident: %s", u.name, result)
		}
		fmt.Fprintf(&table, "| %s | %s |\n", u.name, result)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(page), begin)
	documented, after, ended := strings.Cut(rest, end)
	if !found || !ended {
		t.Fatalf("%s has no table that begins with\n%s", path, begin)
	}
	measured := strings.TrimSuffix(table.String(), "\n")
	switch {
	case documented == measured:
	case *update:
		if err := os.WriteFile(path, []byte(before+begin+measured+end+after), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s has another table; write it with: go test ./feature/sense -run TableOfVerdicts -update\n%s", path, measured)
	}
}

// TestWhoeverSendsPacketsMakesNoAbuser: whatever strangers send to a VM, the automatic answers of its kernel and those of its services
// must not count as abuse by the VM.
func TestWhoeverSendsPacketsMakesNoAbuser(t *testing.T) {
	all, thresholds := defaults()
	proptest.Check(t, func(t *rapid.T) {
		h := &detect.Habit{}
		quiet := detect.Moment{Whole: true, Second: website(20)}
		if rapid.Bool().Draw(t, "known as quiet") {
			for range detect.LearnSteps + 1 {
				detect.Judge(all, thresholds, h, &quiet, 1)
			}
		}
		n := func(name string) uint64 { return rapid.Uint64Range(0, 2_000_000).Draw(t, name) }
		questions := n("questions")
		syns, acks, udp, pings, parts, bytes := n("SYN"), n("ACK"), n("UDP"), n("pings"), n("fragments of pings"), rapid.Uint64Range(60,
			1514).Draw(t, "bytes")
		answered := func(name string, of uint64) uint64 { return rapid.Uint64Range(0, of).Draw(t, name) }
		answers := answered("answers", questions)
		accepted, resets, unreachable := answered("SYN/ACK", syns), answered("resets", acks), answered("unreachable", udp)
		c := count.Counts{
			In: count.Direction{Packets: syns + acks + udp + questions + pings + parts, TCPNew: syns, Unanswered: syns - accepted,
				UDP: udp + questions, Queries: questions, ICMP: pings + parts, Fragments: parts, Remotes: 9_000},
			Out: count.Direction{Packets: accepted + resets + unreachable + answers + pings + parts, UDP: answers,
				Reflected: answers, ICMP: unreachable + pings + parts, Fragments: parts,
				Replies: accepted + resets + unreachable + pings + parts, Remotes: 9_000},
		}
		c.In.Bytes, c.Out.Bytes = bytes*c.In.Packets, 60*c.Out.Packets
		datagrams, requests := n("datagrams to a service"), n("requests in connections")
		each := rapid.Uint64Range(1, detect.AnsweredBy).Draw(t, "packets of an answer")
		c = both(c, count.Counts{
			In:  count.Direction{Packets: datagrams + requests, UDP: datagrams, Bytes: 80 * (datagrams + requests)},
			Out: count.Direction{Packets: each * (datagrams + requests), UDP: each * datagrams, Bytes: 90 * each * (datagrams + requests)},
		})
		m := detect.Moment{Whole: true, Second: both(website(20), c)}
		for range 5 * ticks {
			for _, f := range detect.Judge(all, thresholds, h, &m, 1/float64(ticks)) {
				if all[f.Rule].FromVM {
					t.Fatalf("the victim is called %s: %.0f, limit %.0f", all[f.Rule].ID, f.Value, f.Limit)
				}
			}
		}
	})
}
