package soak

import "testing"

// TestInnocentsMustNotLoseMore: with few moves, one long pause of the machine is not a failure, but a loss in every move is.
func TestInnocentsMustNotLoseMore(t *testing.T) {
	many := func(n, times int) (list []int) {
		for i := range times {
			list = append(list, n+i%3)
		}
		return list
	}
	for _, c := range []struct {
		name          string
		with, without []int
		findings      int
	}{
		{"the same", []int{5, 4, 6}, []int{5, 4, 6}, 0},
		{"one pause of a second", []int{5, 4, 5, 4, 25, 25}, []int{5, 4, 5, 4, 4, 4}, 0},
		{"each move waits for a neighbour to be resolved", []int{27, 28, 26, 27, 29, 27}, []int{5, 4, 5, 4, 4, 4}, 1},
		{"a little more in each of many moves", many(9, 200), many(4, 200), 1},
		{"much more in every tenth of many moves", append(many(4, 180), many(28, 20)...), many(4, 200), 1},
		{"one move while the machine was busy", many(1, 17), many(1, 6), 0},
		{"nothing moved", nil, nil, 0},
	} {
		if got := (loss{perMove: c.with}).worse(loss{perMove: c.without}); len(got) != c.findings {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}
