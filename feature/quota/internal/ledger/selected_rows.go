package ledger

import (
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
