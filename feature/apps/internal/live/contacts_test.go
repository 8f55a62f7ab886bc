package live

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

// TestTheLastReportOfAHostCounts: after a node was restarted, a host may report to one node and ask another for assignments.
func TestTheLastReportOfAHostCounts(t *testing.T) {
	now := time.Now()
	report := func(s hostapi.State) map[string]hostapi.Place {
		return map[string]hostapi.Place{"p1": {ID: "p1", State: s}}
	}
	old, home := netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("198.51.100.2")
	called := Contact{}.Next(old, now, report(hostapi.Starting)).Next(home, now.Add(time.Minute), nil)
	reported := Contact{}.Next(old, now.Add(30*time.Second), report(hostapi.Running))
	silent := Contact{}.Next(old, now, nil)
	for _, nodes := range [][]Contact{{called, reported, silent}, {silent, reported, called}, {reported, called, silent}} {
		all := map[string]Contact{}
		for _, c := range nodes {
			newer(all, map[string]Contact{"h1": c})
		}
		if c := all["h1"]; c.Places["p1"].State != hostapi.Running || !c.Heard.Equal(now.Add(time.Minute)) || c.From != home {
			t.Errorf("the contact is %+v", c)
		}
	}
}
