package httpapi

import (
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestArchivedVMsLeaveListsAndCounts(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	f.RunVM("pve-100", "web", "n1")
	f.Apply(fsm.DeclareVM{ID: "pve-100", Owner: "ann"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "pve-100"}, Reason: fsm.ReasonUnpaid})
	f.Apply(fsm.ObserveVM{ID: "pve-100", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 9})
	f.Apply(fsm.ArchiveVM{ID: "pve-100"})
	get := func(path string) request { return request{method: "GET", path: path} }
	for query, want := range map[string]int{"": 0, "owner=ann": 0, "archived=true": 1, "search=web": 1, "name=web": 1, "state=gone": 1} {
		page := decode[wire.CountedPage[wire.VM]](t, s.do(t, get("/v1/vms?"+query)), 200)
		if len(page.Items) != want || page.Total != want {
			t.Errorf("VMs with %q: %+v", query, page)
		}
	}
	for query, want := range map[string]int{"": 1, "vm=pve-100": 1, "target_archived=true": 1, "target_archived=false": 0} {
		page := decode[wire.CountedPage[wire.Block]](t, s.do(t, get("/v1/blocks?"+query)), 200)
		if len(page.Items) != want || page.Total != want {
			t.Errorf("blocks with %q: %+v", query, page)
		}
	}
	if n := decode[wire.Status](t, s.do(t, get("/v1/status")), 200).Counts; n.VMs != 0 || n.VMsArchived != 1 || n.ActiveBlocks != 0 {
		t.Errorf("counts %+v", n)
	}
	f.Apply(fsm.ReplaceVM{ID: "pve-100"})
	lift := request{method: "DELETE", path: "/v1/blocks?account=ann&vms=true&reason=unpaid"}
	if lifted := decode[wire.Page[wire.Block]](t, s.do(t, lift), 200).Items; len(lifted) != 1 {
		t.Errorf("after the id was reused, a payment lifts %+v", lifted)
	}
	f.Apply(fsm.ForgetVM{ID: "pve-100"})
	if found := decode[wire.CountedPage[wire.VM]](t, s.do(t, get("/v1/vms?search=pve-100")), 200).Items; len(found) != 1 {
		t.Errorf("the search should find only the earlier life, but finds %+v", found)
	}
}
