package record

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// queueSize is how many samples may wait for the disk: an hour of traffic and health.
	queueSize = 120
	// batchRows is the largest number of rows in a batch, which is one transaction.
	batchRows = 5000
	// sendApart is the mean time between the writes of two nodes.
	sendApart = 20 * time.Millisecond
)

// figures returns the figures of a kind of samples in the order in which the statement of the same name reads them. nil: the kind is not
// recorded.
func figures(kind string) []string {
	switch kind {
	case "traffic":
		return []string{"bytes_in", "bytes_out", "packets_in", "packets_out", "connections_in", "connections_out", "mail_out"}
	case "health":
		return []string{"cpu_busy", "cpu_wait", "softirq_busy", "memory_left", "memory_wait", "disk_wait", "disk_left", "disk_latency",
			"packets_dropped", "packets_lost", "conntrack_used"}
	}
	return nil
}

// take is called with all samples of this node. It does not wait for the disk.
func (r *recorder) take(s *feature.Samples) {
	if figures(s.Kind) == nil {
		return
	}
	select {
	case r.queue <- s:
	default:
		r.state.lose(len(s.Rows), errors.New("the disk of data_dir is too slow"))
	}
}

// keep stores samples in the spool until ctx ends.
func (r *recorder) keep(ctx context.Context) error {
	for {
		err := r.spool.load()
		r.state.set("spool", err)
		if err == nil {
			break
		}
		if !loop.Sleep(ctx, retryPause) {
			return nil
		}
	}
	for {
		select {
		case s := <-r.queue:
			if figures(s.Kind) == nil {
				continue
			}
			for part := range slices.Chunk(s.Rows, batchRows) {
				if err := r.spool.add(s.Kind, len(part), encode(r.node.ID, s, part)); err != nil {
					r.state.lose(len(part), err)
				}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// encode returns rows of samples as the statement of their kind reads them. It is written by hand because encoding/json takes five times as
// long.
func encode(node string, s *feature.Samples, rows []feature.Sample) []byte {
	var columns []int // where each figure is in a row; -1: the samples lack it
	for _, name := range figures(s.Kind) {
		columns = append(columns, slices.Index(s.Figures, name))
	}
	out := make([]byte, 0, 100+len(rows)*(50+12*len(columns)))
	out = fmt.Appendf(out, `{"node":%s,"began":%q,"seconds":%d,"rows":[`, quote(node), s.Begin.UTC().Format(time.DateTime),
		int(s.Length.Seconds()))
	for i, row := range rows {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(append(out, '['), quote(row.ID)...)
		for _, c := range columns {
			out = append(out, ',')
			if c < 0 || math.IsNaN(row.Values[c]) || math.IsInf(row.Values[c], 0) {
				out = append(out, "null"...)
			} else {
				out = appendNumber(out, row.Values[c])
			}
		}
		out = append(out, ']')
	}
	return append(out, "]}"...)
}

// appendNumber formats counts as integers, which is much faster.
func appendNumber(out []byte, v float64) []byte {
	if n := int64(v); float64(n) == v {
		return strconv.AppendInt(out, n, 10)
	}
	return strconv.AppendFloat(out, v, 'f', -1, 64)
}

func quote(s string) []byte {
	out, _ := json.Marshal(s) // can't fail for a string
	return out
}

// send writes the batches of the spool into the database, the oldest first, until an error. A batch that was written before an answer got
// lost is written again, which changes nothing.
func (r *recorder) send(ctx context.Context, db *sql.DB) error {
	for {
		b, data, err := r.spool.first()
		switch {
		case b == nil:
			select {
			case <-r.spool.added:
			case <-ctx.Done():
				return nil
			}
			// All nodes have samples at the end of a minute, but the server accepts only 151 connections by default. So each node waits for a random
			// time.
			nodes := 1 + len(slices.Collect(r.node.View().Members()))
			if !loop.Sleep(ctx, rand.N(time.Duration(nodes)*sendApart)) {
				return nil
			}
			continue
		case errors.Is(err, fs.ErrNotExist):
			r.state.lose(b.rows, errors.New("somebody deleted a file of the spool"))
		case err != nil:
			return err
		default:
			if err := store(ctx, db, b.table, data); err != nil {
				return err
			}
			r.state.wrote(b.rows)
		}
		if err := r.spool.dir.Remove(b.name()); err != nil {
			return err
		}
	}
}

// store writes a batch into its table. Traffic is also added to the sums by hour, which must be written first: their statement leaves out
// rows that are already in the table traffic.
func store(ctx context.Context, db *sql.DB, table string, data []byte) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after a commit
	names := []string{table}
	if table == "traffic" {
		names = []string{"hours", table}
	}
	for _, name := range names {
		text, err := statement(name)
		if err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, text, data); err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
	return tx.Commit()
}
