package notify

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestWhatARuleWants(t *testing.T) {
	lift := Occurrence{Type: blockLifted, Kind: "unpaid", By: "user:ann", Owner: "acct", Node: "n1"}
	mail := Occurrence{Type: incidentBegun, Kind: "mail", Owner: "acct", Node: "n1"}
	for _, c := range []struct {
		rule  Rule
		event Occurrence
		want  bool
	}{
		{Rule{Events: []string{"block_lifted"}}, lift, true},
		{Rule{Events: []string{"block_set"}}, lift, false},
		{Rule{Events: []string{"block_lifted:unpaid"}}, lift, true},
		{Rule{Events: []string{"block_lifted:abuse"}}, lift, false},
		{Rule{Events: []string{"block_lifted"}, By: []string{"user", "unix"}}, lift, true},
		{Rule{Events: []string{"block_lifted"}, By: []string{"user:ann"}}, lift, true},
		{Rule{Events: []string{"block_lifted"}, By: []string{"token", "user:bob"}}, lift, false},
		{Rule{Events: []string{"block_lifted"}, Owners: []string{"acct"}, Nodes: []string{"n1"}}, lift, true},
		{Rule{Events: []string{"block_lifted"}, Owners: []string{"other"}}, lift, false},
		{Rule{Events: []string{"incident:mail"}, By: []string{"user"}}, mail, true},
		{Rule{Events: []string{"incident"}, Nodes: []string{"n2"}}, mail, false},
	} {
		if got := c.rule.matches(&c.event); got != c.want {
			t.Errorf("%+v wants %s: %v, want %v", c.rule, c.event.Type, got, c.want)
		}
	}
}

// TestTheEndOfABlockConcernsWhoSetIt: a rule for the blocks of a caller also covers the end of one that nobody has lifted, as the example
// for a billing system in docs/guides/messages.md needs.
func TestTheEndOfABlockConcernsWhoSetIt(t *testing.T) {
	b := newBed(t)
	block := *b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct"}}).Block
	block.Actor, block.LiftedBy = "user:ann", fsm.ByDueTime
	e := new(finder).ofBlock(b.View(), &block, fsm.EventBlockEnded)
	for by, want := range map[string]bool{"user": true, "user:ann": true, "schedule": true, "unix": false, "user:bob": false} {
		if got := (&Rule{Events: []string{blockLifted, blockEnded}, By: []string{by}}).matches(e); got != want {
			t.Errorf("a rule for blocks by %s matches: %v, want %v", by, got, want)
		}
	}
}

func TestHoursOfARule(t *testing.T) {
	for _, c := range []struct {
		hours, at string
		want      bool
	}{
		{"", "03:00", true}, {"08:00-20:00", "08:00", true}, {"08:00-20:00", "19:59", true}, {"08:00-20:00", "20:00", false},
		{"08:00-20:00", "07:59", false},
		{"20:00-08:00", "23:00", true}, {"20:00-08:00", "07:59", true}, {"20:00-08:00", "12:00", false},
	} {
		at, err := time.Parse(clock, c.at)
		if err != nil {
			t.Fatal(err)
		}
		if got := (&Rule{Hours: c.hours}).open(at); got != c.want {
			t.Errorf("%q is open at %s: %v, want %v", c.hours, c.at, got, c.want)
		}
	}
}

func TestDaysOfARule(t *testing.T) {
	for _, c := range []struct {
		days, hours, at string
		want            bool
	}{
		{"mon-fri", "", "Fri 23:59", true}, {"mon-fri", "", "Sat 00:00", false},
		{"sat,sun", "", "Sun 12:00", true}, {"fri-mon", "", "Sun 12:00", true},
		{"fri-mon", "", "Tue 12:00", false}, {"Fri", "20:00-08:00", "Sat 07:00", true}, {"fri", "20:00-08:00", "Fri 07:00", false},
	} {
		monday := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
		for day := range 7 {
			for hour := range 24 {
				for _, minute := range []int{0, 59} {
					at := monday.AddDate(0, 0, day).Add(time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute)
					if r := (Rule{Days: c.days, Hours: c.hours}); at.Format("Mon 15:04") == c.at && r.open(at) != c.want {
						t.Errorf("%+v is open at %s: %v", r, c.at, !c.want)
					}
				}
			}
		}
	}
}

func TestWhenTheStateIsTold(t *testing.T) {
	moscow, err := time.LoadLocation("Europe/Moscow")
	if err != nil {
		t.Fatal(err)
	}
	kolkata, err := time.LoadLocation("Asia/Kolkata") // half an hour off the full hours of UTC
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 21, 13, 20, 0, 0, time.UTC)
	for _, c := range []struct {
		rule       Rule
		zone       *time.Location
		want, kind string
	}{
		{Rule{Events: []string{hourly}}, moscow, "2026-12-21 13:00", hourly},
		{Rule{Events: []string{hourly}}, kolkata, "2026-12-21 12:30", hourly},
		{Rule{Events: []string{hourly}, Hours: "08:00-16:00"}, moscow, "0001-01-01 00:00", ""},
		{Rule{Events: []string{daily}}, time.UTC, "2026-12-21 08:00", daily},
		{Rule{Events: []string{daily}}, moscow, "2026-12-21 05:00", daily},
		{Rule{Events: []string{daily}, Hours: "18:30-20:00"}, moscow, "2026-12-20 15:30", daily},
		{Rule{Events: []string{daily}, Days: "tue-sun"}, moscow, "0001-01-01 00:00", ""},
		{Rule{Events: []string{incidentBegun}}, moscow, "0001-01-01 00:00", ""},
	} {
		at, kind := c.rule.lastReport(now.In(c.zone))
		if got := at.UTC().Format("2006-01-02 15:04"); got != c.want || kind != c.kind {
			t.Errorf("%+v in %s: %s at %s, want %s at %s", c.rule, c.zone, kind, got, c.kind, c.want)
		}
	}
}
