package apps

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestStaffSeeWhatALenderAccepts(t *testing.T) {
	b, m, _ := annsVolume(t)
	front := b.join(apitypes.Invitation{Role: state.EntryHost})
	b.plan1(front)
	listedWith := func(terms hostapi.Terms) apitypes.ListedHost {
		t.Helper()
		if err := m.Report(t.Context(), hostapi.Report{Level: hostapi.Level, Terms: terms}); err != nil {
			t.Fatal(err)
		}
		all := call[apitypes.HostList](b, "GET", "/v1/hosts", nil, 200).Items
		return all[slices.IndexFunc(all, func(h apitypes.ListedHost) bool { return h.ID == m.id })]
	}
	lowered := hostapi.Offer{CPU: 0.01, Memory: 32 << 20, Disk: 64 << 20}
	h := listedWith(hostapi.Terms{Offer: lowered, Paused: "on\nholiday"})
	if h.State != "paused" || h.Reason != "on holiday" || h.Offer != lowered || h.Free != (hostapi.Offer{}) {
		t.Errorf("a paused host is listed as %+v", h)
	}
	b.plan1()
	if shown := b.as("ann", "GET", "/v1/apps/shop", nil, 200); !strings.Contains(shown, "has paused it") {
		t.Errorf("the customer is told %s", shown)
	}
	if h := listedWith(hostapi.Terms{Offer: hostapi.Offer{CPU: -1}}); h.State != "ready" || h.Reason != "" || h.Offer.CPU != 2 {
		t.Errorf("a host with an unusable offer is listed as %+v", h)
	}
}

func TestLenderAndStaffLearnWhyAHostCannotLeave(t *testing.T) {
	b, m, _ := annsVolume(t)
	if err := m.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.plan1(m)
	const reason = "the volume of shop can't move: no other app host can take it: 1 leaving"
	wait.Until(t, "the lender is told the reason", func() bool {
		d, err := m.Departure(t.Context())
		return err == nil && slices.Equal(d.WaitsFor, []string{reason})
	})
	listed := call[apitypes.HostList](b, "GET", "/v1/hosts", nil, 200).Items[0]
	if problem := b.scheduler.DepartureProblem(); !m.want.Leaving || listed.Reason != reason || !strings.HasSuffix(problem, reason) {
		t.Errorf("the host is listed as %+v, and the problem is %q", listed, problem)
	}
}
