package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// hasPast sets the peaks of the last days, beginning with yesterday. They repeat.
func (b *bed) hasPast(days int, peaks ...float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n := range days {
		b.days = append(b.days, usage.Day{Begin: time.Now().AddDate(0, 0, -1-n), Counted: usage.DayLength, Peak: peaks[n%len(peaks)]})
	}
}

// accuse examines a claim about ten minutes ago, or about e.first. Without an address, it is about vm-9.
func (b *bed) accuse(kind string, e examination) record.AbuseReport {
	b.t.Helper()
	d := &desk{node: featuretest.Node(b, feature.Node{})}
	e.registry, e.leader = &registry{view: b.View(), history: d.past.Read(b.View()), now: time.Now()}, "n1"
	if !e.address.IsValid() {
		e.address = netip.MustParseAddr("192.0.2.9")
	}
	if e.first.IsZero() {
		e.first = time.Now().Add(-10 * time.Minute)
	}
	e.last = e.first
	f, err := d.examine(b.t.Context(), kind, e)
	if err != nil {
		b.t.Fatal(err)
	}
	return record.AbuseReport{Finding: f}
}

func TestWhatConfirmsAReport(t *testing.T) {
	const yes, no, open = incident.Confirmed, incident.NotSeen, incident.NotMeasurable
	weekly, steady := []float64{5, 5, 5, 5, 5, 5, 900}, []float64{40}
	start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // of virtual time
	abuse := incident.Incident{Kind: "report_mail", Began: start.AddDate(0, 0, -7), Ended: new(start.AddDate(0, 0, -6))}
	abuse.Case = &incident.Case{Check: yes, From: abuse.Began}
	mailing := incident.Incident{Kind: "mail", Began: start.Add(-time.Hour), Peak: 300}
	for name, c := range map[string]struct {
		days  int
		peaks []float64
		rate  float64
		claim claim
		had   incident.Incident
		want  incident.Check
		why   string
	}{
		"new and busy":           {rate: 200, want: open, why: "too little of its past"},
		"new, above its ceiling": {rate: 400, want: yes, why: "reaches the VM's threshold"},
		"new, with an incident":  {rate: 200, had: mailing, want: yes, why: "had an incident"},
		"a raised ceiling":       {rate: 200, had: incident.Incident{Kind: "mail", Began: mailing.Began, Peak: 299}, want: open},
		"less than a week":       {days: 6, peaks: weekly, rate: 200, want: open, why: "too little of its past"},
		"the seller's past":      {days: 30, peaks: steady, rate: 200, claim: claim{address: netip.MustParseAddr("192.0.2.3")}, want: open},
		"unusual":                {days: 30, peaks: steady, rate: 200, want: yes, why: "up to 200 were normal"},
		"a newsletter":           {days: 30, peaks: weekly, rate: 900, had: mailing, want: open, why: "up to 4500 were normal"},
		"abuse since yesterday":  {days: 14, peaks: []float64{0: 900, 13: 5}, rate: 900, want: yes, why: "up to 25 were normal"},
		"abuse a week ago":       {days: 30, peaks: []float64{6: 900, 29: 5}, rate: 900, had: abuse, want: yes, why: "up to 25 were"},
		"a few":                  {days: 30, peaks: []float64{0}, rate: 5, want: no, why: "a tenth"},
		"a counted port":         {rate: 900, claim: claim{port: 587}, want: yes},
		"another port, idle":     {claim: claim{port: 2525}, want: open, why: "(2525)"},
		"another port, busy":     {rate: 900, claim: claim{port: 2525, first: start}, want: open, why: "(2525)"},
		"vague, busy":            {rate: 900, claim: claim{vague: true, first: start}, want: open, why: whyVague},
		"vague, idle":            {claim: claim{vague: true}, want: no, why: whyVague},
	} {
		t.Run(name, func(t *testing.T) {
			inBed(t, func(t *testing.T, b *bed) {
				b.hasPast(c.days, c.peaks...)
				b.connects("vm-3", time.Time{}, c.rate)
				b.connects("vm-9", time.Time{}, c.rate)
				c.had.VM, c.had.Owner = "vm-9", "alice"
				b.Apply(fsmtest.PutObject(incident.Object, "earlier", c.had, 0))
				r := b.accuse("mail", examination{claim: c.claim})
				time.Sleep(window)
				i := b.caseOf(r)
				if r.Result != string(c.want) || i.Case.Check != c.want || !strings.Contains(r.Why, c.why) ||
					!strings.Contains(i.CheckText(), r.Why) {
					t.Errorf("%s: %s; its case is %s", r.Result, r.Why, i.CheckText())
				}
			})
		})
	}
}

func TestWhichReportsTheirCaseConfirmsLater(t *testing.T) {
	fleet, now := apitest.New(t), time.Now()
	confirmed := &incident.Case{Check: incident.Confirmed, From: now.Add(-window), To: now}
	fleet.Apply(shared.Incidents.Put("c1", incident.Incident{VM: "vm-1", Kind: "report_mail", Case: confirmed}, nil))
	for name, c := range map[string]struct {
		change func(*record.AbuseReport)
		want   incident.Check
	}{
		"it came before the counts":  {func(*record.AbuseReport) {}, incident.Confirmed},
		"it came after them":         {func(r *record.AbuseReport) { r.Received = now.Add(window + time.Second) }, incident.NotMeasurable},
		"its port is not counted":    {func(r *record.AbuseReport) { r.Why = whyOtherPort + " (2525)" }, incident.NotMeasurable},
		"its time is vague":          {func(r *record.AbuseReport) { r.Why = whyVague }, incident.NotMeasurable},
		"a person has decided":       {func(r *record.AbuseReport) { r.DecidedBy = "user:ann" }, incident.NotMeasurable},
		"its time is after the case": {func(r *record.AbuseReport) { r.At = now.Add(time.Second) }, incident.NotMeasurable},
	} {
		var r record.AbuseReport
		r.Case, r.Result, r.At, r.Received = "c1", string(incident.NotMeasurable), now, now
		c.change(&r)
		if update(fleet.View(), &r); r.Result != string(c.want) {
			t.Errorf("%s: %s, want %s", name, r.Result, c.want)
		}
	}
	var r record.AbuseReport
	r.Case, r.Result, r.Why, r.At, r.Received = "c1", string(incident.Confirmed), "its own count", now, now
	if update(fleet.View(), &r); r.Why != "its own count" {
		t.Errorf("a confirmed report has lost its own evidence: %q", r.Why)
	}
}

func TestSendersConfirmOnlyWhatIsAboveNormal(t *testing.T) {
	for _, c := range []struct{ days, normal, rate, needed int }{{0, 0, 200, 0}, {30, 100, 100, 0}, {30, 100, 200, 3}, {30, 600, 1200, 6}} {
		inBed(t, func(t *testing.T, b *bed) {
			b.hasPast(c.days, float64(c.normal))
			b.connects("vm-9", time.Time{}, float64(c.rate))
			for n := range 16 {
				domains := n/2 + 1
				r := b.accuse("mail", examination{reporter: fmt.Sprintf("reader@mx%d.provider%d.example", n, domains)})
				if i, want := b.caseOf(r), c.needed > 0 && domains >= c.needed; i.Founded() != want || (r.Result == "confirmed") != want {
					t.Fatalf("%+v, after %d domains: %s", c, domains, i.CheckText())
				}
			}
		})
	}
}

func TestACleanServerGetsItsCaseClosed(t *testing.T) {
	for name, c := range map[string]struct {
		rate                  float64
		blocked, older, clean bool
	}{
		"normal on trial":          {rate: 100, clean: true},
		"spam on trial":            {rate: 400},
		"blocked retries":          {rate: 400, blocked: true, clean: true},
		"blocked spam":             {rate: 1200, blocked: true},
		"a case of an older build": {rate: 100, older: true},
	} {
		inBed(t, func(t *testing.T, b *bed) {
			b.hasPast(30, 100)
			b.connects("vm-9", time.Time{}, 1200)
			r := b.accuse("mail", examination{})
			if i := b.caseOf(r); c.older {
				i.Case = &incident.Case{Check: incident.Confirmed}
				b.Apply(fsmtest.PutObject(incident.Object, r.Case, i, 0))
			}
			b.connects("vm-9", time.Now(), c.rate)
			if c.blocked {
				b.Apply(fsmtest.PutObject(shared.ResponseName, r.Case, shared.Response{Blocks: []string{"b1"}}, 0))
			} else {
				b.Apply(fsmtest.PutObject(customers.KindFixed.Name(), r.Case, customers.Fixed{At: time.Now()}, 0))
			}
			time.Sleep(65 * time.Minute)
			if i := b.caseOf(r); (i.Ended != nil) != c.clean || i.Case.Returned.IsZero() != (c.clean || c.blocked) {
				t.Errorf("%s: ended %v, %+v", name, i.Ended, i.Case)
			}
		})
	}
}

func TestAGapAcquitsNobody(t *testing.T) {
	view, now := apitest.New(t).View(), time.Now()
	at := func(minute int) time.Time { return now.Add(time.Duration(minute-60) * time.Minute) }
	for _, kind := range []string{"mail", "flood"} {
		for resumed, want := range map[int]incident.Check{2: incident.NotSeen, 3: incident.NotMeasurable} {
			known := evidence{view: view, now: now, span: usage.Span{Kind: kind, From: at(0), To: at(5)}, answers: []usage.Activity{
				{Ceiling: 5, Steps: []usage.Step{{Begin: at(resumed), End: at(30)}}},
				{Ceiling: 5, Steps: []usage.Step{{Begin: at(-30), End: at(2)}}},
			}}
			if m := known.measure(baseline{}); m.Check != want {
				t.Errorf("%s, counted again from minute %d: %+v", kind, resumed, m)
			}
		}
	}
}

func TestACaseHasItsPages(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.accuse("child_abuse", examination{pages: []string{"a"}})
		b.accuse("phishing", examination{pages: []string{"a", strings.Repeat("x", maxPageBytes+1), "b"}})
		r := b.accuse("phishing", examination{pages: strings.Fields("b c d e f")})
		if pages, _ := fsmtest.GetObject[customers.Pages](b.View(), customers.KindPages.Name(), r.Case); strings.Join(pages.URLs, "") != "abcde" {
			t.Errorf("the pages are %q", pages.URLs)
		}
		b.Apply(fsm.DeleteObject{Kind: incident.Object, ID: r.Case})
		time.Sleep(time.Minute)
		if left := slices.Collect(b.View().Objects(customers.KindPages.Name())); len(left) > 0 {
			t.Errorf("these pages are left: %+v", left[0])
		}
	})
}
