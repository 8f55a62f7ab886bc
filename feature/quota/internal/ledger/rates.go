package ledger

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
)

const (
	// SlotTime is the time over which a rate is averaged for the 95th percentile.
	SlotTime = 5 * time.Minute
	maxSlots = int(state.LongestPeriod / SlotTime)
)

// SlotOf numbers the slots since 1970.
func SlotOf(t time.Time) int { return int(t.UnixMilli() / SlotTime.Milliseconds()) }

// packed has the bytes of consecutive slots, as varints. It is never changed in place.
type packed []byte

func pack(slots []uint64) (p packed) {
	size := 0
	for _, bytes := range slots {
		size += (bits.Len64(bytes|1) + 6) / 7
	}
	p = slices.Grow(p, size)
	for _, bytes := range slots {
		p = binary.AppendUvarint(p, bytes)
	}
	return p
}

// slots returns the number of slots. The last byte of a varint is its only one below 128.
func (p packed) slots() (n int) {
	for _, b := range p {
		n += int(^b >> 7)
	}
	return n
}

// addTo adds its slots to a series, beginning at an offset, and returns the series.
func (p packed) addTo(slots []uint64, offset int) []uint64 {
	if len(p) == 0 {
		return slots
	}
	if end := min(offset+p.slots(), maxSlots); end > len(slots) {
		slots = append(slots, make([]uint64, end-len(slots))...)
	}
	for bytes, n := binary.Uvarint(p); n > 0; bytes, n = binary.Uvarint(p) {
		if offset >= 0 && offset < len(slots) {
			slots[offset] += bytes
		} else {
			slots = AddAt(slots, offset, bytes)
		}
		p, offset = p[n:], offset+1
	}
	return slots
}

// AddAt adds to a slot. One outside of a period, as after a jump of the clock, counts as the nearest one inside.
func AddAt(slots []uint64, at int, bytes uint64) []uint64 {
	at = min(max(at, 0), maxSlots-1)
	for len(slots) <= at {
		slots = append(slots, 0)
	}
	slots[at] += bytes
	return slots
}

// Rates is traffic by slots.
type Rates struct {
	In  packed `json:"in,omitempty"`
	Out packed `json:"out,omitempty"`
}

// RowRates are the rates of a row. They begin with the slot in which the row begins.
type RowRates struct {
	state.RowKey
	Rates
}

// Series are unpacked rates.
type Series struct{ In, Out []uint64 }

// Emptied returns an empty series that reuses the memory of s.
func (s Series) Emptied() Series { return Series{s.In[:0], s.Out[:0]} }

// Plus adds rates that begin at the slot offset. Like append, it may reuse the memory of s.
func (s Series) Plus(r Rates, offset int) Series {
	return Series{r.In.addTo(s.In, offset), r.Out.addTo(s.Out, offset)}
}

// Packed returns the series in its stored form.
func (s Series) Packed() Rates { return Rates{pack(s.In), pack(s.Out)} }

// Total returns the sum of all slots.
func (s Series) Total() (t bill.Traffic) {
	for _, bytes := range s.In {
		t.In += bytes
	}
	for _, bytes := range s.Out {
		t.Out += bytes
	}
	return t
}

// spread divides traffic evenly over a time, and calls add for each slot. So what the kernel has counted while the agent was stopped does
// not look like a peak.
func spread(t bill.Traffic, from, until time.Time, add func(slot int, part bill.Traffic)) {
	if until.Sub(from) > state.LongestPeriod {
		until = from.Add(state.LongestPeriod)
	}
	for end := from.Truncate(SlotTime).Add(SlotTime); end.Before(until); from, end = end, end.Add(SlotTime) {
		share := float64(end.Sub(from)) / float64(until.Sub(from))
		part := bill.Traffic{In: uint64(float64(t.In) * share), Out: uint64(float64(t.Out) * share)}
		add(SlotOf(from), part)
		t = bill.Traffic{In: t.In - part.In, Out: t.Out - part.Out}
	}
	add(SlotOf(from), t)
}
