package ledger

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/state"
)

func TestAnExtractOfSomeOwnersHasAllTheirRows(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	owner := func() string { return []string{"", "ann", "bob", "cy", "dee"}[random.IntN(5)] }
	var pages []extractPage
	for _, index := range []*ownerIndex{{}, {}, nil} {
		page := extractPage{sums: &sums{}, byOwner: index, open: index == nil}
		for vm := range 30 {
			page.Rows = append(page.Rows, Row{RowKey: state.RowKey{VM: strconv.Itoa(vm), Owner: owner(), From: 1}})
		}
		pages = append(pages, page)
	}
	for range 100 {
		e, owners := &Extract{pages: pages}, []string{owner(), owner(), owner()}[:random.IntN(4)]
		vms := []string{strconv.Itoa(random.IntN(30)), strconv.Itoa(random.IntN(30))}[:random.IntN(3)]
		want := slices.DeleteFunc(e.Rows(time.Time{}), func(r Row) bool {
			return r.Owner == "" && !slices.Contains(vms, r.VM) || r.Owner != "" && !slices.Contains(owners, r.Owner)
		})
		if e.OnlyOf(owners, vms); !slices.Equal(e.Rows(time.Time{}), want) {
			t.Fatalf("the rows of %q are %v, want %v", owners, e.Rows(time.Time{}), want)
		}
	}
}
