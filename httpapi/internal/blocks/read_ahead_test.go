package blocks

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestAheadKeepsTheOrderAndEndsWithItsLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		computed, ended := 0, false
		numbers := func(yield func(int) bool) {
			for computed++; yield(computed); computed++ {
			}
			ended = true
		}
		var got []int
		for n := range ahead(numbers, 10) {
			if got = append(got, n); n == 3 {
				synctest.Wait()
				if computed != 14 { // ten wait in the queue, and one for room in it
					t.Errorf("%d values were computed when the third was used", computed)
				}
				break
			}
		}
		if !slices.Equal(got, []int{1, 2, 3}) || !ended {
			t.Errorf("got %v; the sequence has ended: %t", got, ended)
		}
	})
}

func TestAheadPassesAPanicOn(t *testing.T) {
	defer func() {
		if v := recover(); !strings.Contains(fmt.Sprint(v), "a bug") {
			t.Errorf("recovered %v", v)
		}
	}()
	for range ahead(func(func(int) bool) { panic("a bug") }, 1) {
		t.Error("there is a value")
	}
}
