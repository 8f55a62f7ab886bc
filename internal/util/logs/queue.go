package logs

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	maxQueuedBytes = 4 << 20
	// writePatience is how long a line waits for an idle output. So the lines before a crash are written, unless the output is stalled.
	writePatience = 5 * time.Millisecond
)

// queue is an output for a Log that keeps a stalled journal, pipe or disk from stalling the program. It writes in a goroutine of its own,
// and drops what exceeds 4 MiB. It is safe for concurrent use.
type queue struct {
	out  io.Writer
	lost func(lines int)

	mu      sync.Mutex
	lines   [][]byte
	size    int
	dropped int
	idle    chan struct{} // closed when the goroutine has written everything; nil if none runs
}

// newQueue returns a queue in front of out. lost is called when out works again after lines were dropped, and may write to the queue.
func newQueue(out io.Writer, lost func(lines int)) *queue { return &queue{out: out, lost: lost} }

// Write implements io.Writer. It never fails.
func (q *queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	if q.size+len(line) > maxQueuedBytes {
		q.dropped++
	} else {
		q.lines, q.size = append(q.lines, bytes.Clone(line)), q.size+len(line)
	}
	first := q.idle == nil
	if first {
		q.idle = make(chan struct{})
		go q.drain()
	}
	q.mu.Unlock()
	if first {
		q.flush(writePatience)
	}
	return len(line), nil
}

// flush waits until all lines are written, but no longer than limit.
func (q *queue) flush(limit time.Duration) {
	q.mu.Lock()
	idle := q.idle
	q.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-time.After(limit):
	}
}

func (q *queue) drain() {
	for {
		q.mu.Lock()
		lines, dropped := q.lines, q.dropped
		q.lines, q.size, q.dropped = nil, 0, 0
		if len(lines)+dropped == 0 {
			close(q.idle)
			q.idle = nil
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		for _, line := range lines {
			_, _ = q.out.Write(line) // there is nowhere to report a failure
		}
		if dropped > 0 {
			q.lost(dropped)
		}
	}
}
