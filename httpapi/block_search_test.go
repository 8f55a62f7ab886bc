package httpapi

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestBlocksAreFoundByWhatTheyApplyTo: a search for an address, a MAC, a VM or an account finds the blocks that apply to it, whatever their
// target is.
func TestBlocksAreFoundByWhatTheyApplyTo(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.Batch{Ops: slices.Concat(
		onNode("vm-1", "n1", "52:54:00:00:aa:01", "acme", "203.0.113.7", "2001:db8::7"),
		onNode("vm-2", "n1", "52:54:00:00:aa:02", "other", "203.0.113.8"),
		onNode("vm-3", "n1", "52:54:00:00:aa:03", "third", "203.0.113.7"), // the address of vm-1
	)})
	f.Apply(fsm.DeclareVM{ID: "vm-1", Name: "Web", Owner: "acme"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "other"}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "198.51.100.0/24")}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "2001:db8::/64")}})
	s := newServer(t, f)
	for search, want := range map[string]string{
		"203.0.113.7": "b1 b4", "2001:DB8:0::7": "b1 b4", "52:54:00:00:aa:01": "b1 b4", "web": "b1 b4", "acme": "b1 b4",
		"203.0.113.8": "b2", "52:54:00:00:aa:02": "b2", "vm-2": "b2",
		"198.51.100.9": "b3", "vm-3": "b1", // by the address that both have
		"b1": "b1", "192.0.2.1": "", "nobody": "",
	} {
		p := decode[wire.CountedPage[wire.Block]](t, s.do(t, request{method: "GET", path: "/v1/blocks?search=" + url.QueryEscape(search)}), 200)
		var ids []string
		for _, b := range p.Items {
			ids = append(ids, b.ID)
		}
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("blocks by %q: %q, want %q", search, got, want)
		}
		ids = nil
		for _, b := range foundBy(t, s, search, "").Blocks {
			ids = append(ids, b.ID)
		}
		slices.Sort(ids)
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("the search finds %q by %q, want %q", got, search, want)
		}
	}
}

// TestBlocksOnVMsThatAreGoneAreListedApart: the filter target_gone finds blocks on VMs that no longer exist, so that somebody can lift
// them.
func TestBlocksOnVMsThatAreGoneAreListedApart(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.RunVM("vm-2", "old", "n1", "192.0.2.8")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-2"}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "192.0.2.9")}})
	f.Apply(fsm.ObserveVM{ID: "vm-2", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	s := newServer(t, f)
	for query, want := range map[string]string{"target_gone=true": "b2", "target_gone=false": "b1 b3", "search=old": "b2"} {
		var ids []string
		for _, b := range decode[wire.CountedPage[wire.Block]](t, s.do(t, request{method: "GET", path: "/v1/blocks?" + query}), 200).Items {
			ids = append(ids, b.ID)
		}
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}
