package listhistory

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"net/netip"
	"os"
	"slices"
	"sort"
	"time"
)

// A segment file is a sequence of records. The first one adds the whole content of the list, and each further one has the difference to
// the one before. A record is its length and CRC-32, followed by five sections, each with its length: the header as JSON, and the removed
// and the added entries, each for IPv4 and for IPv6. All numbers have 32 bits, and are big-endian.

// version identifies one content of a list.
type version struct {
	Hash     string    `json:"hash,omitempty"`  // empty while the list does not exist
	Since    time.Time `json:"since"`           // the list has had this content at least since then
	Revision uint64    `json:"revision"`        // the log index that belongs to Since
	Actor    string    `json:"actor,omitempty"` // who made the change, if that is known
}

// position is a state of the fleet.
type position struct {
	Fleet string    `json:"fleet,omitempty"`
	Epoch time.Time `json:"epoch,omitzero"` // when the fleet was last restored or recovered; log indexes begin anew then
	Index uint64    `json:"index"`
	Time  time.Time `json:"time"`
}

type header struct {
	version
	Seen   position `json:"seen"`   // the list still had the content in this state
	Number uint64   `json:"number"` // counts the records of a list, through all of its segments
	// PreviousUntil is until when the content of the record before is known to have lasted. It is before Since if changes were missed.
	PreviousUntil time.Time `json:"previous_until,omitzero"`
}

type record struct {
	header
	removed, added packed
}

// packed has sorted prefixes in the form of netip.Prefix.AppendBinary.
type packed struct{ v4, v6 []byte }

const (
	size4     = 4 + 1
	size6     = 16 + 1
	frameSize = 8
)

func (p *packed) add(prefix netip.Prefix) {
	if prefix.Addr().Is4() {
		p.v4, _ = prefix.AppendBinary(p.v4) // never fails
	} else {
		p.v6, _ = prefix.AppendBinary(p.v6)
	}
}

func (p *packed) size() int { return len(p.v4) + len(p.v6) }

// overlapping returns the prefixes that overlap the addresses. It stops after more than maxEntries.
func (p *packed) overlapping(asked Addresses) []netip.Prefix {
	first6 := sort.Search(len(asked), func(i int) bool { return !asked[i].Addr().Is4() })
	return appendOverlapping(appendOverlapping(nil, p.v4, size4, asked[:first6]), p.v6, size6, asked[first6:])
}

func appendOverlapping(found []netip.Prefix, data []byte, size int, asked Addresses) []netip.Prefix {
	n := len(data) / size
	address := func(i int) netip.Addr {
		a, _ := netip.AddrFromSlice(data[i*size : (i+1)*size-1])
		return a
	}
	for i := 0; i < n && len(asked) > 0 && len(found) <= maxEntries; {
		entry := netip.PrefixFrom(address(i), int(data[(i+1)*size-1]))
		switch start := asked[0].Addr(); {
		case entry.Overlaps(asked[0]):
			found = append(found, entry)
			i++
		case entry.Addr().Less(start): // skip to the last entry before the prefix, which may contain it
			i += max(gallop(n-i, func(k int) bool { return !address(i + k).Less(start) })-1, 1)
		default:
			asked = asked[max(gallop(len(asked), func(k int) bool { return !asked[k].Addr().Less(entry.Addr()) })-1, 1):]
		}
	}
	return found
}

// gallop is sort.Search, but its cost grows with the result instead of n.
func gallop(n int, reached func(int) bool) int {
	low, high := 0, 1
	for high < n && !reached(high) {
		low, high = high, high*2
	}
	return low + sort.Search(min(high, n)-low, func(k int) bool { return reached(low + k) })
}

func (r *record) encode() ([]byte, error) {
	head, err := json.Marshal(&r.header)
	if err != nil {
		return nil, err
	}
	sections := [][]byte{head, r.removed.v4, r.removed.v6, r.added.v4, r.added.v6}
	b := make([]byte, frameSize, frameSize+4*len(sections)+len(head)+r.removed.size()+r.added.size())
	for _, section := range sections {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(section))), section...)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-frameSize))
	binary.BigEndian.PutUint32(b[4:], crc32.ChecksumIEEE(b[frameSize:]))
	return b, nil
}

var errDamaged = errors.New("a record is torn or damaged")

func (r *record) decode(b []byte) error {
	var head []byte
	for _, section := range []*[]byte{&head, &r.removed.v4, &r.removed.v6, &r.added.v4, &r.added.v6} {
		if len(b) < 4 || int64(binary.BigEndian.Uint32(b)) > int64(len(b)-4) {
			return errDamaged
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		*section, b = b[4:end], b[end:]
	}
	r.header = header{}
	return json.Unmarshal(head, &r.header)
}

// readRecords passes the records in the first size bytes of a file to visit, until that returns false. A record is only valid during the
// call. It stops with an error at the first record that it can't read.
func readRecords(path string, size int64, visit func(*record) bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewReaderSize(f, 64<<10)
	var (
		frame [frameSize]byte
		body  []byte
		r     record
	)
	for size > 0 {
		if _, err := io.ReadFull(in, frame[:]); err != nil {
			return err
		}
		length := int64(binary.BigEndian.Uint32(frame[:]))
		if size -= frameSize + length; size < 0 {
			return errDamaged
		}
		body = slices.Grow(body[:0], int(length))[:length]
		if _, err := io.ReadFull(in, body); err != nil {
			return err
		}
		if crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(frame[4:]) {
			return errDamaged
		}
		if err := r.decode(body); err != nil || !visit(&r) {
			return err
		}
	}
	return nil
}
