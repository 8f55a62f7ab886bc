package series

import (
	"fmt"
	"testing"
	"time"
)

func TestARingSurvivesClocksThatAreSet(t *testing.T) {
	at := func(n int) time.Time { return time.Unix(1_700_000_000, 0).Add(time.Duration(n) * time.Second) }
	r := Ring[int]{Step: time.Second, Size: 5}
	for _, c := range []struct {
		end  int
		want string
	}{
		{1, "[1]"}, {2, "[1 2]"}, {5, "[1 2 0 0 5]"}, {6, "[2 0 0 5 6]"}, {6, "[2 0 0 5 6]"}, {4, "[2 0 4]"}, {5, "[2 0 4 5]"}, {99, "[99]"},
		{3, "[3]"}, {4, "[3 4]"},
	} {
		r.Add(at(c.end), c.end)
		if got := fmt.Sprint(r.Items); got != c.want || !r.End.Equal(at(c.end)) || r.At(at(c.end)) != c.end || r.At(at(c.end+1)) != 0 ||
			r.At(at(c.end-50)) != 0 {
			t.Errorf("after %d: %s, want %s", c.end, got, c.want)
		}
	}
}

// TestOldStepsAreDroppedCheaply: in a full ring, a new step does not move all others.
func TestOldStepsAreDroppedCheaply(t *testing.T) {
	r := Ring[int]{Step: time.Second, Size: 100}
	at, moved := time.Unix(1_700_000_000, 0), 0
	for i := range 1000 {
		var newest *int
		if n := len(r.Items); n > 0 {
			newest = &r.Items[n-1]
		}
		at = at.Add(time.Second)
		r.Add(at, i)
		if n := len(r.Items); n > 1 && newest != &r.Items[n-2] {
			moved++
		}
	}
	if len(r.Items) != r.Size || r.Items[0] != 900 || moved > 60 {
		t.Errorf("%d steps from %d on, moved %d times", len(r.Items), r.Items[0], moved)
	}
}
