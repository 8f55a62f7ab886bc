package fsm

import (
	"hash/crc32"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// The state keeps results and events encoded, so Reload needs only the fields by which they are found and ordered. The numbers in this file
// are those of the tags in snapshot_records.go.

// skimmer is a record of which Reload decodes only a part.
type skimmer interface {
	// skim sets the needed fields from an encoded record. It returns false if the record must be decoded as a whole.
	skim(encoded []byte) bool
}

func (m *eventRecord) skim(encoded []byte) bool {
	var f [3]schema.Raw
	if !schema.SkimCase[record](codec(), encoded, m, f[:]) {
		return false
	}
	m.Seq, m.Index = f[1].Number, f[2].Number
	return true
}

// vmOfEvent returns a checksum of the id of the VM in an encoded event, 0 if it has none. View.History then need not unpack other events.
func vmOfEvent(encoded []byte) uint32 {
	var event [8]schema.Raw
	var vm [2]schema.Raw
	if !schema.SkimCase[record](codec(), encoded, (*eventRecord)(nil), event[:]) || !schema.Skim(event[7].Bytes, vm[:]) {
		return 0
	}
	return crc32.ChecksumIEEE(vm[1].Bytes)
}

func (m *resultRecord) skim(encoded []byte) bool {
	var f [7]schema.Raw
	if !schema.SkimCase[record](codec(), encoded, m, f[:]) || !succeeded(f[5].Bytes) {
		return false
	}
	m.Seq, m.Actor, m.Key, m.Outcome, m.Items = f[1].Number, string(f[2].Bytes), string(f[3].Bytes), new(Result), uint32(f[6].Number)
	copy(m.Fingerprint[:], f[4].Bytes)
	return true
}

func (m *itemRecord) skim(encoded []byte) bool {
	var f [5]schema.Raw
	if !schema.SkimCase[record](codec(), encoded, m, f[:]) || !succeeded(f[3].Bytes) {
		return false
	}
	m.Seq, m.Position, m.Outcome, m.Items = f[1].Number, uint32(f[2].Number), new(Result), uint32(f[4].Number)
	return true
}

// succeeded reports whether an encoded Result is not a refusal. A refusal must be decoded, because the state hash leaves out its text.
func succeeded(result []byte) bool {
	var f [3]schema.Raw
	return schema.Skim(result, f[:]) && f[2].Bytes == nil
}
