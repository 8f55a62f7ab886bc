//test:race raft and the watchdog share the store

package logstore

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	walfs "github.com/hashicorp/raft-wal/fs"
)

// TestReadingAheadChangesNothing compares an aheadFile with the content of its file, before and after a write.
func TestReadingAheadChangesNothing(t *testing.T) {
	const size = 3*aheadBytes + 1000
	random := rand.New(rand.NewPCG(1, 2))
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(random.Uint32())
	}
	dir := t.TempDir()
	file, err := walfs.New().Create(dir, "f", 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
	f := readAhead(file)
	defer f.Close()
	compare := func() {
		t.Helper()
		for range 2000 {
			off, b := random.IntN(size), make([]byte, 1+random.IntN(aheadBytes/4))
			if random.IntN(50) == 0 {
				b = make([]byte, 2*aheadBytes)
			}
			want := content[off:min(off+len(b), size)]
			n, err := f.ReadAt(b, int64(off))
			if !bytes.Equal(b[:n], want) || errors.Is(err, io.EOF) != (len(want) < len(b)) {
				t.Fatalf("%d bytes at %d: got %d, %v", len(b), off, n, err)
			}
		}
	}
	compare()
	at := size / 2
	copy(content[at:], "written later")
	if _, err := f.WriteAt(content[at:at+13], int64(at)); err != nil {
		t.Fatal(err)
	}
	compare()
}
