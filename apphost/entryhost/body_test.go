package entryhost_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestASmallBodyIsSentWithItsHeader: the app gets all of the request, or nothing of it.
func TestASmallBodyIsSentWithItsHeader(t *testing.T) {
	a := newApp(t, "a", hello)
	b, _ := serve(t, a.Replica)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader("half"))
	r.ContentLength = 8
	w := httptest.NewRecorder()
	b.ServeHTTP(w, r)
	if states, _ := b.States(); w.Code != http.StatusBadGateway || a.got.Load() != 0 || !states[0].Up {
		t.Errorf("half a body: status %d, the app got %d requests, and its state is %v", w.Code, a.got.Load(), states)
	}
}

func TestBodiesOfAllSizesArrive(t *testing.T) {
	dead := newApp(t, "dead", hello)
	dead.Close()
	for _, size := range []int{1, 4 << 10, 4<<10 + 1, 1 << 20} {
		_, s := serve(t, dead.Replica, newApp(t, "a", hello).Replica)
		body := strings.Repeat("x", size)
		if status, got := send(t, "POST", s.URL, body); status != http.StatusOK || !strings.HasSuffix(got, " "+body+"?") {
			t.Errorf("%d bytes: status %d, and an answer of %d bytes", size, status, len(got))
		}
	}
}

func TestAnAppCanRefuseABodyBeforeItIsSent(t *testing.T) {
	_, s := serve(t, newApp(t, "a", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }).Replica)
	c, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if _, _ = io.Copy(io.Discard, res.Body); res.StatusCode != http.StatusForbidden {
		t.Error(res.Status)
	}
}
