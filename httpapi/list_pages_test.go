package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestLongListsAreNotSelectedForEachPage adds an item after each page, so that each new selection shows as a new total.
func TestLongListsAreNotSelectedForEachPage(t *testing.T) {
	for _, list := range []string{
		"accounts?all=true", "accounts?all=true&sort=vms&order=desc", "vms?sort=owner", "vms?search=vm&order=desc",
		"blocks?reason=abuse&order=desc", "blocks?search=client&order=desc",
	} {
		synctest.Test(t, func(t *testing.T) {
			const items = 20
			f, number := newFleet(t), 100
			add := func() {
				number++
				id := fmt.Sprint("vm-", number)
				f.Apply(fsm.DeclareVM{ID: id, Owner: fmt.Sprint("client-", number)})
				f.Apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Reason: "abuse"})
			}
			for range items {
				add()
			}
			s := newServer(t, f)
			var totals []int
			listed := map[string]bool{}
			for cursor := new(""); cursor != nil && len(totals) < items; add() {
				res := s.do(t, request{method: http.MethodGet, path: "/v1/" + list + "&limit=3&cursor=" + *cursor})
				page := decode[wire.CountedPage[struct{ ID string }]](t, res, http.StatusOK)
				for _, item := range page.Items {
					listed[item.ID] = true
				}
				totals, cursor = append(totals, page.Total), page.Next
			}
			if len(listed) < items || !slices.Equal(slices.Compact(slices.Clone(totals)), []int{items, items + 1}) {
				t.Errorf("%s has %d items, and the totals %v; want only two selections", list, len(listed), totals)
			}
		})
	}
}

func TestALaterPageShowsCurrentVMs(t *testing.T) {
	f := newFleet(t)
	for _, id := range []string{"a", "b", "c"} {
		f.Apply(fsm.DeclareVM{ID: id, Name: id})
	}
	s := newServer(t, f)
	second := listed(t, s, "sort=name&limit=1&cursor="+*listed(t, s, "sort=name&limit=1").Next)
	f.Apply(fsm.DeclareVM{ID: "c", Name: "c", Owner: "42"})
	if third := listed(t, s, "sort=name&limit=1&cursor="+*second.Next); third.Items[0].Owner != "42" || third.Next != nil {
		t.Errorf("the last page is %+v, want the VM's new owner", third)
	}
}
