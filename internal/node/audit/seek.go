package audit

import (
	"bytes"
	"io"
	"strconv"
)

// probeBytes is how much seek reads at each step. Nearly all lines are shorter.
const probeBytes = 16 << 10

// seek returns the offset of a line at or before the record seq, by a binary search. Where it finds no record's number, because a line is
// long or damaged, it goes on in the earlier half: the caller then only has more lines to skip.
func seek(file io.ReaderAt, size int64, seq uint64) int64 {
	probe := make([]byte, probeBytes)
	low, high := int64(0), size
	for high-low > 2*probeBytes {
		middle := (low + high) / 2
		n, _ := file.ReadAt(probe, middle) // the caller's own read reports an error
		skipped, rest, _ := bytes.Cut(probe[:n], []byte("\n"+`{"seq":`))
		digits, _, complete := bytes.Cut(rest, []byte(","))
		if found, err := strconv.ParseUint(string(digits), 10, 64); err == nil && complete && found <= seq {
			low = middle + int64(len(skipped)) + 1
		} else {
			high = middle
		}
	}
	return low
}
