package logs

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStalledOutputStallsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		lost := 0
		q := newQueue(w, func(lines int) { lost += lines })
		const kept, size = 5, maxQueuedBytes / 4 // one line is being written, and four are queued
		var want []byte
		begin := time.Now()
		for i := range kept + 2 {
			line := bytes.Repeat([]byte{byte(i)}, size)
			_, _ = q.Write(line)
			want = append(want, line...)
		}
		if took := time.Since(begin); took != writePatience {
			t.Errorf("writing took %v, want %v", took, writePatience)
		}
		go func() { q.flush(time.Hour); _ = w.Close() }()
		if got, _ := io.ReadAll(r); !bytes.Equal(got, want[:kept*size]) || lost != 2 {
			t.Errorf("%d lines were written and %d lost, want %d and 2", len(got)/size, lost, kept)
		}
	})
}

func TestAQueueWritesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		if _, err := newQueue(&out, nil).Write([]byte("last words")); err != nil || out.String() != "last words" {
			t.Errorf("%q, %v", &out, err)
		}
	})
}
