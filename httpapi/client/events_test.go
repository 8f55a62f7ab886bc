package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// Each event comes once, and in order, although the stream breaks off again and again, also between events with the same index.
func TestEventsResume(t *testing.T) {
	f := apitest.New(t)
	var n atomic.Int32
	breaks := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			after := 300 + int(n.Add(1))*97%1200 // in bytes, so that it breaks at different places in the three events of an index
			x, cancel := context.WithCancel(r.Context())
			defer cancel()
			next.ServeHTTP(&leaky{ResponseWriter: w, left: after, cut: cancel}, r.WithContext(x))
		})
	}
	c := clientOf(t, f, breaks, client.Options{})
	const batches, each = 30, 3
	go func() {
		for i := range batches {
			var ops []fsm.Op
			for j := range each {
				ops = append(ops, fsm.DeclareVM{ID: fmt.Sprintf("vm-%d-%d", i, j)})
			}
			f.Apply(fsm.Batch{Ops: ops})
		}
	}()
	var got []string
	from := uint64(1) // apitest.New has created the tokens at this index
	for e, err := range c.Events(ctx(t, wait.Patience), &from) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, e.VM.ID)
		if len(got) == batches*each {
			break
		}
	}
	for i, id := range got {
		if want := fmt.Sprintf("vm-%d-%d", i/each, i%each); id != want {
			t.Fatalf("event %d is %s, want %s", i, id, want)
		}
	}
}

// leaky passes on as many bytes as left says, and then breaks the connection.
type leaky struct {
	http.ResponseWriter
	left int
	cut  func()
}

func (l *leaky) Unwrap() http.ResponseWriter { return l.ResponseWriter }

func (l *leaky) Write(b []byte) (int, error) {
	if len(b) >= l.left {
		_, _ = l.ResponseWriter.Write(b[:l.left])
		_ = http.NewResponseController(l.ResponseWriter).Flush()
		l.cut()
		return 0, errors.New("cut")
	}
	l.left -= len(b)
	return l.ResponseWriter.Write(b)
}

func TestEventsEnd(t *testing.T) {
	f := apitest.New(t)
	c := clientOf(t, f, nil, client.Options{})
	x, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		f.Apply(fsm.DeclareVM{ID: "a"})
	}()
	from := uint64(1) // apitest.New has created the tokens at this index
	n := 0
	for _, err := range c.Events(x, &from) {
		if err != nil {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
			break
		}
		n++
		cancel()
	}
	if n != 1 {
		t.Errorf("%d events", n)
	}
	// The client does not try again if the server does not accept its credentials.
	bad := clientOf(t, f, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { r.Header.Del("Authorization"); next.ServeHTTP(w, r) })
	}, client.Options{})
	for _, err := range bad.Events(ctx(t, wait.Patience), nil) {
		if p := (*client.Problem)(nil); !errors.As(err, &p) || p.Code != wire.CodeUnauthorized {
			t.Errorf("got %v", err)
		}
	}
}
