package record

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// hoursAreSummed reports whether the table of sums by hour has all traffic. A database from before migration 3 has rows that the table
// lacks, and nodes of that time could add more of them for a week.
func hoursAreSummed(ctx context.Context, db *sql.DB, now time.Time) (summed bool, err error) {
	const old = "SELECT COUNT(*) FROM schema_version WHERE version = 3 AND applied_at < ?"
	err = db.QueryRowContext(ctx, old, now.UTC().Add(-8*day)).Scan(&summed)
	return summed, err
}

// sumHours computes the sums of a VM's traffic by hour from its rows.
func sumHours(ctx context.Context, db *sql.DB, vm string, before time.Time) error {
	text, err := statement("sum")
	if err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, text, vm, before); err != nil {
		return fmt.Errorf("table traffic_hours: %w", err)
	}
	return nil
}
