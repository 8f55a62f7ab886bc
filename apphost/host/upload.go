package host

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tarball"
	"github.com/palisade/palisade/internal/util/loop"
)

// uploads keeps what the service itself sends within the owner's limit. While uploads send data, they share one half of the limit, and
// the apps the other.
type uploads struct {
	lock      sync.Mutex
	active    int       // chunks that wait, or were sent within uploadLinger
	paidUntil time.Time // when the bytes so far will have been sent at the permitted rate
}

// leftForApps returns the part of the owner's limit that apps may use now.
func (u *uploads) leftForApps(limit int64) int64 {
	u.lock.Lock()
	defer u.lock.Unlock()
	if u.active > 0 {
		return limit - limit/2
	}
	return limit
}

// delay returns how long an upload must wait before it sends n bytes.
func (u *uploads) delay(n int, limit int64) time.Duration {
	if limit <= 0 {
		return 0
	}
	const burst = 50 * time.Millisecond // makes up for timers that fire late
	u.lock.Lock()
	defer u.lock.Unlock()
	if time.Since(u.paidUntil) > burst {
		u.paidUntil = time.Now().Add(-burst)
	}
	u.paidUntil = u.paidUntil.Add(2 * time.Duration(n) * time.Second / time.Duration(limit))
	return time.Until(u.paidUntil)
}

// uploadLinger is how long the apps keep only their half of the limit after an upload has sent a chunk.
const uploadLinger = 2 * time.Second

func (s *Service) countChunks(change int) {
	s.uploads.lock.Lock()
	before := s.uploads.active
	s.uploads.active += change
	s.uploads.lock.Unlock()
	if before == 0 || before+change == 0 {
		s.wakeUnits()
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// upload calls send with what write writes, at the rate that the owner permits. The bytes count towards the traffic of the month.
func (s *Service) upload(ctx context.Context, write func(io.Writer) error, send func(io.Reader) error) error {
	const chunk = 32 << 10
	var settings ownerSettings
	var settingsRead time.Time
	var writeErr error
	err := tarball.Pipe(func(w io.Writer) error {
		buffered := bufio.NewWriterSize(w, chunk) // gzip writes a few hundred bytes at a time
		if writeErr = write(buffered); writeErr != nil {
			return writeErr
		}
		return buffered.Flush()
	}, func(r io.Reader) error {
		return send(readerFunc(func(b []byte) (int, error) {
			n, err := r.Read(b[:min(len(b), chunk)])
			if time.Since(settingsRead) > time.Second {
				settings, _ = s.dir.ownerSettings() // watchSettings logs an error
				settingsRead = time.Now()
			}
			if n > 0 && settings.Upload > 0 { // an exec without output takes nothing from the apps
				s.countChunks(1)
				defer time.AfterFunc(uploadLinger, func() { s.countChunks(-1) })
			}
			if delay := s.uploads.delay(n, settings.Upload); delay > 0 && !loop.Sleep(ctx, delay) {
				return 0, ctx.Err()
			}
			s.state.addTraffic(uint64(n))
			return n, err
		}))
	})
	if writeErr != nil && !errors.Is(writeErr, io.ErrClosedPipe) { // the HTTP client reports it as a failure of the connection
		return writeErr
	}
	return err
}

func connectionLost(err error) bool {
	return errors.As(err, new(*url.Error)) || errors.As(err, new(*net.OpError))
}

// faultText describes an error for customers, who must not see the addresses of nodes.
func faultText(err error) string {
	if connectionLost(err) {
		return "its app host has lost the connection to the fleet"
	}
	return hostapi.CleanLine(err.Error())
}
