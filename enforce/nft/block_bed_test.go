package nft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/page"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// blockBed is the testbed with a replicated state. The guest of each endpoint is a VM with an account.
type blockBed struct {
	*testbed
	t        *testing.T
	store    *fsm.Store
	compiler *enforce.Compiler
	kernel   *Kernel
	lists    *Lists // nil: no blocks on lists
	local    enforce.Local
	index    uint64
}

const pagePort = 8081

func newBlockBed(t *testing.T) *blockBed {
	t.Helper()
	b := newTestbed(t)
	h := &blockBed{testbed: b, t: t, store: fsm.NewStore(), compiler: enforce.NewCompiler(), kernel: adopted(t, b.Host.NS)}
	br0 := mac("52:54:00:00:07:01").MAC
	h.local = enforce.Local{
		Node: "n1", PagePort: pagePort,
		Bridges: enforce.MapOf(map[string]fsm.MAC{"vnet1": br0, "vnet2": br0}),
	}
	ops := []fsm.Op{fsm.PutNode{Node: fsm.Node{ID: "n1", Addresses: []netip.Addr{b.Host.V4, b.Host.V6}, MACs: []fsm.MAC{br0}}}}
	for i, e := range []*endpoint{b.Blocked, b.Innocent, b.Routed} {
		nics := []fsm.NIC{{MAC: mac(fmt.Sprintf("52:54:00:00:00:%02x", i+2)).MAC, Tap: []string{"vnet1", "vnet2", "rt0"}[i],
			Addresses: []netip.Addr{e.V4, e.V6}}}
		h.local.NICs = h.local.NICs.With(e.Name, nics)
		ops = append(ops, fsm.DeclareVM{ID: e.Name, Owner: "acct-" + e.Name},
			fsm.ObserveVM{ID: e.Name, Name: e.Name, Kind: "netns", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
	}
	h.commit(ops...)
	for _, e := range b.All() {
		serve(t, e, 7001, "tcp")
	}
	return h
}

// serve accepts connections and closes them at once.
func serve(t *testing.T, e *endpoint, port int, network string) {
	t.Helper()
	var l net.Listener
	e.NS.Do(func() (err error) {
		l, err = net.Listen(network, fmt.Sprintf(":%d", port))
		return err
	})
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	}()
}

// commit applies ops as one log entry, updates the kernel, and returns the resulting blocks.
func (h *blockBed) commit(ops ...fsm.Op) []*fsm.Block {
	h.t.Helper()
	h.index++
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(int64(h.index), 0), Actor: "test", Op: fsm.Batch{Ops: ops}})
	if err != nil {
		h.t.Fatal(err)
	}
	results, err := h.store.ApplyBatch([]fsm.Entry{{Index: h.index, Data: data}})
	if err != nil {
		h.t.Fatal(err)
	}
	var blocks []*fsm.Block
	for _, r := range results[0].Items {
		if r.Err != nil {
			h.t.Fatal(r.Err)
		}
		if r.Block != nil {
			blocks = append(blocks, r.Block)
		}
	}
	if err := h.kernel.Apply(h.t.Context(), h.compiler.Reset(h.store.View(), h.local)); err != nil {
		h.t.Fatal(err)
	}
	if h.lists != nil {
		if err := h.lists.Bring(h.t.Context(), ListChange{Lists: enforce.CompileLists(h.store.View(), h.local), Index: h.index,
			Remove: true}); err != nil {
			h.t.Fatal(err)
		}
	}
	return blocks
}

func (h *blockBed) lift(blocks []*fsm.Block) {
	h.t.Helper()
	var ops []fsm.Op
	for _, b := range blocks {
		ops = append(ops, fsm.LiftBlock{ID: b.ID})
	}
	h.commit(ops...)
}

// targets returns every kind of target by which an endpoint can be blocked.
func targets(e *endpoint) map[string][]fsm.Target {
	around := func(bits4, bits6 int) []fsm.Target {
		p4, _ := e.V4.Prefix(bits4)
		p6, _ := e.V6.Prefix(bits6)
		return []fsm.Target{{Prefix: p4}, {Prefix: p6}}
	}
	return map[string][]fsm.Target{
		"VM":      {{VM: e.Name}},
		"account": {{Account: "acct-" + e.Name}},
		"address": around(32, 128),
		"prefix":  around(31, 127),
	}
}

func blocks(targets []fsm.Target, like fsm.AddBlock) []fsm.Op {
	var ops []fsm.Op
	for _, target := range targets {
		like.Target = target
		ops = append(ops, like)
	}
	return ops
}

// checkCut sends packets on every path. Those that are not blocked must arrive, and no others.
func (h *blockBed) checkCut(what string, isCut func(*flow) bool) {
	h.t.Helper()
	flows := h.EveryPath()
	for _, f := range flows {
		f.Send(5)
	}
	for _, f := range flows {
		if !isCut(f) {
			wait.Until(h.t, fmt.Sprintf("%s: %v arrived", what, f), func() bool { return f.Lost() == 0 })
		}
	}
	for _, f := range flows {
		if n := f.To.Received(f.ID); isCut(f) && n > 0 {
			h.t.Errorf("%s: %v: %d packets leaked", what, f, n)
		}
	}
}

// towards reports whether a block on an endpoint applies to a flow.
func towards(e *endpoint, d fsm.Direction) func(*flow) bool {
	return func(f *flow) bool { return f.To == e && d != fsm.Out || f.From == e && d != fsm.In }
}

// connect opens a TCP connection between two endpoints. It returns nil if that succeeds.
func connect(from, to *endpoint, v6 bool, port int) (err error) {
	const limit = 1500 * time.Millisecond
	a := to.V4
	if v6 {
		a = to.V6
	}
	from.NS.Do(func() error {
		var c net.Conn
		if c, err = net.DialTimeout("tcp", netip.AddrPortFrom(a, uint16(port)).String(), limit); err == nil {
			err = c.Close()
		}
		return nil
	})
	return err
}

// eachBlock runs a check for a bridged and a routed guest, blocked by every kind of target and in every direction. Each block must count
// the packets that it drops, and after it is lifted nothing may be left in the kernel.
func eachBlock(t *testing.T, like fsm.AddBlock, directions []fsm.Direction,
	check func(h *blockBed, what string, e *endpoint, added []*fsm.Block)) {
	for _, on := range []int{0, 1} {
		t.Run(fmt.Sprintf("br_netfilter=%d", on), func(t *testing.T) {
			h := newBlockBed(t)
			h.brNetfilter(on)
			h.checkCut("before", func(*flow) bool { return false })
			for _, e := range []*endpoint{h.Blocked, h.Routed} {
				for name, target := range targets(e) {
					for _, d := range directions {
						like.Direction = d
						what := fmt.Sprintf("%s %s of the %s guest held by its %s", like.Kind, d, e.Name, name)
						added := h.commit(blocks(target, like)...)
						check(h, what, e, added)
						h.checkCounted(what, added)
						h.lift(added)
						h.checkCut("after "+what, func(*flow) bool { return false })
					}
				}
			}
			if n := h.compiler.Len(); n != 0 {
				t.Errorf("%d elements are left", n)
			}
			verify(t, h.kernel)
		})
	}
}

func (h *blockBed) brNetfilter(on int) {
	h.Host.NS.Run("sysctl", "-qw", fmt.Sprintf("net.bridge.bridge-nf-call-iptables=%d", on),
		fmt.Sprintf("net.bridge.bridge-nf-call-ip6tables=%d", on))
}

// checkCounted checks that each block has counted the packets that it dropped.
func (h *blockBed) checkCounted(what string, added []*fsm.Block) {
	h.t.Helper()
	for _, b := range added {
		counters, err := h.kernel.Counters(h.t.Context(), h.compiler.ElementsOf(b.ID))
		if err != nil {
			h.t.Fatal(err)
		}
		var sum enforce.Counter
		for _, c := range counters {
			sum.Packets += c.Packets
			sum.Bytes += c.Bytes
		}
		if sum.Packets == 0 || sum.Bytes == 0 {
			h.t.Errorf("%s: %s has counted %+v", what, b.ID, sum)
		}
	}
}

var anyDirection = []fsm.Direction{fsm.Both, fsm.In, fsm.Out}

func TestDropBlocks(t *testing.T) {
	eachBlock(t, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Drop}}, anyDirection, func(h *blockBed, what string, e *endpoint,
		added []*fsm.Block) {
		h.checkCut(what, towards(e, added[0].Direction))
	})
}

// TestPortBlocks blocks the port of the datagrams on all paths, and nothing else.
func TestPortBlocks(t *testing.T) {
	like := fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Ports,
		Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}, {Protocol: 17, First: 6990, Last: 7010}}}}
	eachBlock(t, like, anyDirection, func(h *blockBed, what string, e *endpoint, added []*fsm.Block) {
		h.checkCut(what, towards(e, added[0].Direction))
		for _, v6 := range []bool{false, true} {
			if err := errors.Join(connect(h.Outside, e, v6, 7001), connect(e, h.Innocent, v6, 7001)); err != nil {
				t.Errorf("%s: a port that is not held: %v", what, err)
			}
		}
	})
}

// TestRejectBlocks: connections from and to a blocked guest are refused at once, and others succeed.
func TestRejectBlocks(t *testing.T) {
	eachBlock(t, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Reject}}, anyDirection, func(h *blockBed, what string, e *endpoint,
		added []*fsm.Block) {
		h.checkCut(what, towards(e, added[0].Direction))
		for _, v6 := range []bool{false, true} {
			for _, from := range []*endpoint{h.Innocent, h.Outside, h.Host} {
				for _, f := range []*flow{h.Flow(from, e, v6), h.Flow(e, from, v6)} {
					if !towards(e, added[0].Direction)(f) {
						continue
					}
					err := connect(f.From, f.To, v6, 7001)
					if refused := errors.Is(err, unix.ECONNREFUSED) || f.From == h.Host && errors.Is(err, unix.EPERM); !refused {
						t.Errorf("%s: %v: %v, want a refusal", what, f, err)
					}
				}
			}
			if err := connect(h.Outside, h.Innocent, v6, 7001); err != nil {
				t.Errorf("%s: innocents: %v", what, err)
			}
		}
	})
}

// TestSlowLimitBlocks sends far more than the allowed rate, in both directions and for IPv4 and IPv6 at the same time. The received rate
// must be the allowed one: if a packet was counted twice, it would be half of that.
func TestSlowLimitBlocks(t *testing.T) {
	const rate, burst = 100, 100
	eachBlock(t, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: rate}}}, anyDirection,
		func(h *blockBed, what string, e *endpoint, added []*fsm.Block) {
			isLimited := towards(e, added[0].Direction)
			start := time.Now()
			flows := h.EveryPath()
			for range 10 {
				for _, f := range flows {
					if isLimited(f) {
						f.Send(20)
					} else {
						f.Send(2)
					}
				}
			}
			type bucket struct {
				direction fsm.Direction
				v6        bool
			}
			got := map[bucket]int{}
			count := func() (least int) {
				clear(got)
				for _, f := range flows {
					if isLimited(f) {
						b := bucket{fsm.Out, f.V6 && len(added) > 1} // a single block has one rate for IPv4 and IPv6 together
						if f.To == e {
							b.direction = fsm.In
						}
						got[b] += f.To.Received(f.ID)
					}
				}
				return slices.Min(slices.Collect(maps.Values(got)))
			}
			for _, f := range flows {
				if !isLimited(f) {
					wait.Until(h.t, fmt.Sprintf("%s: %v arrived", what, f), func() bool { return f.Lost() == 0 })
				}
			}
			wait.Until(h.t, fmt.Sprintf("%s: %d packets of each limited kind arrived", what, burst),
				func() bool { return count() >= burst*9/10 })
			took := time.Since(start).Seconds()
			for b, n := range got {
				allowed := burst + int(rate*took)
				if added[0].Target.Prefix.IsValid() {
					allowed *= 2 // on bridges and in the routing stack, addresses are counted separately
				}
				if n > allowed+burst/10 {
					t.Errorf("%s: %d packets %+v in %.2f s, want %d to %d", what, n, b, took, burst, allowed)
				}
			}
		})
}

// TestRedirectBlocks: visitors get the page, and all other packets are dropped.
func TestRedirectBlocks(t *testing.T) {
	eachBlock(t, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Redirect}}, []fsm.Direction{fsm.Both},
		func(h *blockBed, what string, e *endpoint, added []*fsm.Block) {
			stop := h.servePage()
			defer stop()
			for _, v6 := range []bool{false, true} {
				for _, from := range []*endpoint{h.Outside, h.Innocent} {
					got, err := get(h.t.Context(), from, e, v6)
					if err != nil || got != "suspended" {
						t.Errorf("%s: %s visits over IPv6 %t: %q, %v", what, from.Name, v6, got, err)
					}
				}
			}
			h.checkCut(what, towards(e, added[0].Direction))
		})
}

// TestWithoutThePageNoVisitorReachesTheGuest: while the agent does not run, nothing delivers visitors' packets to the node. They have the
// port of the page by then, on which the guest may listen as well.
func TestWithoutThePageNoVisitorReachesTheGuest(t *testing.T) {
	h := newBlockBed(t)
	for _, e := range []*endpoint{h.Blocked, h.Routed} {
		h.commit(blocks(targets(e)["VM"], fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Redirect}})...)
		nft := func(command string) (out []byte) {
			e.NS.Do(func() (err error) { out, err = exec.Command("nft", command).CombinedOutput(); return err })
			return out
		}
		nft("table inet seen { chain in { type filter hook prerouting priority 0; meta l4proto tcp counter; }; }")
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		got, err := get(ctx, h.Outside, e, false)
		cancel()
		if seen := nft("list table inet seen"); err == nil || !bytes.Contains(seen, []byte("packets 0 ")) {
			t.Errorf("%s: the visitor got %q, %v, and the guest has seen\n%s", e.Name, got, err, seen)
		}
	}
}

// servePage serves a simple version of the node's page.
func (h *blockBed) servePage() (stop func()) {
	h.t.Helper()
	var listeners []net.Listener
	h.Host.NS.Do(func() (err error) {
		listeners, err = page.Listen(h.t.Context(), pagePort)
		return err
	})
	return answerWith("suspended", listeners...)
}

// serveText answers every request with a text.
func serveText(t testing.TB, e *endpoint, port int, text string) (stop func()) {
	t.Helper()
	var l net.Listener
	e.NS.Do(func() (err error) {
		l, err = net.Listen("tcp", fmt.Sprintf(":%d", port))
		return err
	})
	return answerWith(text, l)
}

func answerWith(text string, listeners ...net.Listener) (stop func()) {
	server := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, text)
	})}
	var serving sync.WaitGroup
	for _, l := range listeners {
		serving.Go(func() { _ = server.Serve(l) })
	}
	return func() { _ = server.Close(); serving.Wait() }
}

// get requests the page at an endpoint's address.
func get(ctx context.Context, from, to *endpoint, v6 bool) (string, error) {
	a := to.V4
	if v6 {
		a = to.V6
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (c net.Conn, err error) {
			var failed error
			from.NS.Do(func() error {
				c, failed = (&net.Dialer{}).DialContext(ctx, network, address)
				return nil
			})
			return c, failed
		},
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+netip.AddrPortFrom(a, 80).String()+"/", nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
