package record

import (
	"bytes"
	"context"
	"database/sql"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// followPause is the interval at which the leader writes what has changed, so that many changes become one transaction.
	followPause = time.Second
	// maxBytes bounds the rows of a statement, far below the smallest max_allowed_packet that servers have by default, 16 MB.
	maxBytes = 1 << 20
)

// follow writes VMs, blocks and incidents until an error. The database says up to which log index the state is recorded: the next call,
// also on a new leader, goes on there. A write that is repeated changes nothing.
func (r *recorder) follow(ctx context.Context, db *sql.DB) error {
	var recorded uint64
	if err := db.QueryRowContext(ctx, "SELECT version FROM fleet").Scan(&recorded); err != nil {
		return err
	}
	var incidents facts // the database may have them without their evidence
	view := r.node.View()
	for o := range shared.Incidents.Objects(view) {
		incidents.addIncident(view, o, &r.past)
	}
	if err := write(ctx, db, &incidents, recorded, recorded); err != nil {
		return err
	}
	written := recorded
	w := r.node.Watch(recorded)
	for {
		view, events, err := w.Next(ctx)
		var rows facts
		switch {
		case errors.Is(err, fsm.ErrCompacted): // the database was away for long, or is new
			rows = r.since(view, recorded)
			lost, err := closeForgotten(ctx, db, view)
			if err != nil {
				return err
			}
			if lost > 0 {
				r.state.lose(lost, errors.New("blocks were over and forgotten before the database had their end"))
			}
		case err != nil:
			return err
		default:
			rows = r.changes(view, events)
		}
		if len(rows.vms)+len(rows.owners)+len(rows.blocks)+len(rows.incidents) > 0 { // an idle fleet's index grows, too; it is not worth a write
			if err := write(ctx, db, &rows, written, view.Index()); err != nil {
				return err
			}
			written = view.Index()
		}
		recorded = view.Index()
		if !loop.Sleep(ctx, followPause) {
			return nil
		}
	}
}

//go:embed sql/*.sql
var statements embed.FS

// statement returns the text of sql/NAME.sql.
func statement(name string) (string, error) {
	text, err := statements.ReadFile("sql/" + name + ".sql")
	return string(text), err
}

// errSetBack makes follow begin again from the log index in the database.
var errSetBack = errors.New("the database was set back, for example by a restore; the missing rows are written again")

// write writes rows and the log index up to which the state is recorded, in one transaction. written is the index of the last write: a
// database with a lower index was set back.
func write(ctx context.Context, db *sql.DB, rows *facts, written, index uint64) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after a commit
	var version uint64
	if err := tx.QueryRowContext(ctx, "SELECT version FROM fleet FOR UPDATE").Scan(&version); err != nil {
		return err
	}
	if version < written {
		return errSetBack
	}
	if err := insert(ctx, tx, "vms", rows.vms); err != nil {
		return err
	}
	if err := insert(ctx, tx, "owners", rows.owners); err != nil {
		return err
	}
	if err := insert(ctx, tx, "blocks", rows.blocks); err != nil {
		return err
	}
	if err := insert(ctx, tx, "incidents", rows.incidents); err != nil {
		return err
	}
	if err := insert(ctx, tx, "evidence", rows.evidence); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE fleet SET version = GREATEST(version, ?)", index); err != nil {
		return err
	}
	return tx.Commit()
}

// executor is a database or a transaction.
type executor interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// insert passes rows to the statement of a table, as JSON in its only parameter.
func insert[T any](ctx context.Context, db executor, table string, rows []T) error {
	text, err := statement(table)
	if err != nil {
		return err
	}
	for len(rows) > 0 {
		data, n, err := pack(rows)
		if err != nil {
			return err
		}
		if _, err := db.ExecContext(ctx, text, data); err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
		rows = rows[n:]
	}
	return nil
}

// pack returns the first n rows as a JSON array: as many as maxBytes has room for, and at least one.
func pack[T any](rows []T) (data []byte, n int, err error) {
	out := bytes.NewBufferString("[")
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false) // escaping would take six bytes for each < of a note
	for i, row := range rows {
		full := out.Len()
		if i > 0 {
			out.WriteByte(',')
		}
		if err := lines.Encode(row); err != nil {
			return nil, 0, err
		}
		if i > 0 && out.Len() > maxBytes {
			out.Truncate(full)
			break
		}
		n++
	}
	return append(out.Bytes(), ']'), n, nil
}

// closeForgotten is called when the change feed has a gap. The state may have forgotten blocks that ended in the gap, and these must not
// stay active in the database for ever. It returns their number, including blocks that also began in the gap and so are not in the database
// at all.
func closeForgotten(ctx context.Context, db *sql.DB, view *fsm.View) (lost int, err error) {
	open, err := texts(ctx, db, "SELECT id FROM blocks WHERE state IN ('pending', 'active')")
	if err != nil {
		return 0, err
	}
	for _, id := range open {
		if _, known := view.Block(id); known {
			continue
		}
		if _, err := db.ExecContext(ctx, "UPDATE blocks SET state = 'unknown' WHERE id = ?", id); err != nil {
			return lost, err
		}
		lost++
	}
	var recorded uint64
	if err := db.QueryRowContext(ctx, "SELECT COALESCE(MAX(CAST(SUBSTRING(id, 2) AS UNSIGNED)), 0) FROM blocks").Scan(&recorded); err != nil ||
		recorded == 0 {
		return lost, err // a new database has no earlier blocks, so there is no gap to count
	}
	newest, known := recorded, uint64(0)
	for b := range view.Blocks("") {
		if n, _ := fsm.ParseBlockID(b.ID); n > recorded {
			newest, known = max(newest, n), known+1
		}
	}
	return lost + int((newest-recorded-known)%fsm.EpochBlockGap), nil // a restored fleet skips EpochBlockGap numbers
}
