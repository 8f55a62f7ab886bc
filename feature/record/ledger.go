package record

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

const (
	ledgerLoop  = "public traffic"
	ledgerEvery = 5 * time.Minute
)

// rowSet is a set of rows with their sums, so a row that has grown is no longer in it.
type rowSet map[usage.Row]bool

// copyLedger writes all rows of this node's ledger, and then those that change, until ctx ends. After a failure and once a day it writes
// all rows again, which repairs a database that was restored from a dump.
func (r *recorder) copyLedger(ctx context.Context) error {
	defer r.state.forget(ledgerLoop)
	var written rowSet
	began := time.Now()
	round := func(ctx context.Context) (time.Duration, error) {
		if time.Since(began) >= day {
			written, began = nil, time.Now()
		}
		rows, err := r.readLedger(ctx)
		if len(rows) > 0 {
			err = r.connect(ctx, func(db *sql.DB) (err error) {
				written, err = r.writeChanged(ctx, db, rows, written)
				return err
			})
		}
		if ctx.Err() == nil {
			r.state.set(ledgerLoop, err)
		}
		if err != nil {
			written = nil
			return retryPause, err
		}
		return ledgerEvery, nil
	}
	formed := func(e *fsm.Event) bool { return e.Fleet != nil } // connect does nothing before
	return reconcile.Loop{
		Node: &r.node, Events: formed, Retry: retryPause, OwnProblem: true, Deadline: databaseDeadline, Reconcile: round,
	}.Run(ctx)
}

// readLedger returns the rows of all days, because traffic that passed while the agent was stopped is added to the day when it stopped.
func (r *recorder) readLedger(ctx context.Context) ([]usage.Row, error) {
	report, err := r.node.Ask(ctx, r.node.ID, usage.AskLedger.Ask(time.Time{}))
	if err != nil {
		return nil, fmt.Errorf("read the public traffic totals: %w", err)
	}
	if rows := usage.AskLedger.Answer(&report); rows != nil {
		return *rows, nil
	}
	if usage.Wanted(r.node.View()) {
		return nil, errors.New("can't read the totals in data_dir/public-traffic")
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
