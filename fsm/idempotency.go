package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/palisade/palisade/fsm/internal/table"
)

// remembered is the stored result of a command with an idempotency key. If the same command comes again, it gets this result.
type remembered struct {
	key    []byte       // actor and idempotency key, see pairKey
	items  int32        // see countItems
	bytes  int32        // see encodedResult
	sum    multisetHash // see encodedResult
	record archived
}

// remember stores the result of a command with an idempotency key. To stay within the limits, it first deletes the oldest results.
func (a *applier) remember(r *resultRecord) {
	a.lastResult++
	r.Seq = a.lastResult
	items, e := r.Outcome.countItems(), encodeResult(r)
	for len(a.order) > 0 && (len(a.order) >= a.limits.results || a.items+items > a.limits.items || a.tooManyBytes(a.resultBytes+e.bytes)) {
		oldest := a.order[0]
		a.order = a.order[1:]
		a.items -= int(oldest.items)
		a.resultBytes -= int(oldest.bytes)
		table.Remove(&a.results, oldest.key)
		a.sum.subtract(oldest.sum)
	}
	m := a.keepResult(pairKey(r.Actor, r.Key), items, e)
	table.Put(&a.results, m.key, m)
}

// keepResult adds a result to the state. The caller puts it into the table results.
func (a *applier) keepResult(key []byte, items int, e encodedResult) *remembered {
	if len(a.archives.spare) == 0 {
		a.archives.spare = make([]remembered, 128)
	}
	m := &a.archives.spare[0]
	a.archives.spare = a.archives.spare[1:]
	*m = remembered{key, int32(items), int32(e.bytes), e.sum, a.archives.results.add(e.record)}
	a.order = append(a.order, m)
	a.items += items
	a.resultBytes += e.bytes
	a.sum.add(m.sum)
	return m
}

// countItems counts the items of a result and those inside them.
func (r *Result) countItems() int {
	n := len(r.Items)
	for i := range r.Items {
		n += r.Items[i].countItems()
	}
	return n
}

// encodedResult has one record for a result and one for each of its items, because the size of a record is limited.
type encodedResult struct {
	record []byte       // the records, as in a snapshot
	sum    multisetHash // of the records, without the texts of refusals: these may differ between builds
	bytes  int          // of the records, also without these texts
}

func encodeResult(r *resultRecord) (e encodedResult) {
	r.Items = uint32(len(r.Outcome.Items))
	e.encode(r.Outcome, func(of *Result) record { c := *r; c.Outcome = of; return &c })
	e.encodeItems(r.Seq, r.Outcome.Items)
	return e
}

// encodeItems adds a record for each item, followed by those of its own items: a LiftReason in a batch has one for each block.
func (e *encodedResult) encodeItems(seq uint64, items []Result) {
	for i := range items {
		e.encode(&items[i], func(of *Result) record { return &itemRecord{seq, uint32(i), of, uint32(len(of.Items))} })
		e.encodeItems(seq, items[i].Items)
	}
}

// encode appends the record that the given function returns for an outcome. For a refusal, it calls the function again, because the hash
// leaves out the text of the refusal.
func (e *encodedResult) encode(outcome *Result, with func(*Result) record) {
	start := len(e.record)
	e.record = appendSized(e.record, with(outcome))
	_, n := binary.Uvarint(e.record[start:])
	e.addSum(e.record[start+n:], outcome, with)
}

// addEncoded appends a record that was read from a snapshot, without encoding it again. It does nothing if e is nil.
func (e *encodedResult) addEncoded(encoded []byte, outcome *Result, with func(*Result) record) {
	if e == nil {
		return
	}
	e.record = append(binary.AppendUvarint(e.record, uint64(len(encoded))), encoded...)
	e.addSum(encoded, outcome, with)
}

func (e *encodedResult) addSum(encoded []byte, outcome *Result, with func(*Result) record) {
	if outcome.Err != nil {
		hashed := *outcome
		hashed.Err = &Error{Code: outcome.Err.Code, Field: outcome.Err.Field}
		encoded = appendRecord(nil, with(&hashed))
	}
	e.bytes += len(encoded)
	e.sum.add(digestOf(encoded))
}

func (m *remembered) result() *resultRecord {
	var archive *archiveReader
	in := recordReader{r: bufio.NewReader(bytes.NewReader(archive.read(m.record))), hash: sha256.New()}
	r, err := in.result(nil)
	if err != nil {
		panic("fsm: decoding own state: " + err.Error()) //nolint:forbidigo // it was encoded here
	}
	return r
}

// replay returns the answer to a command whose idempotency key was used before: the stored result if it is the same command, otherwise a
// refusal.
func (m *remembered) replay(index uint64, fingerprint [32]byte) Result {
	r := m.result()
	if r.Fingerprint != fingerprint {
		return Result{Index: index, Err: &Error{CodeKeyReused, "key",
			fmt.Sprintf("%s was used for another request at log index %d", quote(r.Key), r.Outcome.Index)}}
	}
	r.Outcome.Replayed = true
	return *r.Outcome
}

// Answered reports whether a command of the actor with this key was applied. Sending the command again changes nothing and
// returns the first result.
func (v *View) Answered(actor, key string) bool {
	_, ok := table.Get(&v.results, pairKey(actor, key))
	return ok
}
