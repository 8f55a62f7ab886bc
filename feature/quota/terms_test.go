package quota

import (
	"strings"
	"testing"
	"time"
)

func TestPeriods(t *testing.T) {
	at := func(text string) time.Time {
		parsed, err := time.Parse(time.RFC3339, text)
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	for _, c := range []struct {
		day                  int
		zone, now, from, end string
		reset                string
	}{
		{1, "UTC", "2027-01-01T00:00:00Z", "2027-01-01T00:00:00Z", "2027-02-01T00:00:00Z", ""},
		{15, "UTC", "2027-01-14T23:59:59Z", "2026-12-15T00:00:00Z", "2027-01-15T00:00:00Z", ""},
		{31, "UTC", "2027-03-01T00:00:00Z", "2027-02-28T00:00:00Z", "2027-03-31T00:00:00Z", ""},
		{1, "Asia/Kathmandu", "2027-01-31T18:15:00Z", "2027-02-01T00:00:00+05:45", "2027-03-01T00:00:00+05:45", ""},
		{20, "Europe/Berlin", "2027-04-01T00:00:00Z", "2027-03-20T00:00:00+01:00", "2027-04-20T00:00:00+02:00", ""},
		{8, "America/Santiago", "2024-09-10T00:00:00Z", "2024-09-08T01:00:00-03:00", "2024-10-08T00:00:00-03:00", ""}, // it had no midnight
		{1, "UTC", "2027-01-20T00:00:00Z", "2027-01-10T12:00:00Z", "2027-02-01T00:00:00Z", "2027-01-10T12:00:00Z"},
		{1, "UTC", "2027-01-05T00:00:00Z", "2027-01-01T00:00:00Z", "2027-01-10T12:00:00Z", "2027-01-10T12:00:00Z"},
	} {
		q := quota{quotaTerms: quotaTerms{Day: c.day, Zone: c.zone}}
		if c.reset != "" {
			q.Resets = []time.Time{at(c.reset)}
		}
		if p := q.periodAt(at(c.now)); !p.start.Equal(at(c.from)) || !p.end.Equal(at(c.end)) {
			t.Errorf("%+v: from %v to %v", c, p.start, p.end)
		}
	}
}

func TestWhatCounts(t *testing.T) {
	for counts, want := range map[string]uint64{countOut: 3, countIn: 5, countBoth: 8, countLarger: 5} {
		if got := (&quotaTerms{Counts: counts}).counted(traffic{In: 5, Out: 3}); got != want {
			t.Errorf("%s: %d, want %d", counts, got, want)
		}
	}
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]string{
		"500GB": "500 GB", "1.5 TB": "1.5 TB", "1TiB": "1.09 TB", "30mB": "30 MB", "1000GB": "1 TB", "500": "", "5Gb": "", "1,5TB": "", "0GB": "",
	} {
		var s size
		if err := s.UnmarshalText([]byte(text)); (err != nil) != (want == "") || err == nil && s.String() != want {
			t.Errorf("%q is %v, %v; want %q", text, s, err, want)
		}
	}
}

func TestNamesAreNoFormulas(t *testing.T) {
	got := string(asCSV([]quotaPeriod{{Days: []quotaDay{{Day: "2027-01-01", VM: "vm1", Owner: `=HYPERLINK("x",1)`, In: 1, Out: 2}}}}))
	if !strings.HasSuffix(got, `,2027-01-01,vm1,"'=HYPERLINK(""x"",1)",1,2,false,0,0`+"\n") {
		t.Error(got)
	}
}
