package enforce

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestExplainNamesExemptions(t *testing.T) {
	exempt, neighbour := netip.MustParsePrefix("203.0.113.1/32"), netip.MustParsePrefix("203.0.113.2/32")
	view := fsm.NewStore().View()
	for _, op := range []fsm.Op{
		fsm.DeclareVM{ID: "vm-1", Owner: "alice", Addresses: []netip.Prefix{exempt}},
		fsm.DeclareVM{ID: "vm-2", Owner: "alice", Addresses: []netip.Prefix{neighbour}},
		fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}},
		fsm.AddBlock{Target: fsm.Target{Account: "alice"}},
		fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.0/25")}},
		fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Direction: fsm.In}},
		fsm.GrantExemption{Subject: fsm.Target{VM: "vm-1"}, From: fsm.Cause{Reason: fsm.ReasonManual}, Duration: time.Hour},
	} {
		view = view.After(fsm.Command{Time: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), Actor: "test", Op: op, Format: fsm.Format})
	}
	got := Explain(view, Local{}, fsm.Packet{Src: exempt.Addr()}).Guards
	for _, effect := range []string{"pauses block b1", "leaves it out of block b2", "leaves it out of block b3"} {
		want := regexp.MustCompile(`exemption e\d+ ` + effect + " until 2027-01-01T01:00:00Z")
		if len(got) != 3 || !want.MatchString(strings.Join(got, "\n")) {
			t.Errorf("got %q, want three lines, one with %q", got, want)
		}
	}
	if other := Explain(view, Local{}, fsm.Packet{Src: neighbour.Addr()}); len(other.Guards) > 0 || other.Verdict != fsm.VerdictDrop {
		t.Errorf("the neighbour: %+v", other)
	}
}

func TestExplainLetsAnExemptSenderPastAFilterForAllVMs(t *testing.T) {
	web, visitor := netip.MustParsePrefix("203.0.113.1/32"), netip.MustParsePrefix("198.51.100.7/32")
	nics := []fsm.NIC{{MAC: fsm.MAC{2, 0, 0, 0, 0, 1}, Tap: "tap1i0", Network: fsm.NetworkBridge, Addresses: []netip.Addr{web.Addr()}}}
	view := fsm.NewStore().View()
	for _, op := range []fsm.Op{
		fsm.ObserveVM{ID: "web", Node: "n1", Phase: fsm.PhaseRunning, NICs: nics, Epoch: 1},
		fsm.DescribeList{Name: "cn"},
		fsm.PatchList{Name: "cn", Add: fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.0/24"))},
		fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{From: &fsm.Senders{List: "cn"}}},
		fsm.GrantExemption{Subject: fsm.Target{Prefix: visitor}, From: fsm.Cause{On: fsm.Target{List: "cn"}}},
	} {
		view = view.After(fsm.Command{Time: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), Actor: "test", Op: op, Format: fsm.Format})
	}
	local := Local{Node: "n1", NICs: MapOf(map[string][]fsm.NIC{"web": nics})}
	got := Explain(view, local, fsm.Packet{Src: visitor.Addr(), Dst: web.Addr()})
	if got.Verdict != fsm.VerdictPass || len(got.Guards) != 1 || !strings.HasSuffix(got.Guards[0], "lets it past filter b1") {
		t.Errorf("the visitor: %+v", got)
	}
	if other := Explain(view, local, fsm.Packet{Src: visitor.Addr().Next(), Dst: web.Addr()}); other.Verdict != fsm.VerdictDrop {
		t.Errorf("its neighbour: %+v", other)
	}
}
