package container

import (
	"bufio"
	"errors"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	longestLine = 4096
	drainTime   = time.Second // for the rest of the output after the app has ended
)

// output reads what an app writes.
type output struct {
	in, out *os.File
	done    chan struct{}

	lock sync.Mutex
	line string // the last one that is not empty
}

// newOutput makes a pipe for the app's output, and calls line with each line. The app's user can also open the pipe by name, because images
// link their log files to /dev/stdout.
func newOutput(user int, line func(string)) (*output, error) {
	out, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	if err := in.Chown(user, -1); err != nil {
		return nil, errors.Join(err, in.Close(), out.Close())
	}
	o := &output{in: in, out: out, done: make(chan struct{})}
	go func() {
		defer close(o.done)
		r := bufio.NewReaderSize(out, longestLine)
		for {
			b, err := r.ReadSlice('\n') // a longer line is cut into several
			if text := strings.TrimRight(string(b), "\r\n"); len(b) > 0 {
				if strings.TrimSpace(text) != "" {
					o.lock.Lock()
					o.line = text
					o.lock.Unlock()
				}
				if line != nil {
					line(text)
				}
			}
			if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
				return
			}
		}
	}()
	return o, nil
}

// last returns the last line, once the app has ended.
func (o *output) last() string {
	_ = o.in.Close()
	select {
	case <-o.done:
	case <-time.After(drainTime):
	}
	o.lock.Lock()
	defer o.lock.Unlock()
	return o.line
}

func (o *output) close() {
	_ = o.in.Close()
	_ = o.out.Close()
	<-o.done
}
