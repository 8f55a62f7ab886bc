package blocks

import (
	"io"
	"slices"
)

// parts is a queue of bytes for large documents. Unlike a bytes.Buffer, it does not copy its content when it grows, and it frees memory as
// soon as that was read.
type parts struct{ list [][]byte }

const partBytes = 256 << 10

// Write implements io.Writer.
func (p *parts) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		last := len(p.list) - 1
		if last < 0 || len(p.list[last]) == cap(p.list[last]) {
			p.list = append(p.list, make([]byte, 0, partBytes))
			last++
		}
		part := p.list[last]
		n := min(len(rest), cap(part)-len(part))
		p.list[last], rest = append(part, rest[:n]...), rest[n:]
	}
	return len(b), nil
}

// clone returns a queue from which the same bytes can be read.
func (p *parts) clone() *parts { return &parts{slices.Clone(p.list)} }

// Read implements io.Reader.
func (p *parts) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	if len(p.list) == 0 {
		return 0, io.EOF
	}
	n := copy(b, p.list[0])
	if p.list[0] = p.list[0][n:]; len(p.list[0]) == 0 {
		p.list[0] = nil
		p.list = p.list[1:]
	}
	return n, nil
}
