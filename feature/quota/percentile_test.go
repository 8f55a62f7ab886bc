package quota

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// askRRDTool returns rrdtool's 95th percentiles of a period: those of PercentileColumns, and then in and out over the whole period. Each
// update is "IN:OUT" in bytes, or "U:U" for a slot without service.
func askRRDTool(t *testing.T, start time.Time, updates []string) []string {
	t.Helper()
	var script strings.Builder
	fmt.Fprintf(&script, "create t.rrd -b %d -s 300 DS:in:GAUGE:300:0:U DS:out:GAUGE:300:0:U RRA:LAST:0:1:9000\n", start.Unix())
	end := start.Unix()
	for some := range slices.Chunk(updates, 100) {
		script.WriteString("update t.rrd")
		for _, update := range some {
			end += 300
			fmt.Fprintf(&script, " %d:%s", end, update)
		}
		script.WriteString("\n")
	}
	// With fewer pixels than samples, rrdtool would merge samples first.
	fmt.Fprintf(&script, "graph unused.png -w 9000 -s %d -e %d DEF:i=t.rrd:in:LAST DEF:o=t.rrd:out:LAST", start.Unix(), end)
	const total = "i,o,+"
	orZero := fmt.Sprintf(",TIME,%d,LE,0,UNKN,IF,ADDNAN", end) // rrdtool may read a slot beyond the end
	for n, bytes := range []string{total + orZero, "i", "o", total, "i" + orZero, "o" + orZero} {
		fmt.Fprintf(&script, " CDEF:c%[1]d=%[2]s,8,*,300,/,FLOOR VDEF:v%[1]d=c%[1]d,95,PERCENTNAN PRINT:v%[1]d:%%.0lf", n, bytes)
	}
	cmd := exec.CommandContext(t.Context(), "rrdtool", "-")
	cmd.Dir, cmd.Stdin = t.TempDir(), strings.NewReader(script.String()+"\n")
	out, err := cmd.CombinedOutput()
	results := regexp.MustCompile(`(?m)^\d+$`).FindAllString(string(out), -1)
	if err != nil || len(results) != 6 || strings.Contains(string(out), "ERROR") {
		t.Fatalf("rrdtool: %v\n%s", err, out)
	}
	return results
}

func TestSlowPercentilesEqualThoseOfRRDTool(t *testing.T) {
	testenv.NeedPrograms(t, "rrdtool")
	random, start := rand.New(rand.NewPCG(9, 5)), time.Date(2027, time.March, 1, 0, 0, 0, 0, time.UTC)
	at := func(slot int) time.Time { return start.Add(time.Duration(slot) * ledger.SlotTime) }
	for round := range 20 { // the rounding of the rank repeats every 20 samples
		slots, first, served := (28+round%4)*288, random.IntN(1000), 200+round*301
		sum, updates := ledger.Series{}, slices.Repeat([]string{"U:U"}, slots)
		for slot := first; slot < first+served; slot++ {
			in, out := random.Uint64N(1e10), random.Uint64N(1e9)
			if random.IntN(3) == 0 { // idle, but in service
				in, out = 0, 0
			}
			sum = ledger.Series{In: ledger.AddAt(sum.In, slot, in), Out: ledger.AddAt(sum.Out, slot, out)}
			updates[slot] = fmt.Sprintf("%d:%d", in, out)
		}
		twoVMs := []bill.Period{{Start: at(first).Add(time.Minute), End: at(first + 100)}, {Start: at(first + 50), End: at(first + served)}}
		got := statements.PercentilesOf(sum, bill.Period{Start: start, End: at(slots)}, twoVMs, at(2*slots)).Cells()
		if slots%20 < 12 {
			got = append(got, strconv.FormatUint(statements.Percentile95(sum.In, slots), 10))
			got = append(got, strconv.FormatUint(statements.Percentile95(sum.Out, slots), 10))
		}
		if want := askRRDTool(t, start, updates)[:len(got)]; !slices.Equal(got, want) {
			t.Errorf("%d of %d slots in service: got %v, and rrdtool says %v", served, slots, got, want)
		}
	}
}
