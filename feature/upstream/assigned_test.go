package upstream

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestAFloatingAddressIsAnnouncedForAnAttackButNotForItsVM(t *testing.T) {
	f := newFleet(t, defaults())
	floating := netip.MustParsePrefix("198.51.100.50/32")
	f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.168.0.0/16")}.Put())
	f.RunVM("web", "web", "n1", "192.168.0.10")
	f.Apply(fsm.AssignAddresses{ID: "web", Source: "neutron", Assignments: []fsm.Assignment{{Prefix: floating, Use: fsm.UseTranslated}}})
	seen := incident.Summary{Destinations: []incident.Share{{Of: "192.168.0.10", Percent: 100}}}
	f.Apply(fsmtest.PutObject(incident.Object, "i1", map[string]any{"vm": "web", "seen": seen}, 0))
	if got := attacked(f.View(), "i1", "web"); !slices.Equal(got, []netip.Addr{floating.Addr()}) || !isOurs(f.View(), floating) {
		t.Errorf("the attacked addresses are %v", got)
	}
	if got := addressesOf(f.View(), fsm.Target{VM: "web"}); len(got) != 0 {
		t.Errorf("a block of the VM announces %v, which may be another tenant's by now", got)
	}
	f.Apply(shared.SourceCoverage.Put("neutron", shared.Coverage{Gaps: []shared.CoverageGap{{From: time.Now()}}}, nil))
	if got := attacked(f.View(), "i1", "web"); len(got) != 0 {
		t.Errorf("%v is announced while Neutron can't be read", got)
	}
}

func TestNothingIsAnnouncedOnBillingsWord(t *testing.T) {
	f := newFleet(t, defaults())
	reported := netip.MustParsePrefix("198.51.100.50/32")
	f.Apply(fsm.DeclareVM{ID: "web"})
	f.Apply(fsm.AssignAddresses{ID: "web", Source: fsm.SourceBilling, Assignments: []fsm.Assignment{{Prefix: reported, Use: fsm.UseOnNIC}}})
	f.Apply(fsmtest.PutObject(incident.Object, "i1", map[string]any{"vm": "web"}, 0))
	if got := attacked(f.View(), "i1", "web"); len(got) > 0 || isOurs(f.View(), reported) {
		t.Errorf("the attacked addresses are %v; staff may announce it: %t", got, isOurs(f.View(), reported))
	}
}
