package sense

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
)

// transfer returns the traffic of a TCP transfer in a second: its data, and an acknowledgement for every ackEvery packets.
func transfer(mbit, ackEvery uint64) (data, acks count.Direction) {
	packets := mbit * 1_000_000 / 8 / 1514
	return count.Direction{Packets: packets, Bytes: packets * 1514, Remotes: 1},
		count.Direction{Packets: packets / ackEvery, Bytes: packets / ackEvery * 66, Remotes: 1}
}

// website returns the traffic of a web server in a second with that many new connections, each with a few packets in and more out.
func website(connections uint64) count.Counts {
	c := count.Counts{
		In: count.Direction{Packets: 8 * connections, Bytes: 1_000 * connections, TCPNew: connections, Unanswered: connections / 50,
			Remotes: connections / 2},
		Out: count.Direction{Packets: 20 * connections, Bytes: 25_000 * connections, TCPNew: connections / 20, UDP: 30, Queries: 30,
			Remotes: connections / 2},
	}
	c.In.UDP, c.In.Reflected = 30, 30
	return c
}

func both(a, b count.Counts) count.Counts {
	return count.Counts{In: detect.Plus(a.In, b.In), Out: detect.Plus(a.Out, b.Out)}
}

// ordinary returns shapes of traffic that is not an attack. Each draws its parameters from t, and returns a function with the traffic of a
// VM in second i, and its connections to mail servers and logins in the minute before.
func ordinary() map[string]func(t *rapid.T) func(i int) detect.Moment {
	second := func(c count.Counts) detect.Moment { return detect.Moment{Whole: true, Second: c} }
	upTo := func(t *rapid.T, name string, low, high uint64) uint64 {
		return rapid.Uint64Range(low, high).Draw(t, name)
	}
	return map[string]func(t *rapid.T) func(i int) detect.Moment{
		"backup": func(t *rapid.T) func(int) detect.Moment {
			out, in := transfer(upTo(t, "Mbit/s", 100, 25_000), upTo(t, "acknowledged every", 2, 44))
			return func(int) detect.Moment { return second(count.Counts{In: in, Out: out}) }
		},
		"backup through a tunnel, and back": func(t *rapid.T) func(int) detect.Moment { // WireGuard or OpenVPN: all of it is UDP
			data, acks := transfer(upTo(t, "Mbit/s", 10, 10_000), upTo(t, "acknowledged every", 2, 44))
			data.UDP, acks.UDP = data.Packets, acks.Packets
			return func(i int) detect.Moment {
				if i < 300 {
					return second(count.Counts{In: acks, Out: data})
				}
				return second(count.Counts{In: data, Out: acks})
			}
		},
		"speed test": func(t *rapid.T) func(int) detect.Moment {
			data, acks := transfer(upTo(t, "Mbit/s", 100, 10_000), upTo(t, "acknowledged every", 2, 44))
			data.TCPNew, acks.TCPNew = 0, 16
			return func(i int) detect.Moment {
				switch i / 15 % 4 {
				case 0:
					return second(count.Counts{In: data, Out: acks})
				case 1:
					return second(count.Counts{In: acks, Out: data})
				}
				return second(count.Counts{})
			}
		},
		"video over HTTPS and QUIC": func(t *rapid.T) func(int) detect.Moment {
			viewers := upTo(t, "viewers", 1, 3_000)
			quic := viewers / 2 * 400 // 5 Mbit/s each
			out, in := transfer(viewers*5/2, 2)
			out.Remotes, in.Remotes = viewers, viewers
			acks := quic / upTo(t, "acknowledged every", 2, 10)
			return func(int) detect.Moment {
				return second(both(count.Counts{In: in, Out: out}, count.Counts{In: count.Direction{Packets: acks, UDP: acks, Bytes: 80 * acks},
					Out: count.Direction{Packets: quic, UDP: quic, Bytes: 1300 * quic}}))
			}
		},
		"video by RTP": func(t *rapid.T) func(int) detect.Moment { // the receivers hardly answer
			viewers := upTo(t, "viewers", 1, 350)
			packets := 400 * viewers
			return func(int) detect.Moment {
				return second(count.Counts{In: count.Direction{Packets: viewers, UDP: viewers, Bytes: 90 * viewers, Remotes: viewers},
					Out: count.Direction{Packets: packets, UDP: packets, Bytes: 1_250 * packets, Remotes: viewers}})
			}
		},
		"DNS server": func(t *rapid.T) func(int) detect.Moment {
			n, size := upTo(t, "questions", 10, 140_000), upTo(t, "bytes of an answer", 100, 450)
			return func(int) detect.Moment {
				return second(count.Counts{In: count.Direction{Packets: n, UDP: n, Bytes: 80 * n, Queries: n, Remotes: n / 3},
					Out: count.Direction{Packets: n, UDP: n, Bytes: size * n, Reflected: n, Fragments: n / 200, Remotes: n / 3}})
			}
		},
		"DNS resolver": func(t *rapid.T) func(int) detect.Moment { // some of its questions get no answer
			n := upTo(t, "questions", 10, 40_000)
			lost := n / upTo(t, "one is lost of", 5, 100)
			return func(int) detect.Moment {
				return second(count.Counts{In: count.Direction{Packets: 2*n - lost, UDP: 2*n - lost, Bytes: 200 * n, Queries: n,
					Reflected: n - lost, Remotes: n / 9},
					Out: count.Direction{Packets: 2 * n, UDP: 2 * n, Bytes: 200 * n, Queries: n, Reflected: n, Remotes: n / 9}})
			}
		},
		"newsletter": func(t *rapid.T) func(int) detect.Moment {
			// one that was not announced; a mail server uses a connection for many recipients
			mails := upTo(t, "connections a minute", 1, 99)
			return func(int) detect.Moment { m := second(website(5)); m.Mail = mails; return m }
		},
		"web server that becomes popular": func(t *rapid.T) func(int) detect.Moment {
			quiet, busy, at := upTo(t, "connections", 0, 100), upTo(t, "later", 100, 6_000), int(upTo(t, "when", 0, 600))
			return func(i int) detect.Moment {
				if i < at {
					return second(website(quiet))
				}
				return second(website(busy))
			}
		},
		"clients of a dead database": func(t *rapid.T) func(int) detect.Moment { // they try again at once, and their kernels repeat each try
			n := upTo(t, "connections", 1, 1_500)
			return func(int) detect.Moment {
				return second(both(website(50), count.Counts{Out: count.Direction{Packets: 4 * n, TCPNew: n, Unanswered: n, Repeated: 3 * n,
					Targets: 1, Bytes: 240 * n, Remotes: 1}}))
			}
		},
		"crawler": func(t *rapid.T) func(int) detect.Moment { // some of the servers are gone
			n := upTo(t, "servers", 1, 1_500)
			lost := n / upTo(t, "one is gone of", 8, 100)
			return func(int) detect.Moment {
				return second(count.Counts{In: count.Direction{Packets: 20 * (n - lost), Bytes: 20_000 * n, Remotes: n, Replies: n - lost},
					Out: count.Direction{Packets: 10 * n, TCPNew: n, Unanswered: lost, Repeated: 3 * lost, Targets: n, Bytes: 900 * n, Remotes: n}})
			}
		},
		"shop that is too popular": func(t *rapid.T) func(int) detect.Moment { // clients that are not served try again after 1, 3, 7 and 15 s
			served, wanted, grows := upTo(t, "served", 100, 3_000), upTo(t, "wanted", 100, 6_000), upTo(t, "seconds until then", 8, 60)
			refused := func(i int) uint64 {
				now := min(wanted, wanted*uint64(max(0, i))/grows)
				return now - min(now, served)
			}
			return func(i int) detect.Moment {
				lost, repeated := refused(i), uint64(0)
				for _, after := range []int{1, 3, 7, 15} {
					repeated += refused(i - after)
				}
				return second(both(website(min(served, wanted)), count.Counts{In: count.Direction{Packets: lost + repeated, TCPNew: lost,
					Unanswered: lost, Repeated: repeated, Targets: lost, Bytes: 60 * (lost + repeated), Remotes: lost}}))
			}
		},
		"video to one receiver": func(t *rapid.T) func(int) detect.Moment { // by RTP or as a transport stream, without an answer
			packets := upTo(t, "Mbit/s", 1, 200) * 1_000_000 / 8 / 1_358
			return func(i int) detect.Moment {
				return second(both(website(5), count.Counts{Out: count.Direction{Packets: packets, UDP: packets, Bytes: 1_358 * packets, Remotes: 1}}))
			}
		},
		"victim that answers": func(t *rapid.T) func(int) detect.Moment { // the flood stays below the thresholds for attacks on a VM
			n := upTo(t, "packets", 1, 290_000)
			return func(int) detect.Moment {
				return second(count.Counts{In: count.Direction{Packets: n, Bytes: 60 * n, Remotes: n}, Out: count.Direction{Packets: n, Bytes: 54 * n,
					Replies: n, Remotes: n}})
			}
		},
		"administration and monitoring": func(t *rapid.T) func(int) detect.Moment {
			pings, logins := upTo(t, "pings", 0, 1_500), upTo(t, "logins a minute", 0, 250)
			return func(int) detect.Moment {
				m := second(count.Counts{In: count.Direction{Packets: pings, ICMP: pings},
					Out: count.Direction{Packets: pings, ICMP: pings, Unanswered: 20, TCPNew: 100}})
				m.Logins = logins
				return m
			}
		},
		"scanned by a stranger": func(t *rapid.T) func(int) detect.Moment { // as every public address is
			n := upTo(t, "ports a second", 1, 450)
			return func(int) detect.Moment {
				return second(count.Counts{In: count.Direction{Packets: n, TCPNew: n, Unanswered: n, Bytes: 60 * n}})
			}
		},
	}
}

func defaults() (all []detect.Rule, thresholds []float64) {
	all = detect.Rules()
	for _, r := range all {
		thresholds = append(thresholds, r.Threshold)
	}
	return all, thresholds
}

// TestSlowOrdinaryTrafficIsNoIncident simulates ten minutes of each shape, from a VM of which nothing is known and from one that was quiet
// until then.
//
//test:norace it would take too long with the race detector
func TestSlowOrdinaryTrafficIsNoIncident(t *testing.T) {
	all, thresholds := defaults()
	for name, shape := range ordinary() {
		t.Run(name, rapid.MakeCheck(func(t *rapid.T) {
			at := shape(t)
			h := &detect.Habit{}
			if rapid.Bool().Draw(t, "known as quiet") {
				quietVM := detect.Moment{Whole: true, Second: website(2)}
				for range detect.LearnSteps + 1 {
					detect.Judge(all, thresholds, h, &quietVM, 1)
				}
			}
			for i := range 600 * ticks {
				m := at(i / ticks)
				if found := detect.Judge(all, thresholds, h, &m, 1/float64(ticks)); len(found) > 0 {
					t.Fatalf("after %d s it is called %s: %.0f, limit %.0f", i/ticks, all[found[0].Rule].ID, found[0].Value, found[0].Limit)
				}
			}
		}))
	}
}

// TestAnAnnouncedNewsletter: 3,000 connections to mail servers a minute are an incident, unless the VM has a threshold for them.
func TestAnAnnouncedNewsletter(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "news", "n1", "192.0.2.7")
	news := website(20)
	news.Out.TCPNew, news.Out.MailNew = 50, 50
	for _, c := range []struct{ thresholds, want string }{{`{"mail": 5000}`, ""}, {`{}`, "mail"}} {
		fleet.Apply(fsm.PutObject{Kind: kindThresholds.Name(), ID: ofVM + "vm-1", Data: c.thresholds})
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.guests["vm-1"] = []string{"tap0"}
		w.has(t, 600, news)
		if got := w.kinds(); got != c.want {
			t.Errorf("with the ceilings %s it is called %q, want %q", c.thresholds, got, c.want)
		}
	}
}

// TestPublishedAttacks: with the default thresholds, a quiet VM with the traffic of a published attack has an incident within two seconds.
func TestPublishedAttacks(t *testing.T) {
	all, thresholds := defaults()
	spam := detect.Moment{Whole: true, Second: website(20), Mail: 850}
	for _, c := range []struct {
		name, kind string
		has        detect.Moment
	}{
		{"SYN flood of 22,300 packets a second", "syn_flood",
			detect.Moment{Second: count.Counts{In: count.Direction{Packets: 22_300, TCPNew: 22_300, Unanswered: 22_300, Bytes: 1_400_000}}}},
		{"4,000 answers of NTP and DVRs", "reflection",
			detect.Moment{Second: count.Counts{In: count.Direction{Packets: 4_000, UDP: 4_000, Reflected: 4_000, Bytes: 1_900_000}}}},
		{"SYN/ACKs of 7,000 web servers", "reflection",
			detect.Moment{Second: count.Counts{In: count.Direction{Packets: 7_000, Strays: 7_000, Bytes: 420_000}}}},
		{"spam at the rate at which hosters suspend", "mail", spam},
		{"the scan of a botnet for open SSH ports", "guessing",
			detect.Moment{Second: count.Counts{Out: count.Direction{Packets: 150, TCPNew: 150, LoginNew: 150, Unanswered: 140}}, Logins: 9_000}},
		{"a flood of small packets from a VM", "udp_flood_out",
			detect.Moment{Second: count.Counts{Out: count.Direction{Packets: 10_000, UDP: 10_000,
				Bytes: 5_000_000, Remotes: 1}}}},
		{"a flood of 500 Mbit/s from a VM", "udp_flood_out", detect.Moment{Second: count.Counts{Out: count.Direction{Packets: 44_500, UDP: 44_500,
			Bytes: 62_500_000, Remotes: 1}}}},
		{"320 Mbit/s of UDP", "volume_in", detect.Moment{Second: count.Counts{In: count.Direction{Packets: 28_000, UDP: 28_000, Bytes: 40_000_000,
			Remotes: 9_000}}}},
		{"a flood of 1 Gbit/s from a VM", "udp_flood_out",
			detect.Moment{Second: count.Counts{Out: count.Direction{Packets: 120_000, UDP: 120_000, Bytes: 125_000_000, Remotes: 1}}}},
	} {
		h, quiet := &detect.Habit{}, detect.Moment{Whole: true, Second: website(20)}
		for range detect.LearnSteps + 1 {
			detect.Judge(all, thresholds, h, &quiet, 1)
		}
		c.has.Whole = true
		found := ""
		for range 2 * ticks {
			for _, f := range detect.Judge(all, thresholds, h, &c.has, 1/float64(ticks)) {
				found = all[f.Rule].ID
			}
		}
		if found != c.kind {
			t.Errorf("%s is called %q, want %s", c.name, found, c.kind)
		}
	}
}

// flood is a published attack, or traffic of the same shape that a VM sends.
type flood struct {
	name, kind string
	each       count.Counts // in a second, for each unit of the threshold
}

func floods() []flood {
	in := func(d count.Direction) count.Counts { return count.Counts{In: d} }
	out := func(d count.Direction) count.Counts { return count.Counts{Out: d} }
	return []flood{
		{"SYN from forged sources that the guest leaves without answer", "syn_flood",
			in(count.Direction{Packets: 1, TCPNew: 1, Unanswered: 1, Bytes: 60})},
		{"SYN that the guest answers with cookies", "syn_flood", count.Counts{In: count.Direction{Packets: 1, TCPNew: 1, Bytes: 60},
			Out: count.Direction{Packets: 1, Bytes: 60}}},
		{"answers of SNMP, DVRs and BACnet", "reflection", in(count.Direction{Packets: 1, UDP: 1, Reflected: 1, Bytes: 900})},
		{"DNS answers in four fragments", "reflection", in(count.Direction{Packets: 4, UDP: 4, Reflected: 1, Fragments: 4, Bytes: 5_000})},
		{"SYN/ACKs of web servers", "reflection", in(count.Direction{Packets: 1, Strays: 1, Bytes: 60})},
		{"UDP", "udp_flood", in(count.Direction{Packets: 1, UDP: 1, Bytes: 500})},
		{"UDP with full packets", "udp_flood", in(count.Direction{Packets: 1, UDP: 1, Bytes: 1514})},
		{"fragments without a beginning", "fragments", in(count.Direction{Packets: 1, UDP: 1, Fragments: 1, Bytes: 1514})},
		{"pings that the guest answers", "icmp_flood", count.Counts{In: count.Direction{Packets: 1, ICMP: 1, Bytes: 100},
			Out: count.Direction{Packets: 1, Bytes: 100}}},
		{"ACKs", "flood_in", in(count.Direction{Packets: 1, Bytes: 60})},
		{"ACKs that the guest answers", "flood_in", count.Counts{In: count.Direction{Packets: 1, Bytes: 60}, Out: count.Direction{Packets: 1,
			Replies: 1, Bytes: 54}}},
		{"a flood of 90 large packets for each Mbit/s", "volume_in", in(count.Direction{Packets: 90, UDP: 90, Bytes: 126_000})},
		{"large packets that the guest answers with resets", "volume_in", count.Counts{In: count.Direction{Packets: 90, Bytes: 126_000},
			Out: count.Direction{Packets: 90, Replies: 90, Bytes: 4_860}}},

		{"SYN to one address", "syn_flood_out", out(count.Direction{Packets: 1, TCPNew: 1, Unanswered: 1, Bytes: 60})},
		{"UDP to one address", "udp_flood_out", out(count.Direction{Packets: 1, UDP: 1, Bytes: 1_000})},
		{"fragments to one address", "fragments_out", out(count.Direction{Packets: 1, UDP: 1, Fragments: 1, Bytes: 1514})},
		{"pings", "icmp_flood_out", out(count.Direction{Packets: 1, ICMP: 1, Bytes: 100})},
		{"ACKs to one address", "flood_out", out(count.Direction{Packets: 1, Bytes: 60})},
		{"memcached on the VM answers for an attacker", "reflection_out",
			count.Counts{In: count.Direction{Bytes: 1}, Out: count.Direction{Packets: 1, UDP: 1, Reflected: 1, Bytes: 1_400}}},
		{"ports, one after the other", "scan", out(count.Direction{Packets: 1, TCPNew: 1, Unanswered: 1, Targets: 1, Bytes: 60})},
		{"spam", "mail", out(count.Direction{Packets: 9, TCPNew: 1, MailNew: 1, Bytes: 5_000})},
		{"SSH passwords", "guessing", out(count.Direction{Packets: 12, TCPNew: 1, LoginNew: 1, Bytes: 2_000})},
	}
}

// TestFloodsAreNamedWithinASecond lets each flood begin in the middle of a step, at twice the threshold, on a VM that has a website. It
// must be the only incident.
func TestFloodsAreNamedWithinASecond(t *testing.T) {
	fleet := apitest.New(t)
	defaults := thresholdsOf(fleet.View(), "")
	for i, f := range floods() {
		for begin := range ticks {
			vm := fmt.Sprintf("vm-%d-%d", i, begin)
			fleet.RunVM(vm, vm, "n1", fmt.Sprintf("192.0.2.%d", 1+i*ticks+begin))
			w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
			w.guests[vm] = []string{"tap0"}
			site := website(20)
			w.has(t, 5, site)
			w.has(t, 1, site)
			w.ticks(t, begin, site)
			n := 2 * uint64(defaults[f.kind])
			attack := count.Counts{In: grow(f.each.In, n), Out: grow(f.each.Out, n)}
			w.ticks(t, ticks, both(site, attack))
			if got := w.kinds(); got != f.kind {
				t.Errorf("%s, begun %v after a step: after a second it is called %q, want %s", f.name, time.Duration(begin)*tick, got, f.kind)
			}
		}
	}
}

// TestSuddenFloodsGoOn: a VM that is known as quiet has floods below the thresholds, at three times the least value that can count as
// sudden (rule.sudden). Each is named within two seconds, and still goes on after two minutes.
func TestSuddenFloodsGoOn(t *testing.T) {
	fleet := apitest.New(t)
	sudden := map[string]float64{}
	for _, r := range detect.Rules() {
		sudden[r.ID] = r.Sudden
	}
	for i, f := range floods() {
		if sudden[f.kind] == 0 {
			continue
		}
		vm := fmt.Sprint("vm-", i)
		fleet.RunVM(vm, vm, "n1", fmt.Sprint("192.0.2.", 1+i))
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.guests[vm] = []string{"tap0"}
		w.detector.habits[vm] = &detect.Habit{Steps: detect.LearnSteps}
		site := website(2)
		w.has(t, 60, site)
		n := uint64(3 * sudden[f.kind])
		attack := both(site, count.Counts{In: grow(f.each.In, n), Out: grow(f.each.Out, n)})
		w.has(t, 2, attack)
		if got := w.kinds(); got != f.kind {
			t.Errorf("%s: after two seconds it is called %q, want %s", f.name, got, f.kind)
		}
		w.has(t, 120, attack)
		if got := w.kinds(); got != f.kind {
			t.Errorf("%s: after two minutes it is called %q, want %s", f.name, got, f.kind)
		}
	}
}

// TestThresholdsLieBetweenOrdinaryUseAndAttacks: on a VM of which nothing is known, the first value of each kind is not an incident, and
// the second one is.
func TestThresholdsLieBetweenOrdinaryUseAndAttacks(t *testing.T) {
	all, thresholds := defaults()
	shapes := map[string]count.Counts{}
	for _, f := range floods() {
		shapes[f.kind] = f.each
	}
	for kind, v := range map[string]struct{ ordinary, attack uint64 }{
		"reflection":     {6_000, 20_000},   // late answers to a busy resolver
		"syn_flood":      {1_500, 5_000},    // a new web server whose backlog is full
		"fragments":      {15_000, 100_000}, // of full length; from 21,000 on they have more than 250 Mbit/s
		"icmp_flood":     {6_000, 20_000},   // a host that monitors many others
		"udp_flood":      {20_000, 200_000},
		"flood_in":       {200_000, 600_000},
		"volume_in":      {200, 500}, // an encoder that sends video to it
		"mail":           {90, 250},  // a mail server of a small company
		"guessing":       {250, 850},
		"reflection_out": {6_000, 20_000},
		"syn_flood_out":  {1_500, 5_000}, // a proxy that tries a dead server for each of its clients
		"scan":           {150, 500},     // a client of a file-sharing network
		"fragments_out":  {30_000, 100_000},
		"icmp_flood_out": {6_000, 20_000},
		"udp_flood_out":  {60_000, 200_000}, // 700 Mbit/s of video to a distributor
		"flood_out":      {100_000, 300_000},
	} {
		judged := func(n uint64) string {
			m := detect.Moment{Whole: true, Second: count.Counts{In: grow(shapes[kind].In, n), Out: grow(shapes[kind].Out, n)}}
			m.Mail, m.Logins = m.Second.Out.MailNew, m.Second.Out.LoginNew
			var found []string
			for _, f := range detect.Judge(all, thresholds, &detect.Habit{}, &m, 1) {
				found = append(found, all[f.Rule].ID)
			}
			return strings.Join(found, ", ")
		}
		if got := judged(v.ordinary); got != "" {
			t.Errorf("%s of %d is called %s", kind, v.ordinary, got)
		}
		if got := judged(v.attack); got != kind {
			t.Errorf("%s of %d is called %q", kind, v.attack, got)
		}
	}
}

// grow multiplies all counts.
func grow(d count.Direction, by uint64) count.Direction {
	v := reflect.ValueOf(&d).Elem()
	for i := range v.NumField() {
		v.Field(i).SetUint(v.Field(i).Uint() * by)
	}
	return d
}

// kinds returns the kinds of the incidents that a node tracks.
func (w *watched) kinds() string {
	var all []string
	for key := range w.detector.open {
		all = append(all, key[1])
	}
	return strings.Join(all, ", ")
}

// TestAChangeBelowTheThreshold: a quiet VM that is flooded a little has an incident, one with such traffic every day has none, and a VM has
// none before its usual traffic is known.
func TestAChangeBelowTheThreshold(t *testing.T) {
	all, thresholds := defaults()
	fragments := detect.Moment{Whole: true,
		Second: count.Counts{In: count.Direction{Packets: 20_000, UDP: 20_000, Fragments: 20_000, Bytes: 30_000_000}}}
	site := detect.Moment{Whole: true, Second: website(20)}
	for _, c := range []struct {
		name   string
		before detect.Moment
		steps  int
		found  bool
	}{
		{"quiet", site, detect.LearnSteps, true},
		{"not known for long enough", site, detect.LearnSteps / 2, false},
		{"usual", fragments, detect.LearnSteps, false},
	} {
		h := &detect.Habit{}
		for range c.steps {
			detect.Judge(all, thresholds, h, &c.before, 1)
		}
		for range 3 {
			detect.Judge(all, thresholds, h, &fragments, 1)
		}
		if found := detect.Judge(all, thresholds, h, &fragments, 1); (len(found) == 1 && all[found[0].Rule].ID == "fragments") != c.found {
			t.Errorf("%s: %+v", c.name, found)
		}
		if !c.found {
			continue
		}
		lasts := 0
		for len(detect.Judge(all, thresholds, h, &fragments, 1)) > 0 {
			if lasts++; lasts > 24*3600 {
				t.Fatal("a flood that goes on for a day is still an incident, although it should have become usual")
			}
		}
		if lasts < 1800 {
			t.Errorf("an attack becomes usual after %d s", lasts)
		}
	}
}

// TestKindsAreDocumented: the API's document names all kinds.
func TestKindsAreDocumented(t *testing.T) {
	field, _ := reflect.TypeFor[incident.Incident]().FieldByName("Kind")
	var kinds []string
	for _, k := range incident.AllKinds() {
		kinds = append(kinds, k.ID)
	}
	if got := field.Tag.Get("enum"); got != strings.Join(kinds, ",") {
		t.Errorf("the document has %s, the kinds are %s", got, strings.Join(kinds, ","))
	}
}
