package test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// inHost is an environment variable. It is set in the process that detects and answers attacks, in the network namespace of the host.
const inHost = "PALISADE_TEST_IN_HOST"

// counting is the line that this process prints when it knows the usual traffic of its VMs.
const counting = "counting\n"

// conclusion is the node's reaction to the floods.
type conclusion struct {
	Incidents []string // VM and kind
	Dropped   []string // VM and source
	Blocks    []fsm.Block
}

// TestSlowSpoofedFloodsCutOffNoCustomer floods two of three VMs at random, mostly with the source address of a customer who uses them at
// the same time. The policies that the docs recommend may only limit packets to the flooded VMs. They must not affect the customer, the
// third VM, or packets from the victims.
func TestSlowSpoofedFloodsCutOffNoCustomer(t *testing.T) {
	if os.Getenv(inHost) != "" {
		detectAndAnswer(t)
		return
	}
	const seed = 1
	r := rand.New(rand.NewPCG(seed, seed))
	b := testnet.New(t)
	node := exec.CommandContext(t.Context(), "nsenter", "--net="+b.Host.NS.Path(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	node.Env = append(os.Environ(), inHost+"=1")
	stop, err := node.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	node.Stderr = node.Stdout
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer // what the node prints
	lines := bufio.NewReader(io.TeeReader(stdout, &out))
	for line := ""; line != counting; {
		if line, err = lines.ReadString('\n'); err != nil {
			t.Fatalf("the node did not start: %v\n%s", err, &out)
		}
	}
	printed := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, lines)
		printed <- err
	}()
	var all sync.WaitGroup
	end := time.Now().Add(10 * time.Second)
	for _, vm := range []*testnet.Endpoint{b.Blocked, b.Routed} {
		vm.Echoes(t, 80)
		c := b.Outside.Connects(t, vm.V4, 80)
		all.Go(func() { works(c, end) })
		packets := randomFlood(r, b.Outside.V4, vm.V4)
		var fd int
		b.Outside.NS.Do(func() (err error) {
			fd, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_RAW)
			return err
		})
		all.Go(func() {
			defer func() { _ = unix.Close(fd) }()
			for i := 0; time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
				for range 15 {
					// Packets that can't be sent are not part of the flood.
					_ = unix.Sendto(fd, packets[i%len(packets)], 0, &unix.SockaddrInet4{Addr: vm.V4.As4()})
					i++
				}
			}
		})
	}
	all.Wait()
	b.Check(t, "while policies answer")
	_ = stop.Close()
	if err := errors.Join(<-printed, node.Wait()); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	var result conclusion
	_, text, _ := strings.Cut(out.String(), "conclusion: ")
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&result); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	for _, vm := range []string{"vm-1", "vm-3"} {
		if !slices.ContainsFunc(result.Incidents, func(i string) bool { return strings.HasPrefix(i, vm) }) {
			t.Errorf("seed %d: the flood at %s is not an incident: %v", seed, vm, result.Incidents)
		}
	}
	if len(result.Dropped) > 0 {
		t.Errorf("seed %d: policies drop packets by source addresses, which may be forged: %v", seed, result.Dropped)
	}
	for _, bl := range result.Blocks {
		if bl.Target.VM != "vm-1" && bl.Target.VM != "vm-3" || bl.Kind != fsm.Limit || bl.Direction != fsm.In {
			t.Errorf("seed %d: not a limit on packets to a victim: %s of %s, direction %s: %s", seed, bl.Kind, bl.Target, bl.Direction, bl.Note)
		}
	}
	if t.Failed() {
		t.Logf("%s", &out)
	}
}

// works sends a hundred requests per second, like a program of the customer.
func works(c net.Conn, until time.Time) {
	back := make([]byte, 100)
	for time.Now().Before(until) {
		if _, err := c.Write(back); err != nil {
			return
		}
		_ = c.SetReadDeadline(time.Now().Add(time.Second))
		_, _ = io.ReadFull(c, back) // a flood may cause some losses
		time.Sleep(10 * time.Millisecond)
	}
}

// randomFlood returns packets of one or more protocols, many of them with the customer's address.
func randomFlood(r *rand.Rand, customer, to netip.Addr) [][]byte {
	protocols := []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP, unix.IPPROTO_ICMP, unix.IPPROTO_GRE}
	r.Shuffle(len(protocols), func(i, j int) { protocols[i], protocols[j] = protocols[j], protocols[i] })
	protocols = protocols[:1+r.IntN(2)]
	share, length, flags := 20+r.IntN(81), r.IntN(600), []byte{2, 16, 24, 18, 4}[r.IntN(5)]
	var all [][]byte
	for range 20_000 {
		from := [4]byte{11, byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}
		if r.IntN(100) < share {
			from = customer.As4()
		}
		l4 := make([]byte, 20+length)
		for i := range l4[:12] {
			l4[i] = byte(r.Uint32())
		}
		p := protocols[r.IntN(len(protocols))]
		switch p {
		case unix.IPPROTO_TCP:
			binary.BigEndian.PutUint16(l4[2:], 80)
			l4[12], l4[13] = 5<<4, flags
		case unix.IPPROTO_ICMP:
			l4[0], l4[1] = 8, 0
		case unix.IPPROTO_UDP:
			binary.BigEndian.PutUint16(l4[4:], uint16(len(l4)))
		}
		ip := append([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, 64, p, 0, 0}, from[:]...)
		all = append(all, append(append(ip, to.AsSlice()...), l4...))
	}
	return all
}

// detectAndAnswer runs a node with three VMs and the recommended policies until its input ends. Then it prints a conclusion.
func detectAndAnswer(t *testing.T) {
	fleet := apitest.New(t)
	nics := map[string][]fsm.NIC{
		"vm-1": {{Tap: "vnet1", Network: fsm.NetworkBridge}}, "vm-2": {{Tap: "vnet2", Network: fsm.NetworkBridge}}, "vm-3": {{Tap: "rt0",
			Network: fsm.NetworkRouted}},
	}
	for id := range nics {
		fleet.RunVM(id, id, "n1", "10.7.9."+id[3:])
	}
	put := func(kind, id, data string) { fleet.Apply(fsm.PutObject{Kind: kind, ID: id, Data: data}) }
	put("ceilings", "fleet", `{"reflection":300,"syn_flood":300,"fragments":300,"icmp_flood":300,"udp_flood":300,"flood_in":300,"scan":50,"syn_flood_out":300,"icmp_flood_out":300,"udp_flood_out":300,"flood_out":300}`)
	put("policy", "attacks", `{"on":["syn_flood","udp_flood","volume_in","flood_in","icmp_flood","reflection"],"mode":"act","lasts":"10m","max_vms":10,
		"steps":[{"kind":"sources"},{"kind":"limit","direction":"in","rate":{"packets_per_second":5000}}]}`)
	put("policy", "floods", `{"on":["syn_flood_out","udp_flood_out","icmp_flood_out","flood_out","scan"],"mode":"act","lasts":"10m","max_vms":10,"steps":[{"kind":"drop"}]}`)
	ns, err := unix.Open("/proc/self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	tables := nft.NewTables(nft.Options{NetNS: ns})
	defer func() { _ = tables.Close() }()
	node := featuretest.Node(fleet, feature.Node{
		Log: slog.New(slog.NewTextHandler(os.Stdout, nil)), DataDir: t.TempDir(),
		Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(nics) },
		Extras: feature.Extras{feature.Responding{Proxied: tables.Proxied(), Steps: func() []feature.Step { return nil }}},
		Tables: feature.Tables{New: func(name string) feature.Table { return tables.Open(name) }},
	})
	ctx, end := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, f := range []feature.Feature{sense.New(), response.New()} {
		parts := f.New(node)
		loops := parts.Loops
		if f.Name == "answer" {
			loops = parts.Leading
		}
		for _, l := range loops {
			running.Go(func() {
				if err := l.Run(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		for _, of := range parts.Restrictions {
			featuretest.Open(t, of, restrict.Options{Kernel: tables.Open(of.Names().Table)})
			running.Go(func() {
				for ctx.Err() == nil {
					if err := of.Sync(ctx, featuretest.Current(fleet.View(), nics)); err != nil && !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
					time.Sleep(200 * time.Millisecond)
				}
			})
		}
	}
	time.Sleep(2 * time.Second) // twice as long as the node needs to know the usual traffic
	fmt.Print(counting)
	_, _ = io.Copy(io.Discard, os.Stdin)
	end()
	running.Wait()
	result := conclusion{}
	for _, i := range fsmtest.Objects[incident.Incident](fleet.View(), incident.Object) {
		result.Incidents = append(result.Incidents, i.VM+" "+i.Kind)
	}
	for b := range fleet.View().Filters() {
		result.Dropped = append(result.Dropped, fmt.Sprint(b.Target.ToVM, b.From.Prefixes))
	}
	for b := range fleet.View().Blocks("") {
		result.Blocks = append(result.Blocks, *b)
	}
	data, err := json.Marshal(result)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Printf("conclusion: %s\n", data)
}
