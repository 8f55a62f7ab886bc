package sense

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// BenchmarkLooking shows how much of a core the whole feature uses for reading the counters and judging them, not for counting. An op is a
// second.
func BenchmarkLooking(b *testing.B) {
	emptyNetwork(b)
	for _, vms := range []int{0, 500} {
		b.Run(fmt.Sprintf("vms=%d", vms), func(b *testing.B) { benchmarkLooking(b, vms) })
	}
}

// emptyNetwork skips a benchmark that fills its network namespace with interfaces, unless the namespace is new.
func emptyNetwork(b *testing.B) {
	b.Helper()
	if all, err := net.Interfaces(); err != nil || len(all) > 1 {
		b.Skip("this needs a network namespace of its own: unshare --net go test …")
	}
}

// taps makes interfaces tap0, tap1, … on a bridge. They throw away what is sent to them.
func taps(b *testing.B, n int) {
	b.Helper()
	var begin, end strings.Builder
	begin.WriteString("link add br0 type bridge mcast_snooping 0\nlink set br0 up\n")
	end.WriteString("link del br0\n")
	for i := range n {
		fmt.Fprintf(&begin, "link add tap%[1]d type ifb\nlink set tap%[1]d master br0 up\n", i)
		fmt.Fprintf(&end, "link del tap%d\n", i)
	}
	batch := func(text string) {
		cmd := exec.CommandContext(context.Background(), "ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(text)
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v\n%s", err, out)
		}
	}
	batch(begin.String())
	b.Cleanup(func() { batch(end.String()) })
}

// BenchmarkUplinks shows how much CPU time the uplinks of a node with 500 VMs take in a second. The node reads their counters each second,
// and searches for uplinks once a minute.
func BenchmarkUplinks(b *testing.B) {
	emptyNetwork(b)
	taps(b, 500)
	run(b, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "outside", "netns", strconv.Itoa(childOfOwn(b)))
	run(b, "ip", "link", "set", "eth0", "master", "br0", "up")
	spots := map[string]detect.Spot{}
	for i := range 500 {
		spots[fmt.Sprint("tap", i)] = detect.Spot{On: fmt.Sprint("tap", i)}
	}
	m := newMeter(slog.New(slog.DiscardHandler), fsm.NewStore().View, byEBPF)
	defer m.Close()
	now := time.Now()
	defer reportCPU(b)()
	for b.Loop() {
		now = now.Add(step)
		if found, err := m.Uplinks(now, spots); err != nil || len(found) != 1 {
			b.Fatal(found, err)
		}
	}
}

// childOfOwn returns the process id of a child with a network namespace of its own, which lives until the benchmark ends.
func childOfOwn(b *testing.B) int {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), "unshare", "--net", "cat")
	in, err := cmd.StdinPipe()
	if err == nil {
		var out io.ReadCloser
		if out, err = cmd.StdoutPipe(); err == nil {
			if err = cmd.Start(); err == nil {
				_, _ = in.Write([]byte("x"))
				_, err = out.Read(make([]byte, 1)) // cat answers, so it runs in its namespace
			}
		}
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = in.Close(); _ = cmd.Wait() })
	return cmd.Process.Pid
}

// BenchmarkKernelLog shows what one reading of the kernel's log takes.
func BenchmarkKernelLog(b *testing.B) {
	r := &logReader{node: "n1"}
	defer reportCPU(b)()
	for b.Loop() {
		text, err := readKernelLog(b.Context())
		if err != nil {
			b.Skip(err)
		}
		r.parse(text)
	}
}

func benchmarkLooking(b *testing.B, vms int) {
	taps(b, vms)
	nics, fleet := map[string][]fsm.NIC{}, apitest.New(b)
	for i := range vms {
		id := fmt.Sprintf("vm-%d", i)
		nics[id] = []fsm.NIC{{Tap: fmt.Sprint("tap", i)}}
		fleet.RunVM(id, id, "n1", fmt.Sprintf("10.0.%d.%d", i>>8, i&255))
	}
	node := featuretest.Node(fleet, feature.Node{
		ID: "n1", DataDir: b.TempDir(),
		Guests: func() iter.Seq2[string, []fsm.NIC] {
			return func(yield func(string, []fsm.NIC) bool) {
				for id, n := range nics {
					if !yield(id, n) {
						return
					}
				}
			}
		},
	})
	ctx, stop := context.WithCancel(b.Context())
	ended := make(chan error)
	parts := New().New(node)
	for _, l := range parts.Loops {
		go func() { ended <- l.Run(ctx) }()
	}
	if vms > 0 {
		sender := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestSendToAll$") // its CPU time is not measured
		sender.Env = append(os.Environ(), sendToAll+"=1")
		if err := sender.Start(); err != nil {
			b.Fatal(err)
		}
		defer func() { _ = sender.Wait() }() // it was killed
	}
	time.Sleep(3 * time.Second) // until all interfaces are counted
	before, _ := used(unix.RUSAGE_SELF)
	begin := time.Now()
	for b.Loop() {
		time.Sleep(time.Second)
	}
	after, _ := used(unix.RUSAGE_SELF)
	passed := time.Since(begin)
	stop()
	for range parts.Loops {
		if err := <-ended; err != nil {
			b.Error(err)
		}
	}
	b.ReportMetric(100*(after-before).Seconds()/passed.Seconds(), "%core")
}

const sendToAll = "PALISADE_TEST_SEND_TO_ALL"

// TestSendToAll is not a test but the process that BenchmarkLooking starts: it sends a packet to all ports of br0 a hundred times a second
// until it is killed.
func TestSendToAll(t *testing.T) {
	if os.Getenv(sendToAll) == "" {
		t.Skip("BenchmarkLooking runs it")
	}
	br, err := net.InterfaceByName("br0")
	if err != nil {
		t.Fatal(err)
	}
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	frame := make([]byte, 60)
	copy(frame, "\xff\xff\xff\xff\xff\xff\x02\x00\x00\x00\x00\x01\x08\x00\x45\x00\x00\x2e\x00\x00\x00\x00\x40\x11")
	for i := uint32(0); ; i++ {
		binary.BigEndian.PutUint32(frame[26:], i) // the source address
		if err := unix.Sendto(socket, frame, 0, &unix.SockaddrLinklayer{Ifindex: br.Index}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// reportCPU returns a function that reports the CPU time of an op, with that of child processes. The elapsed time would depend on what else
// the machine does.
func reportCPU(b *testing.B) func() {
	all := func() time.Duration {
		own, err := used(unix.RUSAGE_SELF)
		children, err2 := used(unix.RUSAGE_CHILDREN)
		if err := errors.Join(err, err2); err != nil {
			b.Fatal(err)
		}
		return own + children
	}
	before := all()
	return func() { b.ReportMetric(float64(all()-before)/float64(b.N), "cpu-ns/op") }
}

func used(who int) (time.Duration, error) {
	var u unix.Rusage
	err := unix.Getrusage(who, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), err
}
