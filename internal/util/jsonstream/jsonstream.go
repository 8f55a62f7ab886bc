// Package jsonstream reads untrusted JSON of any length in bounded memory.
package jsonstream

import (
	"encoding/json"
	"fmt"
	"io"
)

const maxValue = 1 << 20

// NewDecoder returns a decoder that fails if one call of Token or Decode has to buffer more than 1 MiB.
func NewDecoder(r io.Reader) *json.Decoder {
	limited := &reader{from: r}
	limited.decoder = json.NewDecoder(limited)
	return limited.decoder
}

type reader struct {
	from    io.Reader
	decoder *json.Decoder
	offset  int64
}

func (r *reader) Read(p []byte) (int, error) {
	begin := r.decoder.InputOffset()
	room := begin + maxValue - r.offset
	if room <= 0 {
		return 0, fmt.Errorf("the value at byte %d is longer than %d MiB", begin, maxValue>>20)
	}
	n, err := r.from.Read(p[:min(int64(len(p)), room)])
	r.offset += int64(n)
	return n, err
}
