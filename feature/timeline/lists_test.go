package timeline

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// putList replaces the content of a list a minute later, and lets the node see it.
func (b *bed) putList(name string, entries ...string) {
	b.t.Helper()
	time.Sleep(time.Minute)
	var builder fsm.PrefixSetBuilder
	for _, e := range entries {
		builder.Add(netip.MustParsePrefix(e))
	}
	set, _ := builder.Set()
	b.ApplyAsStaff(fsm.Batch{Ops: append(slices.Collect(fsm.UploadOps("u", name, "", set)), fsm.CommitList{Upload: "u", Force: true})})
	b.get("address=198.18.0.1", "root")
}

// later applies an op a minute later.
func (b *bed) later(op fsm.Op) {
	b.t.Helper()
	time.Sleep(time.Minute)
	b.Apply(op)
}

// ofLists returns the moments that involve lists or filters as the command prints them, the oldest first, followed by the gaps. Times are
// minutes of the bubble's clock.
func ofLists(tl wire.Timeline) string {
	var lines []string
	for _, m := range slices.Backward(tl.Items) {
		switch {
		case strings.HasPrefix(m.Type, "list_"):
			addresses := strings.Join(m.Addresses, "+")
			lines = append(lines, fmt.Sprintf("%d %s %s %s %s", m.At.Minute(), eventText(&m), m.Target.List, m.Block, addresses))
		case m.Block != "":
			lines = append(lines, fmt.Sprintf("%d %s %s", m.At.Minute(), eventText(&m), m.Block))
		}
	}
	for _, gap := range tl.ListGaps {
		lines = append(lines, fmt.Sprintf("%s unknown %d-%d", gap.List, gap.From.Minute(), gap.Until.Minute()))
	}
	return strings.ReplaceAll(strings.Join(lines, ", "), "  ", " ")
}

func (b *bed) expectLists(query, want string) {
	b.t.Helper()
	if got, status := b.get(query, "look"); ofLists(got) != want {
		b.t.Errorf("%s: %d %q\nwant %q", query, status, ofLists(got), want)
	}
}

// aNightOfLists takes ten minutes, and ends with a list that has none of its earlier entries.
func aNightOfLists(b *bed) {
	b.get("address=198.18.0.1", "root")
	b.putList("feed", "203.0.113.1/32")
	b.later(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Reason: fsm.ReasonAttack})
	b.putList("feed", "203.0.113.1/32", "203.0.113.7/32", "192.0.2.7/32")
	b.putList("unused", "203.0.113.7/32")
	b.putList("feed", "203.0.113.0/28")
	b.putList("feed", "203.0.113.9/32")
	b.later(fsm.LiftBlock{ID: "b1"})
	b.later(fsm.DeleteList{Name: "feed"})
	b.get("address=198.18.0.1", "root")
	b.putList("feed", "198.51.100.1/32")
	time.Sleep(time.Minute)
}

const visitorsNight = "3 entered list feed b1 203.0.113.7, 6 left list feed b1 203.0.113.7"

func TestListsCountWithTheirContentAtTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		aNightOfLists(b)
		const ofVM = "3 entered list feed b1 192.0.2.7, 5 left list feed b1 192.0.2.7"
		for query, want := range map[string]string{
			"search=203.0.113.7":             visitorsNight,
			"search=203.0.113.7&ban=false":   visitorsNight,
			"search=203.0.113.7&ban=true":    "",
			"search=203.0.113.7&actor=staff": visitorsNight,
			"search=203.0.113.7&actor=ann":   "",
			"search=203.0.113.7&since=330s":  "4 already in list feed b1 203.0.113.7, 6 left list feed b1 203.0.113.7",
			"search=203.0.113.7&until=5m":    "3 entered list feed b1 203.0.113.7",
			"search=203.0.113.1":             "1 entered list feed 203.0.113.1, 2 block added b1, 6 left list feed b1 203.0.113.1",
			"search=203.0.113.9":             "5 entered list feed b1 203.0.113.9, 7 block lifted b1, 8 left list feed 203.0.113.9",
			"search=203.0.113.9&since=150s":  "", // the list was not in use any more
			"search=198.51.100.1&until=2m":   "",

			"search=203.0.113.6/31": "3 entered list feed b1 203.0.113.7, 5 entered list feed b1 203.0.113.6, 6 left list feed b1 203.0.113.6/31",
			"vm=web":                ofVM, "account=acct-1": ofVM, "vm=db": "",
			"": "2 block added b1, 7 block lifted b1",
		} {
			b.expectLists(query, want)
		}
		got, _ := b.get("search=203.0.113.7", "root")
		if left := got.Items[0]; details(&left) != "203.0.113.7, as part of 203.0.113.0/28" || left.Actor != "user:staff" {
			t.Errorf("the last change is %+v", left)
		}
	})
}

func TestPagesHaveEachMomentOfAListOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		aNightOfLists(b)
		for _, query := range []string{"search=203.0.113.0/24", "search=192.0.0.0/3", "vm=web", "search=203.0.113.1&since=510s"} {
			for limit := 1; limit < 4; limit++ {
				whole, _ := b.get(query, "root")
				all, _ := b.get(fmt.Sprintf("%s&limit=%d", query, limit), "root")
				if len(all.Items) > limit+1 {
					t.Errorf("%s: a page of %d has %d moments", query, limit, len(all.Items))
				}
				for all.Next != nil {
					time.Sleep(time.Millisecond) // a relative since moves
					page, _ := b.get(fmt.Sprintf("%s&limit=%d&cursor=%s", query, limit, url.QueryEscape(*all.Next)), "root")
					all.Append(page)
				}
				if len(whole.Items) < 3 || summary(all) != summary(whole) || ofLists(all) != ofLists(whole) {
					t.Errorf("%s in pages of %d: %q\nwant %q", query, limit, summary(all), summary(whole))
				}
			}
		}
	})
}

func TestANewNodeAsksOthersAndSaysWhatNoneKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.Admit("n2")
		older := b.startNode()
		aNightOfLists(b)
		b.startNode()
		b.expectLists("search=203.0.113.7&since=10m", "feed unknown 0-9") // n2 has an older release, which does not answer
		b.expectLists("search=203.0.113.7&since=7m&until=4m", "feed unknown 3-6")
		b.Set(func() { b.Peers["n2"].Answers = older.Answers })
		b.expectLists("search=203.0.113.7&since=10m", visitorsNight)
		b.Set(func() { b.Peers["n2"].Down = true })
		b.expectLists("search=203.0.113.7&since=10m", "feed unknown 0-9")
	})
}

func TestAFilterIsInTheHistoryOfItsFormerSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.get("address=198.18.0.1", "root")
		b.putList("pests", "203.0.113.7/32", "192.0.2.8/32")
		b.later(fsm.AddBlock{Target: fsm.Target{ToVM: "vm-1"}, Terms: fsm.Terms{From: &fsm.Senders{List: "pests"}}})
		b.putList("pests", "203.0.113.8/32")
		var five []netip.Prefix
		for i := range 5 {
			five = append(five, netip.MustParsePrefix(fmt.Sprintf("198.51.100.%d/32", i+1)))
		}
		b.later(fsm.PatchBlock{ID: "b1", From: &fsm.Senders{Prefixes: five}})
		b.get("address=198.18.0.1", "root")
		b.later(fsm.PatchBlock{ID: "b1", From: &fsm.Senders{Prefixes: five[:1]}})
		b.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "acct-2"})
		for query, want := range map[string]string{
			"search=203.0.113.7":  "1 entered list pests 203.0.113.7, 2 protection added b1, 3 left list pests b1 203.0.113.7",
			"search=203.0.113.8":  "3 entered list pests b1 203.0.113.8, 4 protection changed b1",
			"search=198.51.100.5": "4 protection changed b1, 5 protection changed b1",
			"vm=db":               "1 entered list pests 192.0.2.8, 2 protection added b1, 3 left list pests b1 192.0.2.8",
			"account=acct-2":      "",
		} {
			b.expectLists(query, want)
		}
		got, _ := b.get("search=198.51.100.5", "root")
		const all = "no packets from 198.51.100.1, 198.51.100.2, 198.51.100.3, 198.51.100.4, 198.51.100.5, reason manual"
		if text := details(&got.Items[1]); text != all {
			t.Errorf("the filter is shown as %q", text)
		}
	})
}

func TestTimeToPayIsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.later(fsm.AddBlock{Target: fsm.Target{Account: "acct-1"}, Reason: fsm.ReasonUnpaid})
		b.later(fsm.GrantExemption{Subject: fsm.Target{Account: "acct-1"}, From: fsm.Cause{Reason: fsm.ReasonUnpaid}, Duration: time.Hour})
		returns := time.Now().Add(time.Hour)
		b.later(fsm.LiftBlock{ID: "b1"})
		b.expectLists("vm=web", "1 block added b1, 2 block paused b1, 3 block lifted b1")
		if got, _ := b.get("vm=web&until=30s", "root"); !got.Items[0].Until.Equal(returns) {
			t.Errorf("the pause is %+v", got.Items[0])
		}
	})
}

func TestLettingAnAddressInIsNoChangeForTheRestOfItsList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.get("address=198.18.0.1", "root")
		b.putList("feed", "203.0.113.0/24")
		b.later(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Reason: fsm.ReasonAttack})
		before, _ := b.get("address=203.0.113.9", "look")
		other := fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.7/32")}
		b.later(fsm.GrantExemption{Subject: other, From: fsm.Cause{Reason: fsm.ReasonAttack}})
		b.expectLists("address=203.0.113.9", ofLists(before))
		if got, _ := b.get("address=203.0.113.7", "look"); len(got.Items) != len(before.Items)+1 || got.Items[0].Exemption == nil {
			t.Errorf("the exempt address has %s", summary(got))
		}
	})
}
