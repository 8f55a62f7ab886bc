package customer

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// trafficDays stands in for feature/quota.
func (b *bed) trafficDays(_ context.Context, _ api.Fleet, account, month string) *wire.TrafficDays {
	return &wire.TrafficDays{Counting: true, Lines: b.lines[account+month]}
}

func sent(bytes uint64) wire.TrafficAmount { return wire.TrafficAmount{Out: bytes, Used: bytes} }

// lineOf returns a line with 1 GB on one day and 4 GB on the next.
func lineOf(vm string) wire.TrafficLine {
	return wire.TrafficLine{
		VM: vm, Zone: "UTC", Counts: "out", TrafficAmount: sent(5e9),
		Days: []wire.TrafficDay{{Day: "2026-01-30", TrafficAmount: sent(1e9)}, {Day: "2026-01-31", TrafficAmount: sent(4e9)}},
	}
}

func TestThePageChartsTheAccountsTraffic(t *testing.T) {
	b := newBed(t)
	shared := lineOf("")
	for i := range maxShares + 2 {
		shared.VMs = append(shared.VMs, wire.TrafficShare{VM: fmt.Sprint("gone", i), TrafficAmount: sent(3e6)})
	}
	shared.VMs[0].VM = "db"
	troubled := lineOf("web")
	troubled.WaivedIn, troubled.Days[0].WaivedIn, troubled.Days[0].Gap = 2e9, 2e9, true
	troubled.Gaps, troubled.Incomplete = []wire.CountingGap{{Why: "node-7 is down"}}, []string{"node-7 is down"}
	troubled.Undated, troubled.Late, troubled.AlsoInAccount = sent(6e6), sent(7e6), true
	b.lines = map[string][]wire.TrafficLine{"alice": {shared, troubled, {VM: "small"}}, "bob": {lineOf("")}}
	b.shows("alice", "!Traffic by day")

	b.Apply(usage.Counting{Always: true}.Put())
	troubles := []string{"another 2 GB of unwanted", "may be too low", "days for 6 MB", "another 7 MB", "also counts", `class="gap"`,
		`class="free"`, "your other VMs", "without a quota of their own"}
	b.shows("alice", append(troubles, "<h3>web</h3>", "<dt>db</dt><dd>3 MB", "<dt>and 2 more</dt><dd>6 MB", `y="25" width=".8" height="50"`,
		"!node-7", "!gone1")...)
	b.shows("bob", "All your VMs together", "we have counted 5 GB. Only outgoing", "2026-01-31, with 4 GB", `height="25"`, "!web")
	for _, text := range troubles {
		b.shows("bob", "!"+text)
	}
	for lang, want := range map[string]string{"ru": "было 31.01.2026: 4 ГБ", "de": "der 31.01.2026 mit 4 GB"} {
		if _, page := b.visit(b.link("bob")+"?lang="+lang, ""); !strings.Contains(page, want) {
			t.Errorf("%q is missing:\n%s", want, page)
		}
	}
}

func TestThePageOffersOnlyRecentMonths(t *testing.T) {
	b := newBed(t)
	b.Apply(usage.Counting{Always: true}.Put())
	year, month, _ := time.Now().UTC().Date()
	last := time.Date(year, month-1, 1, 0, 0, 0, 0, time.UTC).Format("2006-01")
	b.lines = map[string][]wire.TrafficLine{"alice" + last: {lineOf("web")}, "alice2020-01": {lineOf("web")}}
	b.shows("alice", "not counted any traffic", "month="+last)
	for month, offered := range map[string]bool{last: true, "2020-01": false} {
		if _, page := b.visit(b.link("alice")+"?month="+month, ""); strings.Contains(page, "<svg") != offered {
			t.Errorf("the month %s:\n%s", month, page)
		}
	}
}

func TestAChartNeverHasTheNameThatABuyerGaveAVM(t *testing.T) {
	b := newBed(t)
	b.Apply(usage.Counting{Always: true}.Put())
	b.give("web", "bob", "192.0.2.1")
	b.Apply(fsm.ObserveVM{ID: "web", Name: "secret-project", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	line := lineOf("web")
	line.Name = "secret-project"
	b.lines = map[string][]wire.TrafficLine{"alice": {line}, "bob": {line}}
	b.shows("alice", "<h3>web</h3>", "!secret-project")
	b.shows("bob", "<h3>secret-project</h3>")
}
