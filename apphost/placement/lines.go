package placement

import (
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

const maxLines = 500

// logPrefix marks the lines in an app's output that are not the app's own.
const logPrefix = "palisade: "

// lines keeps the newest lines of an app's output.
type lines struct {
	lock sync.Mutex
	all  []hostapi.Line
}

func (l *lines) add(text string) {
	l.lock.Lock()
	defer l.lock.Unlock()
	now := time.Now()
	number := uint64(now.UnixMicro())
	if n := len(l.all); n > 0 {
		number = max(number, l.all[n-1].Number+1)
	}
	if len(l.all) == maxLines {
		l.all = append(l.all[:0], l.all[maxLines/4:]...)
	}
	l.all = append(l.all, hostapi.Line{Number: number, Time: now, Text: text})
}

func (l *lines) after(number uint64) []hostapi.Line {
	l.lock.Lock()
	defer l.lock.Unlock()
	var out []hostapi.Line
	for _, line := range l.all {
		if line.Number > number {
			out = append(out, line)
		}
	}
	return out
}
