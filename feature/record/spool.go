package record

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/loop"
)

// spool keeps samples in files until they are in the database, also across restarts of the agent. Its methods are safe for concurrent use.
type spool struct {
	dir   *filestore.Dir
	added chan struct{} // has an element after a batch was added
}

// batch is a file of the spool.
type batch struct {
	at    time.Time // when it was stored; unique
	table string
	rows  int
}

func (b *batch) name() string { return fmt.Sprintf("%019d-%d-%s", b.at.UnixNano(), b.rows, b.table) }

var errSpoolFull = errors.New("record.spool_max_bytes is reached")

func newSpool(n *feature.Node, limit int64) *spool {
	return &spool{dir: n.Dir("record", filestore.Limits{Bytes: max(limit, 1)}), added: make(chan struct{}, 1)}
}

// batches iterates over the batches, the oldest first.
func (s *spool) batches(yield func(batch) bool) {
	all, _ := s.dir.List() // load reports the error
	for _, f := range all {
		at, rest, _ := strings.Cut(f.Name, "-")
		count, table, _ := strings.Cut(rest, "-")
		nanos, timeErr := strconv.ParseInt(at, 10, 64)
		rows, countErr := strconv.Atoi(count)
		if timeErr == nil && countErr == nil && !yield(batch{at: time.Unix(0, nanos), table: table, rows: rows}) {
			return
		}
	}
}

// load finds the batches of an earlier run.
func (s *spool) load() error {
	_, err := s.dir.List()
	loop.Wake(s.added)
	return err
}

// add stores a batch. It is on the disk when add returns. Only one goroutine may add.
func (s *spool) add(table string, rows int, data []byte) error {
	b := batch{at: time.Now(), table: table, rows: rows}
	for earlier := range s.batches {
		if !b.at.After(earlier.at) { // the clock was set back
			b.at = earlier.at.Add(1)
		}
	}
	err := s.dir.Put(b.name(), data)
	if errors.Is(err, filestore.ErrFull) {
		return errSpoolFull
	}
	loop.Wake(s.added)
	return err
}

// first returns the oldest batch and its data, or nil if there is none.
func (s *spool) first() (*batch, []byte, error) {
	for b := range s.batches {
		data, err := s.dir.Read(b.name())
		return &b, data, err
	}
	return nil, nil, nil
}

// waiting returns how many rows are in the spool, and when the oldest of them were stored.
func (s *spool) waiting() (rows int, since time.Time) {
	for b := range s.batches {
		rows, since = rows+b.rows, cmp.Or(since, b.at)
	}
	return rows, since
}
