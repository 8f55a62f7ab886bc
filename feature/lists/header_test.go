package lists

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

const feedKey = "CANARY-0123456789"

// setWithHeader sets a feed with a header, as the leader does.
func (b *bed) setWithHeader(url, value string) (fsm.ListSource, *fsm.Error) {
	b.t.Helper()
	b.loader.node.Secrets = &sealer{key: make([]byte, pki.KeyBytes)}
	source := fsm.ListSource{URL: url, Interval: time.Hour, MaxBytes: 1 << 20, HeaderName: "X-Api-Key", HeaderValue: value}
	op, refused, err := b.loader.screen(fsm.DescribeList{Name: "feed", Source: &source})
	if err != nil {
		b.t.Fatal(err)
	}
	if refused != nil {
		return source, refused
	}
	return b.apply(op).List.Source, nil
}

func TestAHeaderIsSealedForOneServer(t *testing.T) {
	b := newBed(t)
	source, refused := b.setWithHeader(b.server.URL, feedKey)
	if refused != nil || strings.Contains(fmt.Sprint(source), "CANARY") {
		t.Fatalf("stored %+v, %v", source, refused)
	}
	if kept, _ := b.setWithHeader(b.server.URL+"/v2", feature.Hidden); kept.SealedHeader != source.SealedHeader {
		t.Errorf("written back as shown, it became %+v", kept)
	}
	source.URL = newBed(t).server.URL
	if _, refused := b.setWithHeader(source.URL, feature.Hidden); refused == nil {
		t.Error("the secret was kept for another server")
	}
	if _, err := b.loader.openHeader("feed", source); err == nil {
		t.Error("the secret was opened for another server")
	}
	for _, answer := range []string{`{"error":"unknown key ` + feedKey + `"}`, "192.0.2.1\n192.0.2.2\n" + feedKey[:9] + "\n"} {
		b.step(time.Hour, http.StatusOK, answer)
		if status := b.failure(); status == "" || strings.Contains(status, "CANARY") {
			t.Errorf("%q gives the status %q", answer, status)
		}
	}
	for _, line := range []string{feedKey, feedKey + ":", "a b: " + feedKey, "A: b\r\nC: " + feedKey, "host: " + feedKey} {
		if _, _, err := parseHeader(line); err == nil || strings.Contains(err.Error(), "CANARY") {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestSecretsDoNotFollowARedirectToAnotherServer(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(fmt.Sprint(r.Header), "CANARY") {
			t.Errorf("another server got %v", r.Header)
		}
		fmt.Fprintln(w, "192.0.2.1")
	}))
	defer other.Close()
	own := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Api-Key") != feedKey {
			t.Errorf("%s was asked without the key", r.URL.Path)
		}
		next := map[string]string{"/": "/moved?key=CANARY", "/moved": other.URL}
		http.Redirect(w, r, next[r.URL.Path], http.StatusFound)
	}))
	defer own.Close()
	b := newBed(t)
	if _, refused := b.setWithHeader(own.URL, feedKey); refused != nil {
		t.Fatal(refused)
	}
	if got := b.step(0, http.StatusOK, ""); len(got) != 1 {
		t.Errorf("loaded %v: %s", got, b.failure())
	}
}

func TestAFeedOfShortBans(t *testing.T) {
	b := newBed(t)
	expect := func(body string, entries int, status string) {
		t.Helper()
		got := b.step(time.Hour, http.StatusOK, body)
		if len(got) != entries || !strings.Contains(b.failure(), status) || status == "" && b.failure() != "" {
			t.Errorf("%q gives %v and %q, want %d entries and %q", body, got, b.failure(), entries, status)
		}
	}
	const four = `["192.0.2.1","192.0.2.3","192.0.2.5","192.0.2.7"]`
	b.source(b.server.URL, 1<<20)
	expect(four, 4, "")
	b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}})
	expect("null", 4, "--allow-shrink")
	expect(`["192.0.2.1"]`, 4, "min_list_share")

	b.describe(fsm.ListSource{URL: b.server.URL, Interval: time.Hour, MaxBytes: 1 << 20, AllowShrink: true, OutsideOnly: true})
	expect("", 4, "no entry")
	expect(`["192.0.2.1",`, 4, "JSON")
	expect(`{"message":"access forbidden"}`, 4, "stays")
	expect(`["192.0.2.1"]`, 1, "")
	expect("null", 0, "")
	expect(four, 4, "")
	b.apply(fsm.DeclareVM{ID: "web", Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")}})
	expect(four, 3, "192.0.2.7")
	expect("[ ]\n", 0, "")
}
