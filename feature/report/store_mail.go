package report

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/palisade/palisade/feature/report/internal/record"
)

// intake checks and stores the reports of one mail.
type intake struct {
	admission
	holders  *registry
	common   record.WholeReport
	original *original // nil if it is not kept, or once it is stored
}

// storeAll returns the first report. That one has the id of the mail and is stored last, so a mail that was taken only in part is read
// again. A row of a table that finds no room does not hold up the others.
func (in *intake) storeAll(ctx context.Context, readings []reading) (record.AbuseReport, error) {
	if in.original != nil {
		in.originalBytes = storedSize(len(in.original.Data))
	}
	var r record.WholeReport
	var refused error
	for i, one := range slices.Backward(readings) {
		r = reportOf(in.common, &one)
		if i > 0 {
			r.ID += "-" + idOf([]byte(r.Address + r.Why))[:8]
		}
		if known, _ := in.desk.store.get(in.dir, r.ID); known != nil { // storing it finds the same error
			continue
		}
		if one.finding == nil {
			e := examination{registry: in.holders, claim: one.claim, margin: clockError, leader: in.leader}
			if err := in.desk.check(ctx, &r, e); err != nil {
				return r.AbuseReport, err
			}
		}
		if i == 0 && refused != nil {
			break
		}
		err := in.storeOne(&r)
		if err != nil && !errors.Is(err, errFull) {
			return r.AbuseReport, err
		}
		refused = cmp.Or(refused, err)
	}
	return r.AbuseReport, refused
}

// storeOne stores a report, and with the first one the original. So a refused mail takes no space and evicts nothing.
func (in *intake) storeOne(r *record.WholeReport) error {
	if err := in.admit(r); err != nil {
		return err
	}
	if err := in.audit(); err != nil {
		return err
	}
	if in.original != nil {
		dir, err := in.desk.originals.files.Own()
		if err != nil {
			return err
		}
		if err := in.desk.originals.put(dir, in.common.ID, in.original, isNoise(&r.AbuseReport)); err != nil {
			return err
		}
		in.original = nil
	}
	return in.desk.store.add(in.dir, r)
}
