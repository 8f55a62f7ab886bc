package lookup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestLaterPagesShareASelection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		var listings Listings[int]
		computed, caller := 0, api.Caller{}
		want := func(why, consistency string, query any, cursor string, selection int) {
			t.Helper()
			listing := NewListing(&caller, f.View(), api.ReadInput{Consistency: consistency}, query)
			if got := listings.Get(listing, cursor, func() int { computed++; return computed }); got != selection {
				t.Errorf("%s has selection %d, want %d", why, got, selection)
			}
		}
		want("the first page", "local", "a", "", 1)
		want("the second page", "local", "a", "2", 2)
		want("another query", "local", "b", "2", 3)
		want("a strong read", "strong", "a", "2", 4)
		f.Apply(fsm.DeclareVM{ID: "web"})
		want("the third page", "local", "a", "3", 2)
		want("a strong read after a write", "strong", "a", "3", 5)
		want("a new first page", "local", "a", "", 6)
		want("its second page", "local", "a", "2", 7)
		time.Sleep(listingAge + time.Second)
		want("a late page", "local", "a", "3", 8)
		for i, other := range []api.Caller{{Actor: "token:shop"}, {Scope: fsm.ScopeBilling}, {Session: &fsm.Session{}}} {
			caller = other
			want("another caller", "local", "a", "3", 9+i)
		}
		for i := range 2 * maxListings {
			want("one of many queries", "local", i, "2", 12+i)
		}
		if len(listings.selections) > maxListings {
			t.Errorf("%d selections are kept", len(listings.selections))
		}
	})
}
