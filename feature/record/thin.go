package record

import (
	"context"
	"database/sql"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
)

// databaseDeadline is the deadline for progress of a round that works through a backlog in the database.
const databaseDeadline = time.Hour

const (
	// thinFirst is the time from the beginning of a leadership to the first search for old samples, thinEvery the time between two searches.
	thinFirst, thinEvery = 10 * time.Minute, 6 * time.Hour
	// thinRows bounds what one statement deletes, so that it takes well below answerTimeout.
	thinRows = 10_000
	day      = 24 * time.Hour
)

// thin joins or deletes old samples while this node leads.
func (r *recorder) thin(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) {
		return thinEvery, r.connect(ctx, func(db *sql.DB) error { return thinAll(ctx, db, r.cfg.fleetKeep(r.node.View()), time.Now()) })
	}
	return reconcile.Loop{Node: &r.node, Delay: thinFirst, Retry: thinFirst, Deadline: databaseDeadline, Reconcile: round}.Run(ctx)
}

// thinAll goes through the samples one VM and one node after the other, so that each transaction is small and uses the primary key.
func thinAll(ctx context.Context, db *sql.DB, keep Keep, now time.Time) error {
	vms, err := texts(ctx, db, "SELECT id FROM vms")
	if err != nil {
		return err
	}
	before := func(days int) time.Time { return now.UTC().Add(-time.Duration(days) * day).Truncate(time.Hour) }
	summed, err := hoursAreSummed(ctx, db, now)
	if err != nil {
		return err
	}
	for _, vm := range vms {
		if !summed {
			if err := sumHours(ctx, db, vm, before(0)); err != nil {
				return err
			}
		}
		for _, span := range []struct{ days, from, to int }{{keep.Minutes, 60, 300}, {keep.FiveMinutes, 300, 3600}} {
			if span.days > 0 {
				if err := join(ctx, db, vm, span.from, span.to, before(span.days)); err != nil {
					return err
				}
			}
		}
		if keep.Hours > 0 {
			const old = "DELETE FROM traffic WHERE vm = ? AND seconds = 3600 AND began < ? LIMIT ?"
			if err := remove(ctx, db, old, vm, before(keep.Hours), thinRows); err != nil {
				return err
			}
		}
	}
	if keep.Hours > 0 {
		if err := remove(ctx, db, "DELETE FROM traffic_hours WHERE began < ? LIMIT ?", before(keep.Hours), thinRows); err != nil {
			return err
		}
	}
	if keep.Health == 0 {
		return nil
	}
	nodes, err := texts(ctx, db, "SELECT DISTINCT node FROM health")
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if err := remove(ctx, db, "DELETE FROM health WHERE node = ? AND began < ? LIMIT ?", node, before(keep.Health), thinRows); err != nil {
			return err
		}
	}
	return nil
}

// join replaces rows of a VM's traffic by their sums over longer spans, all in one transaction for each day. Rows that come late are added
// by the next call.
func join(ctx context.Context, db *sql.DB, vm string, from, to int, before time.Time) error {
	for {
		var oldest sql.NullTime
		err := db.QueryRowContext(ctx, "SELECT MIN(began) FROM traffic WHERE vm = ? AND seconds = ? AND began < ?", vm,
			from, before).Scan(&oldest)
		if err != nil || !oldest.Valid {
			return err
		}
		end := oldest.Time.Truncate(day).Add(day)
		if end.After(before) {
			end = before
		}
		if err := joinSpan(ctx, db, vm, from, to, end); err != nil {
			return err
		}
	}
}

func joinSpan(ctx context.Context, db *sql.DB, vm string, from, to int, before time.Time) error {
	text, err := statement("join")
	if err != nil {
		return err
	}
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after a commit
	// At this isolation level, the query locks the rows and the gaps between them, so that no row can be added before these are deleted.
	var rows int
	if err := tx.QueryRowContext(ctx, "SELECT COUNT(*) FROM traffic WHERE vm = ? AND seconds = ? AND began < ? FOR UPDATE", vm, from,
		before).Scan(&rows); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, text, to, to, to, vm, from, before, to); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "DELETE FROM traffic WHERE vm = ? AND seconds = ? AND began < ?", vm, from, before); err != nil {
		return err
	}
	return tx.Commit()
}

// remove repeats a statement that deletes at most thinRows rows until it finds none.
func remove(ctx context.Context, db *sql.DB, statement string, args ...any) error {
	for {
		res, err := db.ExecContext(ctx, statement, args...)
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); err != nil || n < thinRows {
			return err
		}
	}
}

func texts(ctx context.Context, db *sql.DB, query string) (out []string, err error) {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var s string
		if err := rows.Scan(&s); err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, rows.Err()
}
