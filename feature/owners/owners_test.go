package owners

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// bed is a fleet whose nodes write the history when the test lets them lead.
type bed struct {
	*apitest.Fleet
	t   *testing.T
	api http.Handler
}

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{Fleet: apitest.New(t), t: t}
	parts := New().New(feature.Node{})
	s, err := httpapi.New(api.Options{
		Backend: b, Routes: parts.Routes, Past: feature.Find[feature.History](parts.Extras).Past,
		VMDetails: map[string]*api.VMDetail{"owners": parts.VMDetail},
	})
	if err != nil {
		t.Fatal(err)
	}
	b.api = s.Handler()
	b.Form()
	return b
}

func (b *bed) recorder(id string) *recorder {
	return &recorder{node: featuretest.Node(b, feature.Node{
		ID: id,
	})}
}

// lead lets a node lead until it has written all that there is.
func (b *bed) lead(rec *recorder) error {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- rec.follow(ctx) }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(time.Millisecond):
		}
		j := newJournal(new(tenancy.Reader).Read(b.View()))
		if _, begun := b.View().Object(tenancy.ProgressObject, tenancy.ProgressID); begun && len(j.compare(b.View(), false)) == 0 {
			cancel()
			return <-done
		}
	}
}

func (b *bed) sell(vm, owner string) {
	b.t.Helper()
	b.Apply(fsm.DeclareVM{ID: vm, Owner: owner})
}

// call returns the answer of the API.
func (b *bed) call(method, path, body string, out any) {
	b.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	if strings.Contains(path, "/bulk") {
		r.Header.Set("Content-Type", "application/jsonl")
	}
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, r)
	if err := json.Unmarshal(w.Body.Bytes(), out); err != nil || w.Code != http.StatusOK {
		b.t.Fatalf("%s %s: %d %s, %v", method, path, w.Code, w.Body, err)
	}
}

// owners lists tenancies as "VM owner".
func owners(all []wire.Tenancy) string {
	var out []string
	for _, t := range all {
		text := t.VM + " " + t.Owner
		if !t.Until.IsZero() {
			text += " until then"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func (b *bed) had(address string, at time.Time) string {
	b.t.Helper()
	var out Owners
	query := url.Values{"address": {address}}
	if !at.IsZero() {
		query.Set("at", at.UTC().Format(time.RFC3339Nano))
	}
	b.call(http.MethodGet, "/v1/owners?"+query.Encode(), "", &out)
	return owners(out.Items)
}

// TestAReportOfAbuseFindsWhoHadTheAddress sells a VM, deletes it, and gives its address to another one.
func TestAReportOfAbuseFindsWhoHadTheAddress(t *testing.T) {
	b := newBed(t)
	rec := b.recorder("n1")
	var times []time.Time
	then := func() {
		t.Helper()
		times = append(times, b.View().Time().Add(time.Minute))
		b.Later(time.Hour)
		if err := b.lead(rec); err != nil {
			t.Fatal(err)
		}
	}
	b.RunVM("101", "web", "n1", "192.0.2.7", "2001:db8::7")
	b.sell("101", "seller")
	then()
	b.sell("101", "buyer")
	then()
	b.Apply(fsm.ObserveVM{ID: "101", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	b.Apply(fsm.ForgetVM{ID: "101"})
	then()
	b.RunVM("102", "shop", "n1", "192.0.2.7")
	b.sell("102", "third")
	then()
	for i, want := range []string{"101 seller until then", "101 buyer until then", "", "102 third"} {
		if got := b.had("192.0.2.7", times[i]); got != want {
			t.Errorf("time %d: %q had it, want %q", i, got, want)
		}
	}
	var during Owners
	span := url.Values{"at": {times[0].UTC().Format(time.RFC3339)}, "until": {times[2].UTC().Format(time.RFC3339)}}
	b.call(http.MethodGet, "/v1/owners?address=192.0.2.7&"+span.Encode(), "", &during)
	if got := owners(during.Items); got != "101 buyer until then, 101 seller until then" {
		t.Errorf("during the first hours, %q had it", got)
	}
	for _, network := range []string{"192.0.2.0/24", "192.0.2.0-192.0.2.255"} {
		if got := b.had(network, time.Time{}); got != "102 third, 101 buyer until then, 101 seller until then" {
			t.Errorf("the network %s was of %s", network, got)
		}
	}
	var forgotten Owners
	b.call(http.MethodGet, "/v1/owners?vm=101", "", &forgotten)
	if got := owners(forgotten.Items); got != "101 buyer until then, 101 seller until then" {
		t.Errorf("the VM that is gone was of %s", got)
	}
	for at, want := range map[time.Time]string{times[0]: "seller", forgotten.Items[0].Until: "buyer", times[2]: ""} {
		if then, known := new(past).Then(b.View(), "101", at); known != (want != "") || then.Owner != want {
			t.Errorf("at %s, the VM was of %q, want %q", at, then.Owner, want)
		}
	}
	var found wire.Found
	b.call(http.MethodGet, "/v1/search?q=192.0.2.7", "", &found)
	if len(found.Addresses) != 1 || !strings.Contains(owners(found.Addresses[0].Had), "101 seller until then") {
		t.Errorf("the search found %+v", found.Addresses)
	}
	var page wire.VMDetail
	b.call(http.MethodGet, "/v1/vms/102", "", &page)
	var before PastOwners
	err := json.Unmarshal(page.Details["owners"], &before)
	if err != nil || owners(before.Addresses) != "101 buyer until then, 101 seller until then" {
		t.Errorf("the page of the VM says %s, %v", page.Details["owners"], err)
	}
}

// TestABlockWarnsIfItsTargetChangedHands previews blocks of a VM, its address and its account.
func TestABlockWarnsIfItsTargetChangedHands(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "web", "n1", "192.0.2.7")
	b.RunVM("102", "calm", "n1", "192.0.2.8")
	b.sell("101", "seller")
	b.sell("102", "calm")
	rec := b.recorder("n1")
	if err := b.lead(rec); err != nil {
		t.Fatal(err)
	}
	b.sell("101", "buyer")
	if err := b.lead(rec); err != nil {
		t.Fatal(err)
	}
	warned := func(target string) string {
		t.Helper()
		var out wire.Preview
		b.call(http.MethodPost, "/v1/blocks?dry_run=true", `{"target":{`+target+`},"reason":"abuse"}`, &out)
		return owners(out.Impact.ChangedHands)
	}
	for target, want := range map[string]string{
		`"vm":"101"`: "101 seller until then", `"prefix":"192.0.2.7"`: "101 seller until then", `"account":"buyer"`: "101 seller until then",
		`"vm":"102"`: "", `"prefix":"192.0.2.8"`: "", `"prefix":"192.0.2.9"`: "",
	} {
		if got := warned(target); got != want {
			t.Errorf("%s: %q, want %q", target, got, want)
		}
	}
	b.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.0.2.7/32")}.Put())
	if got := warned(`"prefix":"192.0.2.7"`); got != "" {
		t.Errorf("a private address has changed hands: %q", got)
	}
	var bulk wire.BulkResult
	b.call(http.MethodPost, "/v1/blocks/bulk?dry_run=true", `{"target":{"vm":"101"},"reason":"abuse"}`, &bulk)
	if bulk.Impact == nil || owners(bulk.Impact.ChangedHands) != "101 seller until then" {
		t.Errorf("a bulk request says %+v", bulk)
	}
	// After more than a week, nobody is warned any more.
	for o := range b.View().Objects(tenancy.Object) {
		changes := tenancy.Changes(o)
		for i := range changes {
			changes[i].At = changes[i].At.Add(-8 * 24 * time.Hour)
		}
		b.Apply(fsmtest.PutObject(tenancy.Object, o.ID, changes, 0))
	}
	if got := warned(`"vm":"101"`); got != "" {
		t.Errorf("eight days later: %q", got)
	}
}

// written returns the owner in each stored change of a VM, so that a change that was written twice is seen.
func (b *bed) written(vm string) string {
	var all []tenancy.Change
	for o := range b.View().Objects(tenancy.Object) {
		all = append(all, tenancy.Changes(o)...)
	}
	slices.SortFunc(all, func(a, b tenancy.Change) int { return int(a.Index) - int(b.Index) })
	var out []string
	for _, c := range all {
		if c.VM == vm {
			out = append(out, c.Owner)
		}
	}
	return strings.Join(out, " ")
}

// TestEachChangeIsWrittenOnce lets leaders die at each point of a write, and lets two nodes lead at the same time.
func TestEachChangeIsWrittenOnce(t *testing.T) {
	lost := errors.New("no answer")
	for name, fail := range map[string]func(b *bed){
		"before the write is committed": func(b *bed) { b.FailWith = func(fsm.Command) error { return lost } },
		"before the answer to it":       func(b *bed) { b.FailAfter = lost },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			b.RunVM("101", "web", "n1", "192.0.2.7")
			one, two := b.recorder("n1"), b.recorder("n2")
			if err := b.lead(one); err != nil {
				t.Fatal(err)
			}
			b.sell("101", "a")
			b.sell("101", "b")
			b.Set(func() { fail(b) })
			if err := one.follow(t.Context()); !errors.Is(err, lost) {
				t.Fatalf("the write ended with %v", err)
			}
			b.Set(func() { b.FailWith, b.FailAfter = nil, nil })
			if err := b.lead(two); err != nil {
				t.Fatal(err)
			}
			// The first one still believes that it leads.
			b.sell("101", "c")
			view := b.View()
			late := newJournal(one.reader.Read(view)).compare(view, false)
			if err := b.lead(two); err != nil {
				t.Fatal(err)
			}
			if err := one.write(t.Context(), view, late); err == nil {
				t.Error("two leaders have written the same change")
			}
			if got := b.written("101"); got != " a b c" {
				t.Errorf("the history has %q", got)
			}
		})
	}
}

// TestTheHistoryBeginsWithWhatThereIs begins the history in a fleet whose change feed no longer reaches back to the first change.
func TestTheHistoryBeginsWithWhatThereIs(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "web", "n1", "192.0.2.7")
	b.sell("101", "seller")
	j := newJournal(new(tenancy.Reader).Read(b.View()))
	for i, data := range pack(j.compare(b.View(), true)) {
		b.Apply(fsm.PutObject{Kind: tenancy.Object, ID: objectID(1, i), Data: data})
	}
	if got := b.had("192.0.2.7", time.Now().Add(-time.Hour)); got != "101 seller" {
		t.Errorf("an hour before it was of %q", got)
	}
}

// TestTheHistoryStaysSmall has one VM that changed more often than the history keeps, and two with changes that are too old.
func TestTheHistoryStaysSmall(t *testing.T) {
	b := newBed(t)
	now := time.Now()
	change := func(vm string, i int, ago time.Duration) tenancy.Change {
		return tenancy.Change{
			VM: vm, At: now.Add(-ago), Index: uint64(i + 1), Owner: fmt.Sprint("acct-", i),
			Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")},
		}
	}
	put := func(c tenancy.Change) {
		b.Apply(fsmtest.PutObject(tenancy.Object, fmt.Sprintf("%s-%06d", c.VM, c.Index), []tenancy.Change{c}, 0))
	}
	for i := range 3 * keepOfVM {
		put(change("busy", i, time.Hour-time.Duration(i)*time.Second))
	}
	put(change("old", 0, 3*keepFor))
	put(change("old", 1, 2*keepFor))
	put(change("old", 2, keepFor/2))
	put(change("gone", 0, 3*keepFor))
	put(tenancy.Change{VM: "gone", At: now.Add(-2 * keepFor), Index: 2, Gone: true})
	rec := b.recorder("n1")
	if err := rec.begin(t.Context(), b.View()); err != nil {
		t.Fatal(err)
	}
	rec.progress.Since = now.Add(-4 * keepFor)
	if err := rec.tidy(t.Context(), now); err != nil {
		t.Fatal(err)
	}
	h := new(tenancy.Reader).Read(b.View())
	busy, old, gone := len(h.Periods("busy")), h.Periods("old"), h.Periods("gone")
	if busy != keepOfVM+1 || len(old) != 2 || old[1].Owner != "acct-2" || len(gone) != 0 {
		t.Errorf("%d periods of the busy VM, of the old one %v, of the one that is gone %v", busy, old, gone)
	}
	if objects := len(slices.Collect(b.View().Objects(tenancy.Object))); objects > manySmall {
		t.Errorf("they are in %d objects", objects)
	}
	if since := rec.progress.Since; now.Sub(since) > time.Hour || now.Sub(since) < 0 {
		t.Errorf("the history claims to be complete since %v", since)
	}
}

// TestTheHistoryMakesRoomForItself has as many objects as the leader allows. The next change can be written only after small objects were
// joined.
func TestTheHistoryMakesRoomForItself(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "web", "n1", "192.0.2.7")
	const limit = 2 * manySmall
	for i := range limit {
		b.sell("101", fmt.Sprint("acct-", i))
		vm, _ := b.View().VM("101")
		change := tenancy.Of(vm)
		change.At, change.Index = time.Now(), b.View().Index()
		b.Apply(fsmtest.PutObject(tenancy.Object, objectID(change.Index, 0), []tenancy.Change{change}, 0))
	}
	b.sell("101", "buyer")
	b.Screen = func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
		if put, ok := op.(fsm.PutObject); ok && put.Kind == tenancy.Object {
			return nil, b.View().CheckRoom(put, limit), nil
		}
		return nil, nil, nil
	}
	if err := b.lead(b.recorder("n1")); err != nil {
		t.Errorf("the history can't be written any more: %v", err)
	}
}
