package qemu

import (
	"errors"
	"regexp"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// TestSlowAnInnocentGuestMigrates moves a guest while another one is blocked. It may lose packets only during the switch-over, and no
// kernel ever has an element for it.
func TestSlowAnInnocentGuestMigrates(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	w := l.wires(t, "guest2")
	monitors := map[string]*rig.Monitor{}
	for _, n := range l.Nodes() {
		m, err := l.Monitor(n.Name)
		if err != nil {
			t.Fatal(err)
		}
		monitors[n.Name] = m
	}
	b, _ := l.Block(t, "node-1", client.Target{VM: "guest1"})
	g1, err := l.Guest("guest1")
	if err != nil {
		t.Fatal(err)
	}
	g2, err := l.Guest("guest2")
	if err != nil {
		t.Fatal(err)
	}
	from, others := l.place(t, "guest2")
	to := others[0]
	if to == g1.Node { // not to the blocked guest's node, because the check of guest2's taps below leaves that node out
		to = others[1]
	}
	moving := append(f.Echo(fleet.Outside, "guest2"), f.Echo(fleet.Unmanaged, "guest2")...)
	clients := append(l.OutsideAddresses(), l.UnmanagedAddresses()...)
	connections := []*talk{l.talks(t, g2.Addresses[0]), l.talks(t, g2.Addresses[1])}
	f.Passing(moving)

	pauses := rig.WatchPauses(t)
	taps := map[string]string{from: l.tap(t, "guest2")}
	var moves []fleet.Migration
	var downtime time.Duration
	for _, node := range []string{to, from} {
		moves = append(moves, l.Move(t, "guest2", node))
		taps[node] = l.tap(t, "guest2")
		downtime += l.downtime(t, "guest2")
		f.Passing(moving)
	}
	var wg sync.WaitGroup
	for i, fl := range moving {
		wg.Go(func() {
			r, networks := w.stopEchoes(t, fl, clients[i])
			lost := rig.Gaps(r)
			t.Logf("%s: lost %d of %d packets, was silent for %v; libvirt counts %v of downtime", fl.Name, len(r.Lost()), r.Sent,
				silence(lost), downtime)
			// A guest with little CPU time may itself be silent at any time.
			checkGaps(t, fl.Name, rig.Gaps(networks), moves, pauses)
		})
	}
	wg.Wait()
	checkTalks(t, connections)
	l.Lift(t, "node-1", b.ID)
	for name, m := range monitors {
		elements, err := m.End()
		if err != nil {
			t.Fatal(err)
		}
		if !elements.Contains(g1.MAC) {
			t.Errorf("the monitor of %s did not see the blocked guest's address, so it proves nothing about guest2", name)
		}
		for _, mark := range append([]string{g2.MAC}, g2.Addresses...) {
			if elements.Contains(mark) {
				t.Errorf("the kernel of %s held %s of the innocent guest2", name, mark)
			}
		}
		if tap := taps[name]; tap != "" && name != g1.Node && elements.Contains(tap) {
			t.Errorf("the kernel of %s held the tap %s of the innocent guest2", name, tap)
		}
	}
}

// checkTalks ends the connections, which must have survived the moves. What Palisade drops makes a connection time out. A reset comes from
// the guest itself: without hardware acceleration, a live migration sometimes kills a program of the guest.
func checkTalks(t *testing.T, connections []*talk) {
	t.Helper()
	for _, k := range connections {
		switch err := k.end(); {
		case errors.Is(err, syscall.ECONNRESET):
			t.Logf("guest2 itself has reset a connection after %d lines", k.lines.Load())
		case err != nil:
			t.Errorf("a TCP connection of guest2 did not survive the moves: %d lines, %v", k.lines.Load(), err)
		}
	}
}

// checkGaps checks that packets were lost only during migrations, and until neighbours were resolved again.
func checkGaps(t *testing.T, flow string, gaps []rig.Gap, moves []fleet.Migration, pauses *rig.Pauses) {
	t.Helper()
	const resolve = 1200 * time.Millisecond // a neighbour is resolved again after 1 s
	for _, gap := range gaps {
		during := false
		for _, m := range moves {
			// The gap may begin earlier if the sender had paused, and sent the delayed packets during the move.
			// real time: a timer of the kernel, without the pauses of the machine
			during = during || gap.To.After(m.Incoming) && pauses.Ran(m.Gone, gap.To) < resolve
		}
		if !during {
			t.Errorf("%s lost packets %d to %d outside of a migration: silence from %v to %v; moves %+v", flow, gap.First, gap.Last,
				gap.From, gap.To, moves)
		}
	}
}

// silence returns the total length of gaps.
func silence(gaps []rig.Gap) (sum time.Duration) {
	for _, g := range gaps {
		sum += g.To.Sub(g.From)
	}
	return sum.Round(time.Millisecond)
}

// downtime returns how long a guest was paused in its last migration.
func (l *lab) downtime(t *testing.T, guest string) time.Duration {
	t.Helper()
	output := l.virsh(t, l.where(t, guest), "domjobinfo", guest, "--completed", "--keep-completed")
	m := regexp.MustCompile(`Total downtime:\s+(\d+)\s+ms`).FindStringSubmatch(output)
	if m == nil {
		t.Fatalf("libvirt does not tell the downtime:\n%s", output)
	}
	ms, err := strconv.Atoi(m[1])
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(ms) * time.Millisecond
}
