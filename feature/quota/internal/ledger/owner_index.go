package ledger

import (
	"cmp"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/state"
)

// An invoice asks for the rates of some lines at a time. Each question must read only the rows of these lines' accounts, or the invoice
// takes quadratic time.

// OnlyOf limits Rows and EachRates to the rows of some accounts, and those without an owner of some VMs.
func (e *Extract) OnlyOf(accounts, vms []string) {
	owners := []rowOwner{}
	for _, account := range accounts {
		owners = append(owners, rowOwner{account: account})
	}
	for _, vm := range vms {
		owners = append(owners, rowOwner{vm: vm})
	}
	slices.SortFunc(owners, rowOwner.compare)
	e.owners = slices.Compact(owners)
}

// rowOwner is the account of a row, or else its VM.
type rowOwner struct{ account, vm string }

func (o rowOwner) compare(other rowOwner) int {
	return cmp.Or(cmp.Compare(o.account, other.account), cmp.Compare(o.vm, other.vm))
}

func ownerOf(k state.RowKey) rowOwner {
	if k.Owner == "" {
		return rowOwner{vm: k.VM}
	}
	return rowOwner{account: k.Owner}
}

// closedSums are the sums of a page that no longer changes.
type closedSums struct {
	sums
	byOwner ownerIndex

	ended  sync.Once
	booked time.Time
}

// end returns lastBooking.
func (s *closedSums) end() time.Time {
	s.ended.Do(func() { s.booked = s.lastBooking() })
	return s.booked
}

// ownerIndex has the positions of each owner's rows. Its first user fills it.
type ownerIndex struct {
	filled    sync.Once
	positions map[rowOwner][]int
}

func (r Row) owner() rowOwner { return ownerOf(r.RowKey) }

func (r RowRates) owner() rowOwner { return ownerOf(r.RowKey) }

// ofOwners iterates in order over the rows of some owners, which are sorted; over all rows if owners is nil. index may be nil.
func ofOwners[T interface{ owner() rowOwner }](rows []T, index *ownerIndex, owners []rowOwner) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		if index == nil || owners == nil {
			for i := range rows {
				if _, found := slices.BinarySearchFunc(owners, rows[i].owner(), rowOwner.compare); (found || owners == nil) && !yield(&rows[i]) {
					return
				}
			}
			return
		}
		index.filled.Do(func() {
			index.positions = map[rowOwner][]int{}
			for i := range rows {
				index.positions[rows[i].owner()] = append(index.positions[rows[i].owner()], i)
			}
		})
		var positions []int
		for _, owner := range owners {
			positions = append(positions, index.positions[owner]...)
		}
		slices.Sort(positions)
		for _, i := range positions {
			if !yield(&rows[i]) {
				return
			}
		}
	}
}
