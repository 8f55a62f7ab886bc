package quota

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func (h *hoster) days(query string) (out wire.TrafficDays) {
	h.t.Helper()
	h.must(json.Unmarshal(h.call(http.MethodGet, daysPath+"?"+query, nil), &out))
	return out
}

// wantDays compares a short description of the lines: whose they are, what they have used, and the days and VMs that have traffic or gaps.
func (h *hoster) wantDays(query string, want ...string) {
	h.t.Helper()
	var got []string
	for _, l := range h.days(query).Lines {
		words := []string{fmt.Sprintf("%s/%s=%d", l.Account, l.VM, l.Used)}
		for _, d := range l.Days {
			if d.Used > 0 {
				words = append(words, fmt.Sprintf("%s=%d", d.Day[5:], d.Used))
			}
			if d.Gap {
				words = append(words, d.Day[5:]+"=gap")
			}
		}
		for _, vm := range l.VMs {
			words = append(words, fmt.Sprintf("%s=%d", vm.Name, vm.Used))
		}
		for i, rest := range []uint64{l.OtherVMs.Used, l.Undated.Used, l.Late.Used} {
			if rest > 0 {
				words = append(words, fmt.Sprintf("%s=%d", []string{"others", "undated", "late"}[i], rest))
			}
		}
		got = append(got, strings.Join(words, " "))
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("%s:\n got %q\nwant %q", query, got, want)
	}
}

func TestDaysAreThoseOfTheQuotasZone(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 100, Day: 20, Zone: "Europe/Berlin"})
		h.send("web", 1)
		h.goTo("2027-03-29") // summer time began yesterday
		h.skip(9*time.Hour + 30*time.Minute)
		h.send("web", 20)
		h.skip(time.Hour)
		h.send("web", 300)
		const want = "ann/web=321 03-25=1 03-29=20 03-30=300 web=321"
		h.wantDays("vm=web", want)
		if l := h.days("vm=web").Lines[0]; len(l.Days) != 11 || l.Zone != "Europe/Berlin" || l.Excess != 221 {
			t.Errorf("want the days from 20 to 30 March in Berlin, and the excess: %+v", l)
		}
		h.goTo("2027-04-21")
		h.closePeriods()
		h.wantDays("vm=web&month=2027-03", want) // the statement begins with the offset of winter time
		if l := h.days("vm=web&month=2027-03").Lines[0]; len(l.Days) != 31 || l.Statement == 0 {
			t.Errorf("want 31 days and a statement: %+v", l)
		}
	})
}

func TestDaysFollowAVMThroughAReinstallationAndASale(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("old", "ann")
		h.create("db", "ann")
		h.create("idle", "ann")
		h.send("old", 1)
		h.send("db", 20)
		h.skip(day)
		h.destroy("old")
		h.create("web", "")
		h.replace("old", "web")
		h.send("web", 300)
		h.skip(day)
		h.sell("web", "bob")
		h.send("web", 4000)
		seller, buyer := "ann/=321 03-25=1 03-26=300 web=300 old=1 others=20", "bob/=4000 03-27=4000 web=4000"
		h.wantDays("vm=web", seller, buyer)
		h.wantDays("vm=web&account=bob", buyer)
		h.wantDays("vm=idle", "ann/=321 others=321")
		h.wantDays("account=ann", "ann/=321 03-25=21 03-26=300 web=300 db=20 old=1")
		h.destroy("db")
		h.forget("db")
		h.idle()
		h.wantDays("vm=db", "ann/=321 03-25=20 db=20 others=301")
		h.wantDays("vm=db&month=2027-01")

		for _, owner := range []string{"cy", "di"} { // more than maxOwnersAskedFor
			h.sell("web", owner)
			h.send("web", 5)
		}
		h.wantDays("vm=web", seller, buyer, "cy/=5 03-27=5 web=5", "di/=5 03-27=5 web=5")
	})
}

func TestDaysCountTheDirectionThatIsLargerInTheWholePeriod(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 100, Counts: state.CountLarger})
		h.send("web", 7)
		h.wantDays("vm=web", "ann/web=7 03-25=7 web=7")
		h.skip(day)
		h.write(h.nodes[0], func(l *ledger.Ledger, now time.Time) {
			h.count(l, "web", now, nil, map[ledger.Class]uint64{ledger.GotTCP: 9})
		})
		h.wantDays("vm=web", "ann/web=9 03-26=9 web=9")
	})
}

func TestAGapMarksOnlyItsDayAndItsVM(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.create("db", "ann")
		h.send("web", 1)
		h.skip(day)
		h.write(h.nodes[1], func(l *ledger.Ledger, now time.Time) {
			h.count(l, "db", now, map[ledger.Class]uint64{ledger.Sent: 9}, map[ledger.Class]uint64{ledger.Sent: 2})
		})
		h.skip(day)
		h.wantDays("vm=db", "ann/=1 03-26=gap db=0 others=1")
		h.wantDays("vm=web", "ann/=1 03-25=1 web=1")
	})
}

// A statement never changes, but the ledgers can gain and lose traffic afterwards.
func TestDaysNameTheirDifferenceFromAStatement(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 100})
		h.send("web", 1)
		time.Sleep(time.Minute) // virtual; the page gets its replicas
		silent := h.nodes[1]
		silent.stop()
		h.skip(day)
		h.send("web", 20)
		h.goTo("2027-04-02")
		h.closePeriods()
		h.start(silent)
		h.closePeriods()
		h.wantDays("vm=web&month=2027-03", "ann/web=1 03-25=1 03-26=20 web=21 late=20")

		h.stopAll()
		for _, n := range h.nodes {
			for _, path := range n.replicas("public-traffic", silent.id, "") {
				h.must(os.Remove(path))
			}
		}
		h.startAll()
		h.wantDays("vm=web&month=2027-03", "ann/web=1 03-25=gap 03-26=gap undated=1")
	})
}

func TestTheShareOfANodeThatIgnoresTheBreakdownIsUndated(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.send("web", 20)
		h.write(h.nodes[0], func(l *ledger.Ledger, now time.Time) {
			h.count(l, "web", now, nil, map[ledger.Class]uint64{ledger.Sent: 1})
		})
		ignoreBreakdown(*h.nodes[1].serving.Load())
		h.wantDays("vm=web", "ann/=21 03-25=1 web=1 undated=20")
	})
}

// ignoreBreakdown makes a node answer like one of 0.11.
func ignoreBreakdown(answers map[string]fsm.Answerer) {
	answer := answers[string(statements.AskLines)]
	answers[string(statements.AskLines)] = func(ctx context.Context, question []byte) ([]byte, error) {
		return answer(ctx, bytes.ReplaceAll(question, []byte(`"breakdown"`), []byte(`"unknown"`)))
	}
}

func TestOnlyTheLargestLinesOfManyVMsHaveDays(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("shared", "ann")
		h.send("shared", 1)
		want := []string{"ann/=1 03-25=1 shared=1"}
		for i := 1; i <= maxVMLinesWithDays+1; i++ {
			vm := fmt.Sprintf("vm%02d", i)
			h.create(vm, "ann")
			h.setQuota("vm:"+vm, state.QuotaTerms{Bytes: 100})
			h.send(vm, uint64(i))
			want = append(want, fmt.Sprintf("ann/%[1]s=%[2]d 03-25=%[2]d %[1]s=%[2]d", vm, i))
		}
		want[1] = "ann/vm01=1"
		h.wantDays("account=ann", want...)
	})
}

func TestWrongRequestsForDays(t *testing.T) {
	withHoster(t, func(h *hoster) {
		for _, id := range []string{"100", "101"} {
			h.Apply(fsm.ObserveVM{ID: id, Name: "twin", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
		}
		for query, want := range map[string]string{
			"": "give an account", "vm=nothing": string(wire.CodeVMNotFound), "vm=twin": string(wire.CodeAmbiguous), "vm=100&month=2027-13": "month",
		} {
			if w := h.request(http.MethodGet, daysPath+"?"+query, nil); w.Code == http.StatusOK || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%q: %d %s, want %s", query, w.Code, w.Body, want)
			}
		}
		if out := h.days("vm=100"); out.Counting || len(out.Lines) > 0 {
			t.Errorf("nothing is counted, but the answer is %+v", out)
		}
	})
}

// A VM's traffic from before it had an owner is on its quota's line, but nodes do not report it under the account.
func TestDaysAskTheNodesOfAnAccountsVMsWithQuotas(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("db", "ann")
		h.create("web", "")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 100})
		h.send("web", 5)
		h.sell("web", "ann")
		h.enforce()
		h.wantDays("account=ann", "ann/web=5 03-25=5 web=5")
		about, narrow := statements.NewLineIndex(h.View(), h.leader.api.tenancy, statements.Selection{Account: "ann", Now: h.now()}).Subject()
		if !narrow || !slices.Equal(about.VMs, []string{"web"}) || !slices.Equal(about.Accounts, []string{"ann"}) {
			t.Errorf("the question is about %+v; narrowed: %v", about, narrow)
		}
	})
}
