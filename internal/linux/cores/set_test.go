package cores

import (
	"slices"
	"testing"
)

func TestSets(t *testing.T) {
	for _, c := range []struct {
		set        []int
		mask, list string
	}{
		{nil, "0", ""},
		{[]int{0}, "1", "0"},
		{[]int{0, 1, 3}, "b", "0-1,3"},
		{[]int{31, 32, 33}, "3,80000000", "31-33"},
		{[]int{0, 64}, "1,00000000,00000001", "0,64"},
	} {
		mask, list := Mask(c.set), List(c.set)
		if mask != c.mask || list != c.list {
			t.Errorf("%v: %s and %s, want %s and %s", c.set, mask, list, c.mask, c.list)
		}
		ofMask, err := ParseMask("00000000," + mask + "\n")
		ofList, bad := ParseList(list + "\n")
		if err != nil || bad != nil || !slices.Equal(ofMask, c.set) || !slices.Equal(ofList, c.set) {
			t.Errorf("%v: read back as %v and %v: %v %v", c.set, ofMask, ofList, err, bad)
		}
	}
	for _, bad := range []string{"", "x", "-1"} {
		if got, err := ParseMask(bad); err == nil {
			t.Errorf("mask %q: %v", bad, got)
		}
	}
	for _, bad := range []string{"(null)", "3-1", "0-99999999", "-1"} {
		if got, err := ParseList(bad); err == nil {
			t.Errorf("list %q: %v", bad, got)
		}
	}
}
