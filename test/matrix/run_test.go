package matrix_test

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// result has the number of packets that arrived in a cell: those of the blocked guest, and the same ones of the guest without a block.
type result struct {
	cell
	want, blocked, free int
}

// onOneCPU runs f on one CPU. Packets that are sent there arrive in the order of sending, through any number of namespaces. So when the
// last packet has arrived, each earlier one has arrived or was dropped.
func onOneCPU(t testing.TB, f func()) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, alone unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		t.Fatal(os.NewSyscallError("sched_getaffinity", err))
	}
	for cpu := range 1024 {
		if before.IsSet(cpu) {
			alone.Set(cpu)
			break
		}
	}
	if err := unix.SchedSetaffinity(0, &alone); err != nil {
		t.Fatal(os.NewSyscallError("sched_setaffinity", err))
	}
	defer func() { _ = unix.SchedSetaffinity(0, &before) }()
	f()
}

// walk sends the packets of all cells, once for the blocked guest and once for the one without a block, and counts what arrives. h is the
// block that is in force.
func (b *bed) walk(h block, list []cell) []result {
	b.t.Helper()
	const atOnce = 100 // well below what a CPU's queue holds
	results := make([]result, len(list))
	onOneCPU(b.t, func() {
		first := b.shots
		for i, c := range list {
			b.shots++
			results[i] = result{cell: c, want: b.send(c, c.topology.blocked, b.shots)}
			b.shots++
			b.send(c, c.topology.free, b.shots)
			if i%atOnce == atOnce-1 {
				b.settle()
				// The next shots get higher numbers, so these cells are counted first.
				first = b.collect(h, results[i+1-atOnce:i+1], first)
			}
		}
		b.settle()
		rest := len(list) % atOnce
		b.collect(h, results[len(list)-rest:], first)
	})
	return results
}

// collect fills in the counts in the results of cells. The shots of these cells have the numbers after first. It returns the number of the
// last shot so far.
func (b *bed) collect(h block, results []result, first uint32) uint32 {
	patient := true // after one cell has waited in vain, the frames of the others have had their time too
	for i := range results {
		r := &results[i]
		count := func() bool {
			r.blocked = b.received(r.cell, r.topology.blocked, first+1)
			r.free = b.received(r.cell, r.topology.free, first+2)
			why := h.open(r.cell)
			return r.free >= r.want && (r.blocked >= r.want || why == "" || why == dependsOnKernel)
		}
		// Macvtaps deliver broadcasts and multicasts later than other frames.
		if !count() && r.topology.device && patient {
			patient = wait.Reached(func() bool { b.settle(); return count() })
		}
		first += 2
	}
	return b.shots
}

// send sends the packets of a cell from or to one of the two guests, and returns their number.
func (b *bed) send(c cell, subject *end, shot uint32) int {
	b.t.Helper()
	from, to := c.ends(subject)
	packets := c.kind.build(letter{from, to, token(shot)})
	for _, p := range packets {
		if from.stack != nil && !c.kind.socket {
			if err := from.stack.send(from.dev, p); err != nil {
				b.t.Fatalf("%v: %v", c, err)
			}
			continue
		}
		next := to.mac
		if c.role != node && !c.topology.switched[c.role] {
			next = from.next.mac
		}
		_, err := unix.Write(from.send, p.frame(from.mac, next))
		if err != nil && (!c.topology.program || from.tap == "") { // some kernels return an error for packets that XDP drops
			b.t.Fatalf("%v: %v", c, os.NewSyscallError("write", err))
		}
	}
	return len(packets)
}

// received returns how many packets of a shot have reached their receiver.
func (b *bed) received(c cell, subject *end, shot uint32) int {
	_, to := c.ends(subject)
	switch {
	case to.stack == nil:
		return to.packets.got[shot]
	case c.kind.upward:
		return to.passed.got[shot]
	case c.kind.isARP() && !c.topology.switched[node]:
		return b.heard(to, shot)
	case c.kind.scope == frames || c.kind.isARP():
		return to.packets.got[shot]
	default:
		return to.stack.got[shot]
	}
}

// heard returns 1 if the ARP packet of a shot has passed all hooks of a node, so that the node would learn from it and answer, and else 0.
func (b *bed) heard(at *end, shot uint32) int {
	set := b.n1.run("", "nft", "list", "set", "arp", "matrix", "heard")
	if slices.Contains(strings.FieldsFunc(set, func(r rune) bool { return strings.ContainsRune(" ,\n", r) }),
		at.claimed(token(shot)).String()) {
		return 1
	}
	return 0
}

// deliver calls send every 100 ms, until the packet whose marker it has returned last arrives.
func (b *bed) deliver(at *receiver, send func() (marker uint32)) {
	b.t.Helper()
	marker, sentAt := send(), time.Now()
	arrived := wait.Poll{Pause: time.Microsecond}.Reached(func() bool { // hardly a pause, because a run waits for many packets in turn
		if err := at.drain(b.buf); err != nil {
			b.t.Fatal(err)
		}
		if at.got[marker] > 0 {
			return true
		}
		if time.Since(sentAt) > 100*time.Millisecond {
			marker, sentAt = send(), time.Now()
		}
		return false
	})
	if !arrived {
		b.t.Fatal("a packet that no block covers has not arrived")
	}
}

// settle waits until every sent packet has arrived or was dropped, and reads those that arrived.
func (b *bed) settle() {
	b.t.Helper()
	last := b.last.topology
	far := last.others[far].packets
	var marker uint32
	b.deliver(far, func() uint32 {
		marker = 1<<31 | (marker+1)&0xff | b.shots<<8
		b.send(b.last, last.free, marker)
		return marker
	})
	b.turn()
	for _, r := range b.receivers {
		if err := r.drain(b.buf); err != nil {
			b.t.Fatal(err)
		}
	}
}

// tell compares what arrived with what a block must stop, and returns the number of cells that the block has cut.
func tell(t *testing.T, what string, h block, results []result) (cut int) {
	t.Helper()
	const limit = 40 // of reported problems
	leaked, lost, passed := 0, 0, 0
	problem := func(format string, args ...any) {
		t.Helper()
		if leaked+lost <= limit {
			t.Errorf("%s: "+format, append([]any{what}, args...)...)
		}
	}
	for _, r := range results {
		if r.free < r.want {
			lost++
			problem("LOST %v: %d of %d packets of the guest without a block arrived", r.cell, r.free, r.want)
		}
		why := h.open(r.cell)
		switch {
		case why == "" && r.blocked > 0:
			leaked++
			problem("LEAKED %v: %d of %d packets", r.cell, r.blocked, r.want)
		case why == "":
			cut++
		case r.blocked < r.want && why != dependsOnKernel:
			lost++
			problem("LOST %v: %d of %d packets, although %s", r.cell, r.blocked, r.want, why)
		default:
			passed++
		}
	}
	t.Logf("%-60s %5d cells: %5d cut, %4d not covered, %d leaked, %d lost", what, len(results), cut, passed, leaked, lost)
	return cut
}
