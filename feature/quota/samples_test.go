package quota

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// A customer disputes a statement a year later, and feeds the exported samples to rrdtool.
func TestSlowSamplesReproduceAStatement(t *testing.T) {
	testenv.NeedPrograms(t, "rrdtool")
	var statement statements.TrafficStatement
	var file []byte
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		random := rand.New(rand.NewPCG(1, 2))
		for _, n := range h.nodes[1:] {
			h.write(n, func(l *ledger.Ledger, now time.Time) {
				key := state.RowOf(h.View(), "web", now)
				for at := now; at.Sub(now) < 11*time.Hour; at = at.Add(ledger.SlotTime) {
					l.Add(key, bill.Traffic{In: random.Uint64N(1e9), Out: random.Uint64N(1e9)}, at, at.Add(ledger.SlotTime))
				}
				l.MarkGap(key, now, now.Add(ledger.SlotTime), "a power cut")
			})
		}
		h.goTo("2027-03-28")
		h.sell("web", "bob")
		h.send("web", 5)
		h.goTo("2027-04-02")
		h.closePeriods()
		statement = h.statements()[0]
		h.goTo("2028-04-02")
		h.nodes[1].stop()
		const march = samplesPath + ".csv?month=2027-03"
		file = h.call(http.MethodGet, march+"&account=ann", nil)
		for query, want := range map[string]string{"": "give an account", "&vm=web": "several accounts", "&account=ann&vm=-": "no such line"} {
			if w := h.request(http.MethodGet, march+query, nil); !strings.Contains(w.Body.String(), want) {
				h.t.Errorf("%q: %d %.200s", query, w.Code, w.Body)
			}
		}
	})
	rows, err := csv.NewReader(bytes.NewReader(file)).ReadAll()
	if err != nil || len(rows) == 0 {
		t.Fatal(len(rows), err)
	}
	var sum bill.Traffic
	var updates []string
	for _, row := range rows[1:] {
		in, _ := strconv.ParseUint(row[4], 10, 64)
		out, _ := strconv.ParseUint(row[5], 10, 64)
		sum = sum.Plus(bill.Traffic{In: in, Out: out})
		if row[6] == "false" {
			row[4], row[5] = "U", "U"
		}
		updates = append(updates, row[4]+":"+row[5])
	}
	if marked := bytes.Count(file, []byte("true\n")); sum != (bill.Traffic{In: statement.In, Out: statement.Out}) || marked != 2 {
		t.Errorf("the samples have %+v, and %d are incomplete; the statement is %s", sum, marked, state.Encoded(statement))
	}
	got, want := statements.Percentiles(statement.Percentiles).Cells(), askRRDTool(t, statement.Start, updates)[:4]
	if !slices.Equal(got, want) || slices.Contains(got[1:], "0") {
		t.Errorf("the statement has the percentiles %v, and rrdtool says %v", got, want)
	}
}

func TestAFileOfSamplesIsForOneCustomer(t *testing.T) {
	withHoster(t, func(h *hoster) {
		const target = samplesPath + ".csv?month=2027-04&vm=web"
		h.goTo("2027-04-01") // the period has few samples yet
		h.overQuota("web", "ann")
		h.destroy("web")
		h.reuse("web", "")
		h.send("web", 7)
		if file := string(h.call(http.MethodGet, target, nil)); !strings.Contains(file, "\nann,web,") || !strings.Contains(file, "\n,web,") {
			h.t.Errorf("want the account's line and the one without an account: %.200s", file)
		}
		h.sell("web", "bob")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 20})
		h.idle()
		if w := h.request(http.MethodGet, target, nil); !strings.Contains(w.Body.String(), "several accounts") {
			h.t.Errorf("with lines of two accounts: %d %.200s", w.Code, w.Body)
		}
	})
}

func TestASampleIsIncompleteInAGapOrIfTheSumIsTooLow(t *testing.T) {
	slot := func(n int) time.Time {
		return time.Date(2027, time.March, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n) * ledger.SlotTime)
	}
	gaps := []bill.TrafficGap{{Start: slot(1), End: slot(2)}}
	sum := ledger.Series{In: []uint64{1, 1, 1}, Out: []uint64{2, 2, 2}}
	for name, c := range map[string]struct {
		line bill.Figures
		want []string
	}{
		"nothing is missing":  {bill.Figures{In: 3, Out: 6}, []string{"false", "false", "false"}},
		"a gap":               {bill.Figures{In: 3, Out: 6, Gaps: gaps}, []string{"false", "true", "false"}},
		"incoming is too low": {bill.Figures{In: 4, Out: 6}, []string{"true", "true", "true"}},
		"outgoing is too low": {bill.Figures{In: 3, Out: 7}, []string{"true", "true", "true"}},
	} {
		c.line.Start, c.line.End = slot(0), slot(3)
		var got []string
		for _, row := range sampleRows(&statements.InvoiceLine{Figures: c.line}, sum, slot(3)) {
			got = append(got, row[len(row)-1])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the column incomplete has %q, want %q", name, got, c.want)
		}
	}
}

func TestMonthlyUsageFollowsAReinstallation(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.buy("vm:web", 4)
		h.destroy("web")
		h.create("heir", "")
		h.replace("web", "heir")
		h.send("heir", 2)
		h.buy("vm:heir", 3)
		for _, change := range []func(){func() {}, func() { h.forget("web") }, func() { h.removeQuota("vm:heir") }} {
			h.idle()
			change()
			var got trafficOfMonth
			h.must(json.Unmarshal(h.call(http.MethodGet, "/v1/traffic-usage", nil), &got))
			if len(got.Items) != 2 || got.Items[0].Added+got.Items[1].Added != 7 || got.Items[1].Successor != "heir" {
				h.t.Errorf("the usage is %+v", got.Items)
			}
		}
	})
}
