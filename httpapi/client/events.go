package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// silence is how long a stream may send nothing, not even a heartbeat, before it counts as broken: three intervals of the server's
	// heartbeats.
	silence  = 45 * time.Second
	maxEvent = 8 << 20
)

// Events follows all changes after a log index, or from now on if after is nil, and connects again if the stream breaks off, without losing
// or repeating an event. It ends with the context's error, or with one that a retry can't fix. An event of type "reset" (wire.EventReset)
// means that events are missing because the server no longer has them: read everything again.
func (c *Client) Events(ctx context.Context, after *uint64) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := stream{c: c, yield: yield}
		if after != nil {
			s.id = strconv.FormatUint(*after, 10)
		}
		start, backoff := time.Now(), loop.Backoff{First: firstBackoff, Longest: longestBackoff}
		foreign := 0 // connections in a row that ended with errForeign
		for {
			base := c.base()
			err := s.connect(ctx)
			if s.stopped {
				return
			}
			retry, pause := retryable(err)
			if errors.Is(err, errForeign) {
				foreign++
				retry = foreign < len(c.bases)
			} else if s.alive {
				foreign = 0
			}
			if s.alive {
				s.alive = false
				start = time.Now()
				backoff.Reset()
			}
			if retry {
				c.leave(base)
			}
			pause = max(pause, backoff.Next())
			late := c.retryFor != 0 && time.Since(start)+pause > c.retryFor
			if !retry || late || !loop.Sleep(ctx, pause) {
				if ctx.Err() != nil {
					err = ctx.Err()
				}
				yield(Event{}, err)
				return
			}
		}
	}
}

// stream is the state that Events keeps from one connection to the next.
type stream struct {
	c       *Client
	yield   func(Event, error) bool
	id      string // last id received, "" for none
	done    int    // events delivered after that id, which come again after a reconnect
	skip    int    // how many of them the server has yet to repeat on this connection
	alive   bool   // this connection was answered
	stopped bool   // the caller wants no more
}

// connect follows the stream until it breaks off; the error is never nil.
func (s *stream) connect(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(silence, func() { cancel(ErrNoAnswer) })
	defer watchdog.Stop()
	q := call{method: http.MethodGet, path: "/v1/events", query: url.Values{}}
	if s.id != "" {
		q.query.Set("from", s.id)
	}
	res, err := s.c.send(ctx, q, nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		b, _ := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
		return &retryAfterError{problemOf(res, b), res.Header.Get("Retry-After")}
	}
	if media := res.Header.Get("Content-Type"); !strings.HasPrefix(media, "text/event-stream") {
		return fmt.Errorf("%w: it has the type %q, not events", errForeign, media)
	}
	s.alive, s.skip = true, s.done
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, maxEvent)
	var id string
	var data []byte
	for lines.Scan() {
		watchdog.Reset(silence)
		field, value, _ := bytes.Cut(lines.Bytes(), []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch {
		case len(lines.Bytes()) == 0:
			if err := s.dispatch(id, data); err != nil || s.stopped {
				return err
			}
			id, data = "", nil
		case string(field) == "id":
			id = string(value)
		case string(field) == "data":
			data = append(data, value...)
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("%w: an event has more than %d MiB", errForeign, maxEvent>>20)
	} else if err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// dispatch delivers one event, unless it was delivered before the stream broke off.
func (s *stream) dispatch(id string, data []byte) error {
	if len(data) > 0 {
		var e Event
		if err := json.Unmarshal(data, &e); err != nil {
			return fmt.Errorf("%w: %w", errForeign, err)
		}
		switch {
		case e.Type == wire.EventReset:
			s.skip = 0
		case s.skip > 0:
			s.skip--
			if id != "" {
				s.id, s.done, s.skip = id, 0, 0
			}
			return nil
		}
		s.done++
		if !s.yield(e, nil) {
			s.stopped = true
		}
	}
	// An id without data says where the stream starts. After a reconnect, that is the id that s has already.
	if id != "" && (len(data) > 0 || id != s.id) {
		s.id, s.done = id, 0
	}
	return nil
}
