package ledger

import (
	"slices"
	"time"

	"github.com/palisade/palisade/internal/node/filestore"
)

// rowsWhere returns those of Rows that keep selects. It is for a few VMs, and copies only their rows.
func (e *Extract) rowsWhere(since time.Time, keep func(vm, owner string) bool) (rows []Row) {
	from := since.UnixMilli()
	for i := range e.pages {
		page, counts := &e.pages[i], e.counts(i)
		for j := range page.Rows {
			if r := &page.Rows[j]; r.From >= from && keep(r.VM, r.Owner) && counts(r.VM) {
				rows = append(rows, *r)
			}
		}
	}
	return rows
}

// RowsOfVMs is RowsSince for a few VMs.
func (rd *Reader) RowsOfVMs(dir *filestore.Dir, since time.Time, vms []string) *RowsAnswer {
	return rd.rows(dir, RowsQuestion{VMs: vms, Since: since})
}

// RowsOfAccount is RowsSince for the rows that can be billed to an account: its own, and those without an owner.
func (rd *Reader) RowsOfAccount(dir *filestore.Dir, since time.Time, account string) *RowsAnswer {
	return rd.selectRows(dir, since, func(_, owner string) bool { return owner == account || owner == "" })
}

// selectRows is RowsSince for the rows and gaps that keep selects.
func (rd *Reader) selectRows(dir *filestore.Dir, since time.Time, keep func(vm, owner string) bool) *RowsAnswer {
	e, err := rd.Extract(dir, since)
	if err != nil {
		return nil
	}
	gaps := slices.DeleteFunc(rd.gapsSince(e, since), func(g Gap) bool { return !keep(g.VM, g.Owner) })
	return &RowsAnswer{Rows: rd.withFirstOwners(e.rowsWhere(since, keep)), Gaps: gaps, Damaged: e.damaged}
}
