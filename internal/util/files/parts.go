package files

import "io"

// partBytes is how many bytes are written between two syncs. That takes 2 ms on a fast disk, and 10 ms on a slow one.
const partBytes = 1 << 20

// InParts returns a writer to w that calls sync after each MiB. All files of one disk share its journal. If another program syncs a line of
// a log while 50 MB are waiting to be written, it waits for them, too: 0.1 s on a fast disk. The writer is for one goroutine.
func InParts(w io.Writer, sync func() error) io.Writer {
	return &inParts{w: w, sync: sync, room: partBytes}
}

type inParts struct {
	w    io.Writer
	sync func() error
	room int // until the next sync
}

// Write implements io.Writer.
func (p *inParts) Write(b []byte) (written int, err error) {
	for len(b) > 0 {
		n, err := p.w.Write(b[:min(len(b), p.room)])
		written += n
		if err != nil {
			return written, err
		}
		b = b[n:]
		if p.room -= n; p.room > 0 {
			continue
		}
		if err := p.sync(); err != nil {
			return written, err
		}
		p.room = partBytes
	}
	return written, nil
}
