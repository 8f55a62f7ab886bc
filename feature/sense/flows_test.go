package sense

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestTheRoutesOfFlows(t *testing.T) {
	f := apitest.New(t, "n2", "old")
	f.RunVM("vm-a", "web", "n2")
	f.RunVM("vm-b", "on-old", "old")
	f.Apply(fsm.DeclareVM{ID: "vm-c", Name: "stopped"})
	var asked []flowsQuery
	var next flowsAnswer
	topic, answer := askFlows.By(func(_ context.Context, q flowsQuery) *flowsAnswer {
		asked = append(asked, q)
		return &next
	})
	f.Peers["n2"].Answers = map[string]fsm.Answerer{topic: answer}
	s, err := httpapi.New(api.Options{Backend: f, Routes: New().New(testNode()).Routes})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	staff, err := client.New(client.Options{URL: server.URL, Token: apitest.Tokens()["staff"]})
	if err != nil {
		t.Fatal(err)
	}

	next.Capture = wire.FlowCapture{Flows: wire.Flows{VM: "vm-a"}, Pcap: []byte("packets")}
	before := len(f.Proposals())
	if got, err := staff.Flows(t.Context(), "web", client.FlowOptions{}); err != nil || got.VM != "vm-a" {
		t.Errorf("flows: %+v, %v", got, err)
	}
	got, err := staff.CaptureFlows(t.Context(), "web", client.FlowOptions{Seconds: 60, Order: "packets", Limit: 3})
	if err != nil || got.VM != "vm-a" || string(got.Pcap) != "packets" {
		t.Errorf("packets: %+v, %v", got, err)
	}
	want := []flowsQuery{
		{VM: "vm-a", Length: 5 * time.Second, Limit: 50}, {VM: "vm-a", Length: time.Minute, ByPackets: true, Limit: 3, Pcap: true},
	}
	if records := len(f.Proposals()) - before; !slices.Equal(asked, want) || records != 2 {
		t.Errorf("%d audit records for the questions %+v", records, asked)
	}

	next.Capture.Flows.Flows = []wire.Flow{{Remote: "fe80::1"}, {Remote: "198.18.0.9"}}
	if got, err := staff.Flows(t.Context(), "web", client.FlowOptions{}); err != nil || !got.Flows[0].Protected || got.Flows[1].Protected {
		t.Errorf("only the first address is protected: %+v, %v", got, err)
	}

	for _, c := range []struct {
		token, path string
		answer      flowsAnswer
		status      int
		text        string
	}{
		{token: "look", path: "web/flows", status: http.StatusForbidden},
		{token: "look", path: "web/flows/packets", status: http.StatusForbidden},
		{token: "staff", path: "web/flows?seconds=61", status: http.StatusUnprocessableEntity},
		{token: "staff", path: "web/flows?seconds=0", status: http.StatusUnprocessableEntity},
		{token: "staff", path: "nobody/flows", status: http.StatusNotFound},
		{token: "staff", path: "stopped/flows", status: http.StatusConflict, text: "is not running"},
		{token: "staff", path: "on-old/flows", status: http.StatusConflict, text: "older version"},
		{token: "staff", path: "web/flows", answer: flowsAnswer{Busy: true}, status: http.StatusConflict, text: "too_many"},
		{token: "staff", path: "web/flows", answer: flowsAnswer{Problem: "no tap"}, status: http.StatusConflict, text: "no tap"},
	} {
		next = c.answer
		req, res := httptest.NewRequest(http.MethodGet, "/v1/vms/"+c.path, nil), httptest.NewRecorder()
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()[c.token])
		s.Handler().ServeHTTP(res, req)
		if res.Code != c.status || !strings.Contains(res.Body.String(), c.text) {
			t.Errorf("%s for %s: %d %s", c.path, c.token, res.Code, res.Body)
		}
	}
}

func TestANodeRunsFewCaptures(t *testing.T) {
	n := testNode()
	n.View = apitest.New(t).View
	c := newFlowCaptures(n)
	for range maxFlowCaptures + 1 {
		if a := c.Answer(t.Context(), flowsQuery{VM: "unknown"}); a.Busy || a.Problem == "" {
			t.Fatalf("after a failed capture: %+v", a)
		}
	}
	for range maxFlowCaptures {
		c.running <- struct{}{}
	}
	if a := c.Answer(t.Context(), flowsQuery{VM: "unknown"}); !a.Busy {
		t.Errorf("one more capture: %+v", a)
	}
}

func TestACaptureNamesWhatItMisses(t *testing.T) {
	nic := func(number byte, network string, addresses ...string) fsm.NIC {
		n := fsm.NIC{MAC: fsm.MAC{2, 0, 0, 0, 0, number}, Tap: fmt.Sprint("tap", number), Network: network}
		for _, a := range addresses {
			n.Addresses = append(n.Addresses, netip.MustParseAddr(a))
		}
		return n
	}
	const bridge = fsm.NetworkBridge
	public, sameMAC := nic(1, bridge, "192.0.2.1", "fe80::1"), nic(1, bridge, "192.0.2.2")
	sameMAC.Tap = "tap2"
	private, twin := nic(1, bridge, "10.0.0.1"), nic(2, bridge, "10.0.0.1")
	manyNICs, manyAddresses := []fsm.NIC{public}, nic(1, bridge)
	for n := range byte(maxFlowInterfaces) {
		manyNICs = append(manyNICs, nic(n+2, bridge))
	}
	for n := range byte(maxFlowAddresses + 1) {
		manyAddresses.Addresses = append(manyAddresses.Addresses, netip.AddrFrom4([4]byte{192, 0, 2, n}))
	}
	for name, c := range map[string]struct {
		own, other               []fsm.NIC
		blocked, passive, leaves bool
		want                     string // the numbers of MACs and addresses, and the gaps
	}{
		"a public address":     {own: []fsm.NIC{public}, want: "1 1 []"},
		"no known address":     {own: []fsm.NIC{nic(1, bridge)}, want: "1 0 [address]"},
		"a neighbour's MAC":    {own: []fsm.NIC{public}, other: []fsm.NIC{sameMAC}, want: "0 1 []"},
		"a shared address":     {own: []fsm.NIC{private}, other: []fsm.NIC{twin}, want: "1 0 [address nat]"},
		"an invented address":  {own: []fsm.NIC{public, {Network: fsm.NetworkHint, Addresses: sameMAC.Addresses}}, want: "1 1 []"},
		"a macvtap":            {own: []fsm.NIC{nic(1, fsm.NetworkMacvtap, "192.0.2.1")}, want: "1 1 [device]"},
		"a userspace switch":   {own: []fsm.NIC{nic(1, fsm.NetworkUserspace, "192.0.2.1")}, want: "1 1 [device]"},
		"SR-IOV too":           {own: []fsm.NIC{public, {Network: fsm.NetworkHostdev}}, want: "1 1 [interface]"},
		"only SR-IOV":          {own: []fsm.NIC{{Network: fsm.NetworkHostdev}}, want: unseen(fsm.NetworkHostdev)},
		"many interfaces":      {own: manyNICs, want: "8 1 [too_many]"},
		"many addresses":       {own: []fsm.NIC{manyAddresses}, want: "1 32 [too_many]"},
		"cut off":              {own: []fsm.NIC{public}, blocked: true, want: "1 1 [arp]"},
		"cut off, and routed":  {own: []fsm.NIC{nic(1, fsm.NetworkRouted, "192.0.2.1")}, blocked: true, want: "0 1 []"},
		"blocked, but watched": {own: []fsm.NIC{public}, blocked: true, passive: true, want: "1 1 []"},
		"it migrates":          {own: []fsm.NIC{public}, leaves: true, want: "1 1 [ended]"},
	} {
		f := apitest.New(t)
		f.RunVM("web", "web", "n1")
		if c.blocked {
			f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}})
		}
		vm, _ := f.View().VM("web")
		plan, err := planCapture(f.View(), vm, maps.All(map[string][]fsm.NIC{"web": c.own, "other": c.other}))
		got := fmt.Sprint(err)
		if err == nil {
			var codes []string
			for _, gap := range plan.gapsOf(f.View(), vm, &capture.Watched{Removed: c.leaves}, c.passive) {
				codes = append(codes, gap.Code)
			}
			got = fmt.Sprint(len(plan.guest.MACs), len(plan.guest.Addresses), codes)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
