package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// exampleLines returns an account's closed line that has every kind of row, and the line of a VM with its own quota.
func exampleLines() (shared, own wire.TrafficLine) {
	sent := func(bytes uint64) wire.TrafficAmount { return wire.TrafficAmount{Out: bytes, Used: bytes} }
	start := time.Date(2026, time.November, 1, 0, 0, 0, 0, time.UTC)
	flooded := wire.TrafficAmount{In: 1, Out: 2e9, WaivedIn: 9e9, Used: 2e9 + 1}
	shared = wire.TrafficLine{
		Account: "ann", Start: start, End: start.AddDate(0, 1, 0), Zone: "UTC", Counts: "both", Statement: 7, CorrectedBy: []uint64{9},
		TrafficAmount: wire.TrafficAmount{In: 1, Out: 2e9 + 280, WaivedIn: 9e9, Used: 2e9 + 281}, Undated: sent(300), Late: sent(20),
		Days: []wire.TrafficDay{{Day: "2026-11-01", TrafficAmount: flooded}, {Day: "2026-11-02", Gap: true}},
		VMs:  []wire.TrafficShare{{VM: "100", Name: "web", TrafficAmount: flooded}},
		Gaps: []wire.CountingGap{{Start: start.Add(25 * time.Hour), End: start.Add(26 * time.Hour), Why: "n2: it was down"}},

		Incomplete: []string{"n2: it was down", "VM 101 is not counted"},
	}
	own = wire.TrafficLine{
		Account: "ann", VM: "102", Name: "db", Start: shared.Start, End: shared.End, Zone: "Europe/Berlin", Counts: "out",
		Allowance: 1000, Added: 1000, Excess: 3000, TrafficAmount: sent(5000), OtherVMs: sent(5000), AlsoInAccount: true,
	}
	return shared, own
}

func TestTrafficDays(t *testing.T) {
	shared, own := exampleLines()
	answers := map[string]wire.TrafficDays{
		"month=2026-11&vm=web": {Counting: true, Lines: []wire.TrafficLine{shared, own}},
		"account=ann":          {Counting: true, Lines: []wire.TrafficLine{shared, own}},
	}
	socket := clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answers[r.URL.RawQuery])
	})
	for args, want := range map[string][]string{
		"web --days --month 2026-11": {
			"account ann, 2026-11-01 to 2026-12-01 (UTC); counts: both; no quota", "2026-11-01 1 B 2 GB 9 GB 2 GB 2000000001",
			"2026-11-02 0 B 0 B 0 B 0 B 0 gap", "undated 0 B 300 B", "less late 0 B 20 B", "2000000281 statement 7, corrected by 9",
			"gap from 2026-11-02 01:00 UTC to 2026-11-02 02:00 UTC: n2: it was down", "may lack traffic: VM 101 is not counted",
			"VM db, 2026-11-01 to 2026-12-01 (Europe/Berlin); counts: out; 2 kB allowed, excess 3 kB; also in", "other VMs 0 B 5 kB",
		},
		"ann --account --days": {"web 1 B 2 GB 9 GB 2 GB 2000000001", "2026-11-01 1 B", "5000 2026-11-01 to 2026-12-01, excess 3 kB, also in"},
		"new --days":           {"palisade quota count on", "no traffic of new"},

		"--days":                {"failed", "needs a VM"},
		"web --month 2026-11":   {"failed", "need --days"},
		"ann --account":         {"failed", "need --days"},
		"web --days --node n1":  {"failed", "leave out --node"},
		"web --days --month 11": {"failed", "such as 2026-11"},
	} {
		var out strings.Builder
		if run(t.Context(), strings.Fields("traffic "+args+" --socket "+socket), &out, &out) != cli.ExitOK {
			out.WriteString(" failed")
		}
		got := strings.Join(strings.Fields(out.String()), " ")
		for _, text := range want {
			if !strings.Contains(got, text) || strings.HasSuffix(got, "failed") != (want[0] == "failed") {
				t.Errorf("traffic %s: want %q in\n%s", args, text, &out)
			}
		}
	}
}
