package lists

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/texttest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// bed has a loader in a fleet of one node, and a server with a feed.
type bed struct {
	t      *testing.T
	store  *fsm.Store
	loader *loader
	now    time.Time
	server *httptest.Server
	needs  []dependency.Server
	dns    map[string]string

	mu      sync.Mutex
	index   uint64
	body    []byte
	code    int
	asked   int
	etags   []string // that the loader sent
	query   string   // of the last request
	refused bool     // the next proposal of a part gets no answer
	lost    bool     // the next commit does not get through
	after   string   // Retry-After of the server
	aborted int      // uploads
}

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{t: t, store: fsm.NewStore(), now: time.Unix(1_800_000_000, 0), code: http.StatusOK}
	b.server = httptest.NewServer(http.HandlerFunc(b.serve))
	t.Cleanup(b.server.Close)
	b.loader = newLoader(feature.Node{ID: "n1", Log: slog.New(slog.DiscardHandler), View: b.store.View, Propose: b.propose,
		Secrets: plainSecrets{}, Ask: b.askSelf}, t.TempDir())
	b.loader.servers.lookup = b.lookup
	b.loader.changes = b.store.Watch(0)
	return b
}

// plainSecrets stores secrets in clear.
type plainSecrets struct{}

func (plainSecrets) Seal(_, _ string, secret []byte) ([]byte, error) { return secret, nil }
func (plainSecrets) Open(_, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

// apply commits one op and returns its result.
func (b *bed) apply(op fsm.Op) fsm.Result {
	b.t.Helper()
	res, err := b.propose(b.t.Context(), fsm.Command{Actor: "test", Op: op})
	if err != nil || res.Err != nil {
		b.t.Fatal(err, res.Err)
	}
	return res
}

func (b *bed) serve(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asked++
	b.etags = append(b.etags, r.Header.Get("If-None-Match"))
	b.query = r.URL.RawQuery
	etag := fmt.Sprintf(`"%x"`, b.body)
	if b.code == http.StatusOK && r.Header.Get("If-None-Match") == etag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	w.Header().Set("ETag", etag)
	if b.after != "" {
		w.Header().Set("Retry-After", b.after)
	}
	w.WriteHeader(b.code)
	_, _ = w.Write(b.body)
}

func (b *bed) propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, part := c.Op.(fsm.AddListChunk); part && b.refused {
		b.refused = false
		return fsm.Result{}, fsm.ErrUnknown
	}
	switch c.Op.(type) {
	case fsm.CommitList:
		if b.lost {
			b.lost = false
			return fsm.Result{}, fsm.ErrUnavailable
		}
	case fsm.AbortList:
		b.aborted++
	}
	b.index++
	c.Time = time.Unix(int64(b.index), 0)
	data, err := fsmtest.Marshal(c)
	if err != nil {
		return fsm.Result{}, err
	}
	r, err := b.store.ApplyBatch([]fsm.Entry{{Index: b.index, Data: data}})
	if err != nil {
		return fsm.Result{}, err
	}
	return r[0], nil
}

// step lets time pass, and returns the entries of the list.
func (b *bed) step(d time.Duration, code int, body string) []string {
	b.t.Helper()
	b.mu.Lock()
	b.code, b.body = code, []byte(body)
	b.mu.Unlock()
	b.now = b.now.Add(d)
	b.loader.start(b.t.Context(), b.now)
	b.loader.loads.Wait()
	_, set, _ := b.store.View().List("feed")
	var out []string
	for p := range set.All() {
		out = append(out, p.String())
	}
	return out
}

func (b *bed) source(url string, maxBytes uint64) {
	b.t.Helper()
	b.describe(fsm.ListSource{URL: url, Interval: time.Hour, MaxBytes: maxBytes})
}

func (b *bed) describe(s fsm.ListSource) {
	b.t.Helper()
	b.apply(fsm.DescribeList{Name: "feed", Source: &s})
}

// succeed replaces the loader by that of a new leader.
func (b *bed) succeed(last *loader) {
	b.loader = newLoader(last.node, last.dir)
	b.loader.changes = b.store.Watch(b.index)
	b.loader.node.Ask = func(ctx context.Context, _ string, _ fsm.Query) (fsm.Report, error) {
		topic, answer := askPastLoads.By(last.PastLoads)
		body, err := answer(ctx, []byte("{}"))
		return fsm.Report{Answers: map[string][]byte{topic: body}}, err
	}
	b.loader.takeOver(b.t.Context())
}

func (b *bed) failure() string {
	return b.loader.Statuses()["feed"].Error
}

func TestAListIsLoadedFromItsSource(t *testing.T) {
	b := newBed(t)
	b.describe(fsm.ListSource{URL: b.server.URL + "/drop.txt?xxxxx", Sealed: b.server.URL + "/drop.txt?key=secret",
		Interval: time.Hour, MaxBytes: 1 << 20})
	b.refused = true
	one := []string{"192.0.2.0/24"}
	if got := b.step(0, 200, "192.0.2.0/24 # x\n192.0.2.1\n"); !slices.Equal(got, one) {
		t.Fatalf("loaded %v (%s)", got, b.failure())
	}
	l, _, _ := b.store.View().List("feed")
	if b.query != "key=secret" {
		t.Errorf("the source was asked with the query %q", b.query)
	}
	if l.Origin != b.server.URL+"/drop.txt?xxxxx" || l.Actor != "node:n1" {
		t.Errorf("the list is %+v", l)
	}
	if b.step(time.Minute, 200, "198.51.100.0/24"); b.asked != 1 {
		t.Errorf("asked %d times within the interval", b.asked)
	}
	if got := b.step(time.Hour, 200, "192.0.2.0/24 # x\n192.0.2.1\n"); !slices.Equal(got, one) || b.etags[1] == "" {
		t.Errorf("an unchanged source: %v, asked with %q", got, b.etags)
	}
	index := b.index
	b.step(time.Hour, 200, "192.0.2.0/24\n")
	if b.index != index {
		t.Error("the same content in another text was proposed")
	}

	// The list stays, whatever goes wrong.
	for what, bad := range map[string]struct {
		code int
		body string
	}{
		"404":   {404, "not found"},
		"empty": {200, "# nothing today\n"},
		"HTML":  {200, "<html>\n<body>\nplease log in\n192.0.2.1\n</body>\n"},
		"large": {200, strings.Repeat("203.0.113.1\n", 100_000)},
		"many":  {200, "10.0.0.0/7\n"},
	} {
		if got := b.step(time.Hour, bad.code, bad.body); !slices.Equal(got, one) || b.failure() == "" {
			t.Errorf("%s: the list has %v, the error is %q", what, got, b.failure())
		}
	}
	asked := b.asked
	b.step(time.Hour, 200, "192.0.2.0/24\n198.51.100.7\nnonsense\n")
	if b.asked != asked+1 || !strings.Contains(b.failure(), "line 3") {
		t.Errorf("after a failure: asked %d times more, note %q", b.asked-asked, b.failure())
	}
	if got := b.step(0, 200, ""); !slices.Equal(got, []string{"192.0.2.0/24", "198.51.100.7/32"}) {
		t.Errorf("the list has %v", got)
	}

	// The next load undoes the changes that others have made to the list.
	b.apply(fsm.PatchList{Name: "feed", Remove: fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.7/32"))})
	if got := b.step(time.Hour, 200, "192.0.2.0/24\n198.51.100.7\nnonsense\n"); len(got) != 2 {
		t.Errorf("the list has %v", got)
	}
	b.apply(fsm.DescribeList{Name: "feed", Source: &fsm.ListSource{}})
	asked = b.asked
	if got := b.step(2*time.Hour, 200, "203.0.113.0/24"); len(got) != 2 || b.asked != asked {
		t.Error("a list without a source was loaded")
	}
}

// TestAFeedSparesWhoAdministers: if a feed contains an address from which the fleet is administered, only the rest of its network is
// blocked, and the status says so.
func TestAFeedSparesWhoAdministers(t *testing.T) {
	b := newBed(t)
	b.apply(fsm.CreateToken{Name: "office", Scope: fsm.ScopeAdmin, Hash: [32]byte{1}})
	if res, err := b.propose(t.Context(),
		fsm.Command{Actor: "token:office", From: "192.0.2.2", Op: fsm.TouchToken{Name: "office"}}); err != nil || res.Err != nil {
		t.Fatal(err, res.Err)
	}
	b.source(b.server.URL+"/drop.txt", 1<<20)
	b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}})
	if got := b.step(0, 200, "192.0.2.0/30\n198.51.100.7\n"); !slices.Equal(got,
		[]string{"192.0.2.0/31", "192.0.2.3/32", "198.51.100.7/32"}) || !strings.Contains(b.failure(), "192.0.2.2") {
		t.Errorf("loaded %v, with the note %q", got, b.failure())
	}
	if b.loader.Problem() != "" {
		t.Errorf("the node has the problem %q", b.loader.Problem())
	}
}

// TestASourceDoesNotWidenAHold: the new content would affect more addresses than the settings allow, so the list stays.
func TestASourceDoesNotWidenAHold(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL+"/drop.txt", 1<<20)
	one := []string{"192.0.2.0/24"}
	if got := b.step(0, 200, "192.0.2.0/24"); !slices.Equal(got, one) {
		t.Fatalf("loaded %v (%s)", got, b.failure())
	}
	b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Terms: fsm.Terms{Direction: fsm.Out}})
	indexBefore := b.index
	if got := b.step(time.Hour, 200, "192.0.2.0/24\n198.18.0.0/15"); !slices.Equal(got, one) ||
		!strings.Contains(b.failure(), "more than 65536 addresses") {
		t.Errorf("the list has %v, the error is %q", got, b.failure())
	}
	if b.index != indexBefore {
		t.Errorf("refused content was written into the log, in %d entries", b.index-indexBefore)
	}
	if got := b.step(time.Hour, 200, "192.0.2.0/24\n198.18.0.0/24"); len(got) != 2 || b.failure() != "" {
		t.Errorf("the list has %v, the error is %q", got, b.failure())
	}
}

// TestABrokenFeedUnblocksNothing: the node's problem names the list and the wrong line.
func TestABrokenFeedUnblocksNothing(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL+"/drop.txt", 1<<20)
	var feed strings.Builder
	for i := range 500 {
		fmt.Fprintf(&feed, "198.18.%d.%d\n", i>>8, i&255)
	}
	if got := b.step(0, 200, feed.String()); len(got) != 500 {
		t.Fatalf("loaded %d entries (%s)", len(got), b.failure())
	}
	b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Terms: fsm.Terms{Direction: fsm.Out}})
	for body, reason := range map[string]string{
		"192.0.2.1\n":               "has 1 entry, the last on line 1: less than 50 %",
		feed.String()[:2000]:        "less than 50 %",
		"; This list has ended\n":   `line 1: "This list has ended"`,
		"":                          "has no entry",
		"<html>\n<body>\n</html>\n": "3 of 3 entries have no valid address or CIDR, for example line 1: ",
	} {
		got := b.step(time.Hour, 200, body)
		if problem := b.loader.Problem(); len(got) != 500 || !strings.Contains(problem, "feed: ") || !strings.Contains(problem, reason) {
			t.Errorf("%.20q: the list has %d entries, the problem is %q", body, len(got), problem)
		}
	}
	part, _, _ := strings.Cut(feed.String(), "198.18.1.200\n")
	if got := b.step(time.Hour, 200, part); len(got) != 456 || b.failure() != "" {
		t.Errorf("the list has %d entries (%s)", len(got), b.failure())
	}
}

// TestAnUploadThatFailsLeavesNothing: the unfinished upload would use space that all lists share.
func TestAnUploadThatFailsLeavesNothing(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL+"/drop.txt", 1<<20)
	b.lost = true
	if got := b.step(0, 200, "192.0.2.0/24"); len(got) > 0 || b.failure() == "" || b.aborted != 1 {
		t.Errorf("the list has %v (%s), %d uploads were aborted", got, b.failure(), b.aborted)
	}
	if got := b.step(time.Hour, 200, "192.0.2.0/24"); len(got) != 1 || b.aborted != 1 {
		t.Errorf("then the list has %v (%s), %d uploads were aborted", got, b.failure(), b.aborted)
	}
}

// TestAFeedThatFailsIsAskedAtItsInterval: some providers lock out clients that ask more often or that do not send the ETag back.
func TestAFeedThatFailsIsAskedAtItsInterval(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL, 1<<20)
	good, broken := "192.0.2.0/24\n", "<html>\n<body>\n"
	b.step(0, 200, good)
	b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Terms: fsm.Terms{Direction: fsm.Out}})
	day := func(code int, body string) (asked int, etags []string) {
		t.Helper()
		before := b.asked
		for range 24 * 12 {
			if got := b.step(5*time.Minute, code, body); len(got) != 1 {
				t.Fatalf("%d: the list has %v", code, got)
			}
		}
		return b.asked - before, b.etags[before:]
	}
	old, refused := fmt.Sprintf(`"%x"`, good), fmt.Sprintf(`"%x"`, broken)
	if asked, etags := day(503, "no"); asked != 24 || etags[23] != old || b.failure() == "" {
		t.Errorf("while the server fails: asked %d times, at last with the ETag %s (%s)", asked, etags[asked-1], b.failure())
	}
	if asked, etags := day(200, broken); asked != 24 || etags[0] != old || etags[23] != refused ||
		!strings.Contains(b.failure(), "no valid address") {
		t.Errorf("while the content is broken: asked %d times, at last with the ETag %s (%s)", asked, etags[asked-1], b.failure())
	}
	b.after = "36000"
	if asked, _ := day(429, "too many"); asked != 3 {
		t.Errorf("a server that wants to be asked after 10 hours was asked %d times in a day", asked)
	}
	b.after = time.Now().Add(11 * time.Hour).UTC().Format(http.TimeFormat)
	if asked, _ := day(429, "too many"); asked > 3 {
		t.Errorf("a server whose Retry-After is a date was asked %d times in a day", asked)
	}
}

// TestRefusedContentIsTakenOnceItMay: content that would have removed most of a blocked list is used after the block has ended, without
// another request to the server.
func TestRefusedContentIsTakenOnceItMay(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL, 1<<20)
	b.step(0, 200, strings.Join([]string{"192.0.2.1", "192.0.2.3", "192.0.2.5"}, "\n"))
	block := b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Terms: fsm.Terms{Direction: fsm.Out}}).Block
	if got := b.step(time.Hour, 200, "192.0.2.1\n"); len(got) != 3 || b.failure() == "" {
		t.Fatalf("the list has %v (%s)", got, b.failure())
	}
	checked, asked := b.loader.Statuses()["feed"].CheckedAt, b.asked
	b.apply(fsm.LiftBlock{ID: block.ID})
	if got := b.step(retryInterval, 200, "192.0.2.1\n"); len(got) != 1 || b.failure() != "" || b.asked != asked {
		t.Errorf("the list has %v (%s), and the server was asked %d times", got, b.failure(), b.asked-asked)
	}
	if now := b.loader.Statuses()["feed"].CheckedAt; !now.Equal(checked) {
		t.Errorf("the source was asked at %v, the status says %v", checked, now)
	}
}

// TestANewLeaderKeepsTheIntervals: the leader changes whenever it is drained, and that must not cause more requests to the servers of
// feeds.
func TestANewLeaderKeepsTheIntervals(t *testing.T) {
	b := newBed(t)
	b.apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
	b.source(b.server.URL, 1<<20)
	const text = "192.0.2.0/24\n198.51.100.7\nnonsense\n"
	b.step(0, http.StatusOK, text)
	last := b.loader
	last.resigned = true
	if len(last.Statuses()) > 0 {
		t.Error("a node that does not lead any more has the status of feeds")
	}
	b.succeed(last)
	if b.step(59*time.Minute, http.StatusOK, "192.0.2.0/24"); b.asked != 1 || b.loader.Statuses()["feed"].CheckedAt.IsZero() {
		t.Errorf("asked %d times within the interval; the status is %+v", b.asked, b.loader.Statuses())
	}
	if b.step(time.Minute, http.StatusOK, text); b.asked != 2 || b.etags[1] == "" || !strings.Contains(b.failure(), "line 3") {
		t.Errorf("asked %d times, with the ETags %q; the note is %q", b.asked, b.etags, b.failure())
	}
	b.source(b.server.URL+"/other", 1<<20)
	b.succeed(last)
	if b.step(0, http.StatusOK, "192.0.2.0/24"); b.asked != 3 {
		t.Error("a new source is not loaded at once")
	}
}

// TestASilentServerIsAskedLessOften: the pause between two attempts doubles, up to the interval of the feed.
func TestASilentServerIsAskedLessOften(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL, 1<<20)
	b.server.Close()
	var tries []int
	for minute := range 4 * 60 {
		if b.step(time.Minute, 200, ""); b.loader.Statuses()["feed"].CheckedAt.Equal(b.now) {
			tries = append(tries, minute)
		}
	}
	if want := []int{0, 5, 15, 35, 75, 135, 195}; !slices.Equal(tries, want) {
		t.Errorf("it was tried in the minutes %v, want %v", tries, want)
	}
}

// TestASourceThatWasRemovedIsNotAsked: a source can be removed while its load waits for slower ones.
func TestASourceThatWasRemovedIsNotAsked(t *testing.T) {
	b := newBed(t)
	for range maxLoads {
		b.loader.slots <- struct{}{}
	}
	b.source(b.server.URL+"/drop.txt", 1<<20)
	b.loader.start(t.Context(), b.now)
	b.describe(fsm.ListSource{})
	for range maxLoads {
		<-b.loader.slots
	}
	b.loader.loads.Wait()
	if b.asked > 0 {
		t.Error("it was asked")
	}
}

// TestAListThatIsMadeAnewIsLoaded: a list that was deleted and created again is loaded at once, although its feed was loaded a moment
// before.
func TestAListThatIsMadeAnewIsLoaded(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL, 1<<20)
	b.step(0, http.StatusOK, "192.0.2.0/24")
	b.apply(fsm.DeleteList{Name: "feed"})
	b.source(b.server.URL, 1<<20)
	if got := b.step(time.Second, http.StatusOK, "192.0.2.0/24"); len(got) != 1 {
		t.Errorf("it has %v (%s)", got, b.failure())
	}
}

// TestASlowSourceDoesNotDelayOthers also checks that no second request is sent to a slow server during the first.
func TestASlowSourceDoesNotDelayOthers(t *testing.T) {
	b := newBed(t)
	hold := make(chan struct{})
	asked := make(chan struct{}, 10)
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		select {
		case <-hold:
			_, _ = w.Write([]byte("198.51.100.0/24"))
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(slow.Close)
	for i := range maxLoads - 1 {
		b.apply(fsm.DescribeList{Name: fmt.Sprint("a", i), Source: &fsm.ListSource{URL: slow.URL, Interval: time.Hour, MaxBytes: 1 << 20}})
	}
	start := func(now time.Time) {
		started := make(chan struct{})
		go func() { b.loader.start(t.Context(), now); close(started) }()
		wait.Receive(t, "the loader starts its loads without waiting for them", started)
	}
	start(b.now)
	for range maxLoads - 1 {
		wait.Receive(t, "all slow sources are asked at the same time", asked)
	}
	b.body = []byte("192.0.2.0/24")
	b.source(b.server.URL, 1<<20) // "feed" comes after the names of the slow lists
	start(b.now)
	wait.Until(t, "the other list is loaded", func() bool { l, _, _ := b.store.View().List("feed"); return l.Size == 1 })
	start(b.now.Add(24 * time.Hour))
	close(hold)
	b.loader.loads.Wait()
	for name, s := range b.loader.Statuses() {
		if l, _, _ := b.store.View().List(name); l.Size != 1 || s.Error != "" || s.CheckedAt.IsZero() {
			t.Errorf("%s has %d entries: %+v", name, l.Size, s)
		}
	}
	if n := len(b.loader.Statuses()); n != maxLoads || len(asked) != 0 {
		t.Errorf("%d lists were loaded, the slow ones asked %d times more", n, len(asked))
	}
}

func TestAPackedSourceIsBounded(t *testing.T) {
	b := newBed(t)
	b.source(b.server.URL, 10_000)
	if got := b.step(0, 200, texttest.Packed("192.0.2.0/24\n").Text); len(got) != 1 {
		t.Errorf("packed: %v (%s)", got, b.failure())
	}
	if got := b.step(time.Hour, 200, texttest.Packed(strings.Repeat("203.0.113.1 # x\n", 1_000_000)).Text); len(got) != 1 ||
		!strings.Contains(b.failure(), "larger") {
		t.Errorf("a bomb: %v (%s)", got, b.failure())
	}
}

func TestFilesOfListsAreInOneDirectory(t *testing.T) {
	b := newBed(t)
	dir, outside := b.loader.dir, filepath.Join(t.TempDir(), "secret")
	for path, text := range map[string]string{filepath.Join(dir, "drop.txt"): "192.0.2.0/24\n", outside: "198.51.100.0/24\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(outside, filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{outside, filepath.Join(dir, "link"), dir + "/../x", dir, filepath.Join(dir, "none")} {
		b.source("file://"+path, 1000)
		if got := b.step(time.Hour, 200, ""); len(got) > 0 || b.failure() == "" {
			t.Errorf("%s: the list has %v, the error is %q", path, got, b.failure())
		}
	}
	b.source("file://"+dir+"/drop.txt", 1000)
	if got := b.step(time.Hour, 200, ""); len(got) != 1 {
		t.Errorf("the list has %v (%s)", got, b.failure())
	}
	if err := os.WriteFile(filepath.Join(dir, "drop.txt"), []byte("192.0.2.0/24\n203.0.113.9\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := b.step(time.Hour, 200, ""); len(got) != 2 {
		t.Errorf("after a change the list has %v (%s)", got, b.failure())
	}
}

// TestAFeedBehindAProxy loads from a name that only the proxy knows.
func TestAFeedBehindAProxy(t *testing.T) {
	b := newBed(t)
	proxy, err := url.Parse(b.server.URL)
	if err != nil {
		t.Fatal(err)
	}
	b.loader.net.Proxy = http.ProxyURL(proxy)
	b.body = []byte("192.0.2.0/24\n")
	u, _ := url.Parse("http://lists.invalid/drop.txt")
	body, changed, err := b.loader.get(t.Context(), "feed", u, &feed{})
	if err != nil || !changed {
		t.Fatalf("changed %v: %v", changed, err)
	}
	defer body.Close()
	if text, err := io.ReadAll(body); err != nil || string(text) != string(b.body) {
		t.Errorf("%q, %v", text, err)
	}
}
