package sense

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

// node is a sampler with simulated guests and counters.
type node struct {
	*sampler
	guests map[string][]string // taps by VM
	counts map[string]reading
	end    time.Time
}

func newNode() *node {
	n := &node{guests: map[string][]string{}, counts: map[string]reading{}, end: time.Unix(1_700_000_000, 0)}
	n.sampler = newSampler(func() iter.Seq2[string, []fsm.NIC] {
		return func(yield func(string, []fsm.NIC) bool) {
			for id, taps := range n.guests {
				var nics []fsm.NIC
				for _, tap := range taps {
					nics = append(nics, fsm.NIC{Tap: tap})
				}
				if !yield(id, nics) {
					return
				}
			}
		}
	}, newUplinks(0))
	return n
}

// pass simulates a step. more has the bytes that the guests behind the interfaces send in it.
func (n *node) pass(more map[string]uint64) {
	for tap, bytes := range more {
		r := n.counts[tap]
		r.Out = detect.Plus(r.Out, count.Direction{Bytes: bytes, Packets: 1})
		n.counts[tap] = r
	}
	n.end = n.end.Add(step)
	n.layout = layoutOf(n.sampler.guests())
	n.note(n.end, true, n.read())
}

// read returns the simulated counters.
func (n *node) read() *readings {
	out := &readings{place: map[string]int{}}
	for key, r := range n.counts {
		out.add(key, r)
	}
	return out
}

// sent returns the bytes that a guest sent in each step, or "unknown" if its traffic is not known.
func (n *node) sent(t *testing.T, vm string) string {
	t.Helper()
	a := n.Top(t.Context(), topQuery{Order: "bytes", Most: 10, VM: vm})
	if len(a.Guests) != 1 {
		return "unknown"
	}
	var all []int
	for _, v := range a.Guests[0].Curve.Out {
		all = append(all, int(v*float32(step.Seconds())))
	}
	return fmt.Sprint(all)
}

func TestWhatAGuestSends(t *testing.T) {
	n := newNode()
	n.guests["a"], n.guests["b"] = []string{"tap0", "tap1"}, []string{"tap2"}
	n.pass(map[string]uint64{"tap0": 1_000_000, "tap1": 5, "tap2": 7}) // before anybody looked
	if got := n.sent(t, "a"); got != "unknown" {
		t.Errorf("what was counted before the first look is %s", got)
	}
	n.pass(map[string]uint64{"tap0": 100, "tap1": 20, "tap2": 30})
	n.pass(map[string]uint64{"tap1": 50})
	if a, b := n.sent(t, "a"), n.sent(t, "b"); a != "[120 50]" || b != "[30 0]" {
		t.Errorf("a sent %s, b %s", a, b)
	}
	n.counts["tap0"], n.counts["tap1"] = reading{}, reading{} // the guest was started anew
	n.pass(map[string]uint64{"tap0": 9})
	if got := n.sent(t, "a"); got != "[120 50 0]" {
		t.Errorf("after its interfaces began at zero: %s", got)
	}
	delete(n.guests, "a") // it has left
	n.pass(nil)
	if got := n.sent(t, "a"); got != "unknown" {
		t.Errorf("of a guest that has left: %s", got)
	}
	for range 2 * curveSteps {
		n.pass(map[string]uint64{"tap2": 1})
	}
	if got := len(n.Top(t.Context(), topQuery{Most: 1}).Guests[0].Curve.Out); got != curveSteps {
		t.Errorf("%d steps are kept, want %d", got, curveSteps)
	}
}

// TestLayout: an interface of one guest is counted as a whole, and a shared one by the addresses of its guests. Guests that can't be
// counted are named with the reason.
func TestLayout(t *testing.T) {
	mac := fsm.MAC{2, 1}
	v4, v6, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("192.0.2.2")
	guests := map[string][]fsm.NIC{
		"own":       {{MAC: mac, Tap: "tap0", Addresses: []netip.Addr{v4}}, {MAC: mac, Tap: "tap1"}},
		"container": {{Addresses: []netip.Addr{v4, v6}}, {MAC: mac, Tap: "veth7.0"}},
		"one":       {{MAC: mac, Tap: "shared", Addresses: []netip.Addr{other}}},
		"two":       {{MAC: mac, Tap: "shared"}},
		"card":      {{MAC: mac, Network: fsm.NetworkHostdev}, {MAC: mac, Tap: "tap2"}},
		"starting":  {{MAC: mac}},
		"hints":     {{Network: fsm.NetworkHint, Addresses: []netip.Addr{v4}}},
	}
	l := layoutOf(maps.All(guests))
	for vm, keys := range map[string][]string{"own": {"tap0", "tap1"}, "container": {"container venet0", "veth7.0"},
		"one": {"one shared"}, "card": {"tap2"}} {
		if !slices.Equal(l.of[vm], keys) {
			t.Errorf("%s is counted at %v, want %v", vm, l.of[vm], keys)
		}
	}
	if s := l.spots["container venet0"]; s.On != venet || !slices.Equal(s.Addresses, []netip.Addr{v4, v6}) ||
		l.spots["tap0"].Addresses != nil {
		t.Errorf("%+v", l.spots)
	}
	if len(l.of) != 4 || len(l.blind) != 2 || !strings.Contains(l.blind["two"], "no address") || !strings.Contains(l.blind["card"], "SR-IOV") {
		t.Errorf("%v, not counted are %v", l.of, l.blind)
	}
}

// TestGuestsThatCantBeCounted: they are named. If another interface of such a guest is counted, the answer says that only a part is
// missing.
func TestGuestsThatCantBeCounted(t *testing.T) {
	n := newNode()
	n.guests["a"], n.guests["b"], n.guests["c"] = []string{"shared", "tap1"}, []string{"shared"}, []string{"tap0"}
	n.pass(map[string]uint64{"tap0": 1, "tap1": 1})
	n.pass(map[string]uint64{"tap0": 1, "tap1": 1})
	a := n.Top(t.Context(), topQuery{Most: 10})
	if len(a.Guests) != 2 || len(a.Blind) != 2 || a.Blind["b"] == "" || a.Partly["b"] || !a.Partly["a"] {
		t.Errorf("%+v", a)
	}
}

// TestTrafficOfTheFleet checks that the route asks all nodes and sorts their VMs together.
func TestTrafficOfTheFleet(t *testing.T) {
	one, two := newNode(), newNode()
	for i := range 10 {
		one.guests[fmt.Sprintf("vm-%d", i)], two.guests[fmt.Sprintf("vm-%d", 10+i)] = []string{fmt.Sprint("tap", i)},
			[]string{fmt.Sprint("tap", i)}
	}
	for i := range 10 {
		one.counts[fmt.Sprint("tap", i)], two.counts[fmt.Sprint("tap", i)] = reading{}, reading{}
	}
	one.pass(nil)
	two.pass(nil)
	one.pass(map[string]uint64{"tap3": 4000, "tap4": 10})
	two.pass(map[string]uint64{"tap5": 3000})
	f := apitest.New(t, "n2", "n3")
	for id, n := range map[string]*node{"n1": one, "n2": two} {
		topic, answer := askTop.By(n.Top)
		f.Peers[id].Answers = map[string]fsm.Answerer{topic: answer}
	}
	f.Peers["n3"].Fails = errors.New("no")
	f.Apply(fsm.DeclareVM{ID: "vm-3", Name: "web", Owner: "alice"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-3"}})
	s, err := httpapi.New(api.Options{Backend: f, Routes: New().New(testNode()).Routes})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(query, token string, code int) (out Traffic) {
		t.Helper()
		req := httptest.NewRequest(http.MethodGet, "/v1/traffic"+query, nil)
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
		res := httptest.NewRecorder()
		s.Handler().ServeHTTP(res, req)
		if res.Code != code {
			t.Errorf("%s as %s: %d, want %d: %s", query, token, res.Code, code, res.Body)
		}
		if res.Code == 200 {
			if err := json.Unmarshal(res.Body.Bytes(), &out); err != nil {
				t.Fatal(err)
			}
		}
		return out
	}
	all := ask("?limit=2", "look", 200)
	if len(all.VMs) != 2 || all.VMs[0].Name != "web" || !all.VMs[0].Blocked || all.VMs[0].Owner != "alice" || all.VMs[0].Out.Bytes != 4000 ||
		all.VMs[1].VM != "vm-15" || all.VMs[1].Node != "n2" || all.All != 20 {
		t.Errorf("%+v", all)
	}
	if len(all.Silent) != 1 || all.Silent[0].Node != "n3" {
		t.Errorf("silent: %+v", all.Silent)
	}
	if one := ask("?vm=web", "look", 200); len(one.VMs) != 1 || one.VMs[0].VM != "vm-3" {
		t.Errorf("one VM: %+v", one)
	}
	two.guests["vm-3"], two.counts["tap30"] = []string{"tap30"}, reading{} // it migrates
	two.pass(nil)
	two.pass(map[string]uint64{"tap30": 10})
	if one := ask("?vm=web", "look", 200); len(one.VMs) != 1 || one.VMs[0].Node != "n1" || one.VMs[0].Out.Bytes != 4000 {
		t.Errorf("a VM on two nodes: %+v", one)
	}
	ask("?vm=none", "look", 404)
	ask("?node=none", "look", 404)
	ask("?limit=501", "look", 422)
	ask("", "prom", 403)
}

func testNode() feature.Node { return feature.Node{Log: slog.New(slog.DiscardHandler)} }

// TestTheClockIsSetBack sets the clock back by less than a minute while a guest sends a mail each second, and by hours during an incident.
func TestTheClockIsSetBack(t *testing.T) {
	n := newNode()
	n.guests["a"] = []string{"tap0"}
	highest := uint64(0)
	n.judge = func(_ time.Time, _ bool, now map[string]detect.Moment) uint64 {
		highest = max(highest, now["a"].Mail)
		return 0
	}
	send := func(steps int) {
		for range steps {
			r := n.counts["tap0"]
			r.whole, r.Out = true, detect.Plus(r.Out, count.Direction{Packets: 3, TCPNew: 1, MailNew: 1})
			n.counts["tap0"] = r
			n.pass(nil)
		}
	}
	send(100)
	n.end = n.end.Add(-45 * time.Second)
	send(100)
	if highest < 55 || highest > 61 {
		t.Errorf("%d mails are counted in a minute that has 60", highest)
	}
	var c Course
	c.add(-3*time.Hour, 5, 5)
	if len(c.Values) != 1 || c.Values[0] != 5 {
		t.Errorf("the course is %+v", c)
	}
}
