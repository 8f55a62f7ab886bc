package when

import (
	"testing"
)

func TestTheNameOfADayIncludesItInAnExemption(t *testing.T) {
	checkTimes(t, Through, map[string][]string{
		"2027-01-02T00:00:00+01:00": {"friday", "пятница", "2027-01-02", "2 Jan", "Sat 2 Jan"},
		"2027-01-02T00:00:00Z":      {"friday UTC"},
		"2027-01-01T09:00:00+01:00": {"friday 9am"},
		"2026-12-30T00:00:00+01:00": {"today", "tuesday"},
		"2026-12-31T00:00:00+01:00": {"tomorrow"},
		"2027-01-06T00:00:00+01:00": {"next tuesday"},
		"2026-12-31T15:30:00+01:00": {"2 days"},
	})
}
