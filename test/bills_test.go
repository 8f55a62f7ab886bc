package test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/wait"
)

var billsSeed = flag.Uint64("bills-seed", 1, "seed of the amounts and faults in TestSlowBillsOutliveTheirNodes")

const billedPayload, billedHeaders = 1400, 14 + 20 + 8

// billedFleet is a fleet in which each guest has an owner of the same name, and sends to a receiver outside.
type billedFleet struct {
	*lab
	t        *testing.T
	random   *rand.Rand
	receiver *net.UDPConn
	received map[string]int64 // bytes, by guest
	nodes    []string         // the members
	lost     string           // the guest whose node is lost for good
}

// TestSlowBillsOutliveTheirNodes sends known amounts while nodes are killed, retired, lost for good and restored. After each fault, every
// bill must have what the receiver has counted, and every abuse report must be there once.
//
//test:long its fleet runs too long for CI
func TestSlowBillsOutliveTheirNodes(t *testing.T) {
	t.Parallel()
	t.Logf("-bills-seed=%d", *billsSeed)
	b := &billedFleet{
		lab: newLab(t, fleet.Options{Nodes: 5, GuestsPerNode: 1}), t: t, random: rand.New(rand.NewPCG(*billsSeed, 0)),
		received: map[string]int64{},
	}
	b.setUp()
	faults := []func(node string){b.restart, b.retire, b.lose}
	victims := slices.Clone(b.nodes[1:]) // commands run on the first node
	b.random.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	for _, i := range b.random.Perm(len(faults)) {
		b.send()
		faults[i](victims[i])
		b.compare("after the fault of " + victims[i])
	}
	b.restore()
	b.send()
	b.compare("after the restore")
	for _, id := range b.waitingReports() {
		b.command("", "report", "dismiss", id)
	}
	b.Eventually(t, "no report waits", func() error { return errorUnless(len(b.waitingReports()) == 0, "some do") })
	b.command("\nguest1,,,", "invoice", "--csv", "--account", "guest1")
}

func (b *billedFleet) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// command runs palisade until it succeeds and prints want. It may fail at first, during an election or a change of voters.
func (b *billedFleet) command(want string, args ...string) {
	b.t.Helper()
	wait.Poll{Pause: 300 * time.Millisecond}.Succeeds(b.t, strings.Join(args, " "), func() error {
		out, err := b.Palisade(b.t.Context(), args...)
		return errors.Join(err, errorUnless(strings.Contains(out, want), out))
	})
}

func (b *billedFleet) startAgents(nodes ...string) {
	for _, node := range nodes {
		b.must(b.StartAgent(b.t.Context(), node))
	}
}

func (b *billedFleet) setUp() {
	calendar.AvoidMonthEnd() // all traffic must be in one period
	outside, _ := b.Ends(b.t, fleet.Outside)
	b.must(fleet.Inside(outside.Netns, func() (err error) {
		b.receiver, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(outside.Addr, 0)))
		return err
	}))
	b.t.Cleanup(func() { _ = b.receiver.Close() })
	b.awaitThreeVoters(b.t)
	for _, g := range b.Guests() {
		b.palisade(b.t, "vm", "set", g.Name, "--owner", g.Name)
		b.on(b.t, g.Node, "From: abuse@example.net\nSubject: help\n\nA complaint to "+g.Node+".\n", 0, "report", "add", "-")
		b.nodes = append(b.nodes, g.Node)
	}
	b.palisade(b.t, "quota", "count", "on")
	b.compare("at the beginning") // a guest has a line once it is counted
}

// send has each guest send some packets.
func (b *billedFleet) send() {
	packet := make([]byte, billedPayload)
	for _, g := range b.Guests() {
		if g.Name == b.lost {
			continue
		}
		var conn net.Conn
		b.must(fleet.Inside(g.Netns, func() (err error) {
			conn, err = net.Dial("udp", b.receiver.LocalAddr().String())
			return err
		}))
		for range 50 + b.random.IntN(500) {
			_, err := conn.Write(packet)
			b.must(errors.Join(err, b.receiver.SetReadDeadline(time.Now().Add(wait.Patience))))
			n, err := b.receiver.Read(packet)
			b.must(err)
			b.received[g.Name] += int64(n + billedHeaders)
		}
		b.must(conn.Close())
	}
}

func (b *billedFleet) compare(when string) {
	b.t.Helper()
	wait.Poll{Pause: 300 * time.Millisecond}.Succeeds(b.t, "the bills are right "+when, func() (wrong error) {
		var bills struct {
			Items []struct {
				Account    string
				Out        int64 `json:"bytes_out"`
				Incomplete []string
			}
		}
		b.api(b.t, http.MethodGet, "/v1/traffic-invoice", nil, &bills)
		for _, bill := range bills.Items {
			more := bill.Out - b.received[bill.Account] // neighbour discovery can add a few small packets
			if more >= billedPayload {
				b.t.Fatalf("%s, %s is billed %d bytes too many", when, bill.Account, more)
			}
			incomplete := slices.ContainsFunc(bill.Incomplete, func(why string) bool { return !strings.Contains(why, "counting began") })
			if more < 0 || incomplete != (bill.Account == b.lost) {
				wrong = errors.Join(wrong, fmt.Errorf("%+v lacks %d bytes", bill, -more))
			}
		}
		all, reports := len(b.Guests()), len(b.waitingReports())
		return errors.Join(wrong, errorUnless(len(bills.Items) == all && reports == all, fmt.Sprint(reports, " reports, and ", bills)))
	})
}

func (b *billedFleet) waitingReports() (ids []string) {
	var reports struct{ Items []struct{ ID string } }
	b.api(b.t, http.MethodGet, "/v1/reports?result=unclear", nil, &reports)
	for _, r := range reports.Items {
		ids = append(ids, r.ID)
	}
	return ids
}

func (b *billedFleet) guestOf(node string) string { return strings.Replace(node, "node-", "guest", 1) }

func (b *billedFleet) dataOf(node string, path ...string) string {
	return filepath.Join(b.Dir(), node, "data", filepath.Join(path...))
}

func (b *billedFleet) restart(node string) {
	b.kill(b.t, node)
	b.send()
	b.startAgents(node)
}

// retire replaces a healthy node as the manual says.
func (b *billedFleet) retire(node string) {
	_, err := b.Migrate(b.t.Context(), b.guestOf(node), "node-1")
	b.must(err)
	vm := b.guest(b.t, b.guestOf(node)).VM
	b.Eventually(b.t, "only the new node counts the guest", func() error {
		return errorUnless(b.counts("node-1", vm) && !b.counts(node, vm), "not yet")
	})
	b.command("is drained", "node", "drain", node)
	b.command("is retired", "node", "retire", node)
	b.kill(b.t, node)
	b.nodes = slices.DeleteFunc(b.nodes, func(n string) bool { return n == node })
}

// counts reports whether a node's ledger follows the counters of a VM.
func (b *billedFleet) counts(node, vm string) bool {
	pages, _ := filepath.Glob(b.dataOf(node, "public-traffic", "2*.json"))
	var page struct {
		Readings map[string]struct{ Row struct{ VM string } }
	}
	readFixtureJSON(b.t, pages[len(pages)-1], &page)
	for _, r := range page.Readings {
		if r.Row.VM == vm {
			return true
		}
	}
	return false
}

// lose kills a node with its guest, after the node has copied its sums by itself.
func (b *billedFleet) lose(node string) {
	b.compare("before " + node + " is lost")
	booked := time.Now()
	wait.Poll{Pause: 300 * time.Millisecond}.Succeeds(b.t, "two other nodes have the sums", func() error {
		copies, _ := filepath.Glob(b.dataOf("node-*", "copies", "public-traffic", "@"+node, "2*"))
		copies = slices.DeleteFunc(copies, func(path string) bool {
			info, err := os.Stat(path)
			return err != nil || info.ModTime().Before(booked)
		})
		return errorUnless(len(copies) >= 2, fmt.Sprint(copies))
	})
	if time.Since(booked) > time.Minute {
		b.t.Error("the copies took more than a minute")
	}
	b.kill(b.t, node)
	b.lost = b.guestOf(node)
	b.compare("while " + node + " is down")
	b.command("is retired", "node", "retire", node, "--force")
	b.nodes = slices.DeleteFunc(b.nodes, func(n string) bool { return n == node })
}

// restore deletes all copies, and all files of the first node. Then it restores a backup that lacks the newest traffic.
func (b *billedFleet) restore() {
	file, passphrase := filepath.Join(b.Dir(), "fleet.age"), filepath.Join(b.Dir(), "passphrase")
	b.must(os.WriteFile(passphrase, []byte("a passphrase for this test\n"), 0o600))
	b.command("5 in reports", "backup", "--out", file, "--passphrase-file", passphrase)
	b.send()
	b.compare("after the backup")
	b.kill(b.t, b.nodes...)
	for _, node := range b.nodes {
		b.must(os.RemoveAll(b.dataOf(node, "copies")))
	}
	b.must(errors.Join(os.RemoveAll(b.dataOf("node-1", "public-traffic")), os.RemoveAll(b.dataOf("node-1", "reports"))))
	b.on(b.t, "node-1", "", 0, "restore", file, "--passphrase-file", passphrase, "--config", b.config("node-1"), "--yes")
	b.startAgents(b.nodes...)
}
