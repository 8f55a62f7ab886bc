package lender

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestAnOfferKeepsTheAppsThatAreHardestToMove(t *testing.T) {
	const gib = 1 << 30
	limits := hostapi.Limits{CPU: 1, Memory: gib, Disk: gib}
	backs := []hostapi.Back{
		{ID: "kept", Limits: hostapi.Limits{Memory: 1, Disk: gib}, Ending: true},
		{ID: "plain", Limits: limits},
		{ID: "volume", Limits: limits, Volume: &hostapi.Volume{Size: gib}},
	}
	for _, c := range []struct {
		offer   hostapi.Offer
		evicted []string
	}{
		{hostapi.Offer{CPU: 2, Memory: 2 * gib, Disk: 4 * gib}, nil},
		{hostapi.Offer{CPU: 1, Memory: 2 * gib, Disk: 4 * gib}, []string{"plain"}},
		{hostapi.Offer{CPU: 2, Memory: gib, Disk: 4 * gib}, []string{"plain"}},
		{hostapi.Offer{CPU: 2, Memory: 2 * gib, Disk: 3 * gib}, []string{"kept"}},
		{hostapi.Offer{CPU: 2, Memory: 2 * gib, Disk: gib}, []string{"kept", "volume"}},
	} {
		verdicts := Evaluate(hostapi.Terms{Offer: c.offer}, hostapi.Assignments{Backs: backs})
		for id, v := range verdicts {
			if want := slices.Contains(c.evicted, id); v.Evicted != want || v.Urgent != want {
				t.Errorf("with the offer %+v, the verdict on %s is %+v", c.offer, id, v)
			}
		}
	}
}

func TestOnlyTheCustomersOwnReasonsGetTheWholeStopTimeout(t *testing.T) {
	held := hostapi.Volume{Hold: true}
	for name, c := range map[string]struct {
		back            hostapi.Back
		leaving, urgent bool
	}{
		"removed":                      {back: hostapi.Back{Ending: true, Suspended: true}},
		"restored":                     {back: hostapi.Back{Volume: &held}},
		"blocked":                      {back: hostapi.Back{Suspended: true, Blocked: true}, urgent: true},
		"removed and blocked":          {back: hostapi.Back{Ending: true, Suspended: true, Blocked: true}, urgent: true},
		"leaving, not replaced yet":    {back: hostapi.Back{Volume: &hostapi.Volume{}}, leaving: true},
		"leaving, replaced":            {back: hostapi.Back{Ending: true, Suspended: true}, leaving: true, urgent: true},
		"leaving, its volume moves":    {back: hostapi.Back{Volume: &held}, leaving: true, urgent: true},
		"leaving, its folders are set": {back: hostapi.Back{Volume: &held, Folders: &hostapi.VolumeFolders{}}, leaving: true},
	} {
		if v := Evaluate(hostapi.Terms{}, hostapi.Assignments{Leaving: c.leaving, Backs: []hostapi.Back{c.back}})[""]; v.Urgent != c.urgent {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestADeadlineEndsOnlyWithItsReasonOrItsApp(t *testing.T) {
	d, now, urgent := Deadlines{}, time.Now(), Verdict{Urgent: true}
	d.Overdue(now, map[string]Verdict{"resumed": urgent, "stopped": urgent, "unassigned": urgent}, func(string) bool { return true })
	later := map[string]Verdict{"resumed": {}, "stopped": urgent, "new": urgent}
	killed := d.Overdue(now.Add(stopWithin), later, func(id string) bool { return id != "stopped" })
	if !slices.Equal(killed, []string{"unassigned"}) {
		t.Errorf("%v are killed", killed)
	}
}
