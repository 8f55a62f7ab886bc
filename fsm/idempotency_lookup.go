package fsm

import (
	"bytes"
	"hash/crc32"
	"iter"
	"sort"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// Remembered returns the result that is kept under an idempotency key of the actor.
func (v *View) Remembered(actor, key string) (Result, bool) {
	m, ok := table.Get(&v.results, pairKey(actor, key))
	if !ok {
		return Result{}, false
	}
	return *m.result().Outcome, true
}

// RememberedUnder iterates over the results that are kept under those idempotency keys of the actor that begin with a prefix, in the order
// of the keys.
func (v *View) RememberedUnder(actor, prefix string) iter.Seq2[string, Result] {
	return func(yield func(string, Result) bool) {
		for m := range table.Under(&v.results, pairKey(actor, prefix)) {
			if r := m.result(); !yield(r.Key, *r.Outcome) {
				return
			}
		}
	}
}

// AppliedBy returns a time by which the entry at a log index had been applied: the time of the first event or audit line with this index or
// a later one, zero if there is none. For an entry that changed something or was refused, the time is exact as long as the feed or the
// audit reaches back that far.
func (v *View) AppliedBy(index uint64) time.Time {
	var by time.Time
	if i := sort.Search(len(v.events), func(i int) bool { return v.events[i].index >= index }); i < len(v.events) {
		by = v.event(i, nil).Time
	}
	lines, in := v.audit.lines, new(archiveReader)
	i := sort.Search(len(lines), func(i int) bool { at, _ := auditStamp(in.read(lines[i])); return at >= index })
	if i < len(lines) {
		if _, at := auditStamp(in.read(lines[i])); by.IsZero() || at.Before(by) {
			by = at
		}
	}
	return v.CorrectedTime(index, by)
}

// auditStamp reads the log index and the time of an audit line, see openRecord.
func auditStamp(line []byte) (index uint64, at time.Time) {
	_, rest, _ := bytes.Cut(line, []byte(`,"index":`))
	number, rest, _ := bytes.Cut(rest, []byte(`,"time":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	index, _ = strconv.ParseUint(string(number), 10, 64)
	at, _ = time.Parse(time.RFC3339Nano, string(text))
	return index, at
}

// History returns the newest events of a VM at which its node, its destination or its state changed, oldest first, up to the given number.
// since is the log index from which the event feed is complete.
func (v *View) History(vm string, limit int) (moves []*Event, since uint64) {
	var last VM
	var in archiveReader
	checksum := crc32.ChecksumIEEE([]byte(vm))
	for i := range v.events {
		if v.events[i].vm != checksum {
			continue // the event can't be about this VM, so it need not be decoded
		}
		e := v.event(i, &in)
		if e.VM == nil || e.VM.ID != vm {
			continue
		}
		if now := e.VM; now.Node != last.Node || now.Destination != last.Destination || now.State != last.State || len(moves) == 0 {
			moves = append(moves, e)
			last = *now
		}
	}
	return moves[max(0, len(moves)-limit):], v.eventsAfter + 1
}
