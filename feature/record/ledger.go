package record

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/internal/loop"
)

const (
	ledgerLoop  = "public traffic"
	ledgerEvery = 5 * time.Minute
)

// rowSet is a set of rows with their sums, so a row that has grown is no longer in it.
type rowSet map[usage.Row]bool

// copyLedger writes all rows of this node's ledger, and then those that change. It returns after a day, so that the next call also repairs
// a database that was restored from a dump between two writes.
func (r *recorder) copyLedger(ctx context.Context, db *sql.DB) error {
	var written rowSet
	for began, pause := time.Now(), time.Duration(0); loop.Sleep(ctx, pause) && time.Since(began) < day; {
		rows, err := r.readLedger(ctx)
		r.state.set(ledgerLoop, err)
		if err != nil { // not returned: connecting again would clear the error before it is reported as a problem
			pause = retryPause
			continue
		}
		if written, err = r.writeChanged(ctx, db, rows, written); err != nil {
			return err
		}
		pause = ledgerEvery
	}
	return nil
}

// readLedger returns the rows of all days, because traffic that passed while the agent was stopped is added to the day when it stopped.
func (r *recorder) readLedger(ctx context.Context) ([]usage.Row, error) {
	report, err := r.node.Ask(ctx, r.node.ID, usage.AskLedger.Ask(time.Time{}))
	if err != nil {
		return nil, fmt.Errorf("read the sums of public traffic: %w", err)
	}
	if rows := usage.AskLedger.Answer(&report); rows != nil {
		return *rows, nil
	}
	if usage.Wanted(r.node.View()) {
		return nil, errors.New("can't read the sums in data_dir/public-traffic")
	}
	return nil, nil
}

// writeChanged writes the rows that are not in written, and returns the set for the next call.
func (r *recorder) writeChanged(ctx context.Context, db *sql.DB, rows []usage.Row, written rowSet) (rowSet, error) {
	current := make(rowSet, len(rows))
	var changed [][]any
	for _, row := range rows {
		row.From = row.From.UTC() // map keys also compare the location
		current[row] = true
		if !written[row] {
			changed = append(changed, []any{row.From.Format(time.DateTime + ".000"), r.node.ID, row.VM, row.Owner, row.In, row.Out})
		}
	}
	for part := range slices.Chunk(changed, batchRows) {
		if err := insert(ctx, db, "public_traffic", part); err != nil {
			return nil, err
		}
	}
	return current, nil
}
