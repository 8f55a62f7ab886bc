package sms

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
)

const awkward = "Магазин \"A&B\" 100% {to}\n'; +1 \\"

func TestTextStaysTextInHTTPRequests(t *testing.T) {
	for name, c := range map[string]struct {
		path, body string
		read       func(r *http.Request) (to, text string)
	}{
		"query": {"/send?key=1&ref={id}&to={to}&text={text}", "", func(r *http.Request) (string, string) {
			return r.URL.Query().Get("to"),
				r.URL.Query().Get("text")
		}},
		"form": {"/send", "To={to}&Body={text}", func(r *http.Request) (string, string) {
			return r.PostFormValue("To"),
				r.PostFormValue("Body")
		}},
		"json": {"/send", `{"to":"{to}","text":"{text}"}`, func(r *http.Request) (string, string) {
			var fields struct{ To, Text string }
			if err := json.NewDecoder(r.Body).Decode(&fields); err != nil {
				t.Error(err)
			}
			return fields.To, fields.Text
		}},
		"json list": {"/send", `[{"to":"{to}","text":"{text}"}]`, func(r *http.Request) (string, string) {
			var list []struct{ To, Text string }
			if err := json.NewDecoder(r.Body).Decode(&list); err != nil || len(list) != 1 {
				t.Error(list, err)
				return "", ""
			}
			return list[0].To, list[0].Text
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Idempotency-Key") != "m1" || name == "query" && r.URL.Query().Get("ref") != "m1" {
					t.Errorf("the message can't be recognized: %v, %v", r.URL, r.Header)
				}
				user, password, _ := r.BasicAuth()
				if to, text := c.read(r); to != "+4915112345678" || text != awkward || user != "u" || password != "p" {
					t.Errorf("%s:%s sends %q to %q", user, password, text, to)
				}
				_, _ = io.WriteString(w, "queued: 17")
			}))
			defer s.Close()
			g := Provider{URL: channeltest.URL(t, strings.Replace(s.URL, "//", "//u:p@", 1)+c.path), Body: c.body, Expect: "queued",
				Net: channeltest.Loopback()}
			if answer, err := g.Send(t.Context(), channel.Message{ID: "m1", To: "+4915112345678", Text: awkward}); err != nil ||
				answer != "200 OK queued: 17" {
				t.Errorf("%q, %v", answer, err)
			}
		})
	}
}

func TestWhatIsNoSuccess(t *testing.T) {
	called := 0
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { called++ }))
	defer other.Close()
	for _, c := range []struct {
		status int
		body   string
		want   string
	}{
		{200, "ERROR = 2", "expected text: 200 OK ERROR = 2"}, {403, "wrong key", "403 Forbidden wrong key"},
		{302, "", "302 Found"}, {500, "", "500"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", other.URL)
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		g := Provider{URL: channeltest.URL(t, s.URL+"/?key=canary&text={text}"), Expect: "OK -", Net: channeltest.Loopback()}
		if _, err := g.Send(t.Context(), channel.Message{}); err == nil || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), "canary") {
			t.Errorf("%d %s: %v, want %q", c.status, c.body, err, c.want)
		}
		s.Close()
		if _, err := g.Send(t.Context(), channel.Message{}); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("nothing listens: %v", err)
		}
	}
	if called > 0 {
		t.Error("a redirect was followed")
	}
}

// TestTheStatusIsNotTheExpectedText asks a gateway that answers "200 OK" to errors as well.
func TestTheStatusIsNotTheExpectedText(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ERROR = 2") }))
	defer s.Close()
	for expect, accepted := range map[string]bool{"OK": false, "200 OK": true, "ERROR": true, "": true} {
		g := Provider{URL: channeltest.URL(t, s.URL), Expect: expect, Net: channeltest.Loopback()}
		if _, err := g.Send(t.Context(), channel.Message{}); (err == nil) != accepted {
			t.Errorf("%q is expected: %v", expect, err)
		}
	}
}
