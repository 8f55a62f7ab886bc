package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// multisetHash is the sum of the SHA-256 digests of all records, as four 64-bit lanes that wrap around. Records can be added and removed
// without reading the others, in any order. It finds differences between honest nodes. It does not protect against somebody who can choose
// the records.
type multisetHash [4]uint64

// digestOf returns the sum of a single encoded record.
func digestOf(encoded []byte) (h multisetHash) {
	digest := sha256.Sum256(encoded)
	for i := range h {
		h[i] = binary.LittleEndian.Uint64(digest[i*8:])
	}
	return h
}

func (h *multisetHash) add(o multisetHash) {
	for i := range h {
		h[i] += o[i]
	}
}

func (h *multisetHash) subtract(o multisetHash) {
	for i := range h {
		h[i] -= o[i]
	}
}

// encodedRecord is a record with the bytes from which it was decoded.
type encodedRecord struct {
	record record
	bytes  []byte
}

func (a *applier) digest(r record) multisetHash {
	if r == a.loaded.record {
		return digestOf(a.loaded.bytes)
	}
	a.buf = appendRecord(a.buf[:0], r)
	return digestOf(a.buf)
}

// appendRecord encodes a record, given by a pointer to one of the types in records.
func appendRecord(buf []byte, r record) []byte {
	out, err := schema.AppendCase[record](codec(), buf, r)
	if err != nil { // Apply lets only valid texts into the state
		panic("fsm: encoding own state: " + err.Error()) //nolint:forbidigo // no input gets here; a hash of half a record would be worse
	}
	return out
}

// appendSized appends a record in the form that it has in a snapshot: the length of its encoding, and the encoding.
func appendSized(b []byte, r record) []byte {
	start := len(b)
	b = appendRecord(append(b, make([]byte, binary.MaxVarintLen32)...), r)
	content := b[start+binary.MaxVarintLen32:]
	n := binary.PutUvarint(b[start:], uint64(len(content)))
	return b[:start+n+copy(b[start+n:], content)]
}

// replaceHash replaces an object by another in the state hash; nil stands for one that does not exist. It also remembers the replaced
// object for the audit record of the next event.
func replaceHash[T any, P interface {
	*T
	object
}](a *applier, old, updated P) {
	a.replaced = nil
	if old != nil {
		a.replaced = old
		a.sum.subtract(a.digest(old))
	}
	if updated != nil {
		a.sum.add(a.digest(updated))
	}
}

// hash returns the state hash: the SHA-256 of the header, which has the counters, and of the sum over all records.
func (s *state) hash() [32]byte {
	b := appendRecord(nil, s.header())
	for _, lane := range s.sum {
		b = binary.LittleEndian.AppendUint64(b, lane)
	}
	return sha256.Sum256(b)
}

// Hash is the state hash in hex: equal on every node at the same index. It covers every object and all retained results and events. It is
// kept incrementally and costs about a microsecond to read.
func (v *View) Hash() string {
	h := v.hash()
	return hex.EncodeToString(h[:])
}
