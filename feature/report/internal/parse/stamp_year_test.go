package parse

import (
	"testing"
	"time"
)

func TestNearStampsKeepTheirYear(t *testing.T) {
	for days := range 6 { // across New Year
		now := time.Date(2026, 12, 29+days, 6, 49, 0, 0, time.UTC)
		for _, hours := range []int{-362 * 24, -48, 0, 1, 25, 48} {
			want := now.Add(time.Duration(hours) * time.Hour)
			if got, _ := stampIn(want.Format(time.Stamp), now, zone{}); !got.first.Equal(want) {
				t.Errorf("at %s, %s was read as %s", now, want, got.first)
			}
		}
	}
}
