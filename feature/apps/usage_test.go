package apps

import (
	"context"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/internal/testutil/calendar"
)

// TestUsageOutlivesAppAndHost: an hour of an app is counted across a change of the leader, its host's owner sees it, and the bill still has
// it after both are gone.
func TestUsageOutlivesAppAndHost(t *testing.T) {
	b := newBed(t)
	b.skipToNextMonth()
	b.start(b.catalogs.Run)
	back, front := b.join(apitypes.Invitation{Role: "back", Owner: "ann"}), b.join(apitypes.Invitation{Role: "front"})
	stored := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	account := "acct-42"
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: stored.Digest, Account: &account, CPU: 2, Memory: 1 << 30},
		200)
	b.plan1(back, front)
	pass := func(d time.Duration, sent uint64) {
		b.later(d)
		front.sent += sent
		front.tell()
		back.tell()
		b.counter.Count(b.snapshot())
	}
	check := func(what string, u *hostapi.Usage, hours float64, sent uint64) {
		t.Helper()
		if u == nil || u.CoreHours < 2*hours || u.CoreHours > 2*hours+0.1 || u.MemoryHours < hours || u.MemoryHours > hours+0.1 ||
			u.Sent != sent {
			t.Errorf("%s: %+v, want %v hours of 2 cores and 1 GiB, and %d bytes", what, u, hours, sent)
		}
	}
	pass(0, 0)
	pass(30*time.Minute, 5000)
	check("before it is written", call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Usage, 0.5, 5000)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_ = b.counter.Write(ctx) // nobody knows whether this is written
	b.writeUsage()
	check("written", call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Usage, 0.5, 5000)

	b.later(15 * time.Minute)
	b.counter.Begin() // another node leads
	pass(15*time.Minute, 0)
	front.sent = 0 // the front's process was started again
	pass(0, 700)
	b.writeUsage()
	if own, err := back.Usage(t.Context()); err != nil || len(own.Apps) != 1 || own.Apps[0].App != "shop" {
		t.Errorf("the owner of the back sees %+v, %v", own, err)
	} else {
		check("for the owner", &own.Apps[0].Usage, 1, 5700)
	}
	if own, err := front.Usage(t.Context()); err != nil || len(own.Apps) != 0 {
		t.Errorf("the owner of another host sees %+v, %v", own, err)
	}

	call[any](b, "DELETE", "/v1/apps/shop", nil, 204)
	call[any](b, "DELETE", "/v1/hosts/"+back.id+"?now=true", nil, 204)
	all := call[apitypes.UsageList](b, "GET", "/v1/app-usage?account=acct-42", nil, 200)
	if len(all.Items) != 1 || all.Items[0].Owner != "ann" || all.Items[0].App != "shop" {
		t.Fatalf("the bill has %+v", all)
	}
	check("after both are gone", &all.Items[0].Usage, 1, 5700)
	call[any](b, "GET", "/v1/app-usage?month=december", nil, 422)
}

// TestAnOwnerIsPaidForAHostThatWasRemovedSoon: the host is gone before its first usage is written.
func TestAnOwnerIsPaidForAHostThatWasRemovedSoon(t *testing.T) {
	b := newBed(t)
	b.skipToNextMonth()
	b.start(b.catalogs.Run)
	back, front := b.join(apitypes.Invitation{Role: "back", Owner: "ann"}), b.join(apitypes.Invitation{Role: "front"})
	stored := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: stored.Digest}, 200)
	b.plan1(back, front)
	b.later(30 * time.Minute)
	front.tell()
	back.tell()
	b.counter.Count(b.snapshot())
	call[any](b, "DELETE", "/v1/hosts/"+back.id+"?now=true", nil, 204)
	for _, when := range []string{"before", "after"} {
		if all := call[apitypes.UsageList](b, "GET", "/v1/app-usage", nil, 200).Items; len(all) != 1 || all[0].Owner != "ann" || all[0].HostName != "m" {
			t.Errorf("%s it is written, the usage is %+v", when, all)
		}
		b.writeUsage()
	}
}

func TestUsageStartsAnewEachMonth(t *testing.T) {
	b := newBed(t)
	b.skipToNextMonth()
	b.later(calendar.NextMonth(b.now()).Sub(b.now()) - 45*time.Minute)
	b.start(b.catalogs.Run)
	back, front := b.join(apitypes.Invitation{Role: "back"}), b.join(apitypes.Invitation{Role: "front"})
	stored := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(t, "hello"), 200)
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: stored.Digest}, 200)
	b.plan1(back, front)
	firstMonth := b.month()
	for _, sent := range []uint64{0, 5000, 700} { // 45 and 15 minutes before midnight, and 15 minutes after it
		front.sent += sent
		front.tell()
		back.tell()
		b.counter.Count(b.snapshot())
		b.later(30 * time.Minute)
	}
	b.writeUsage()
	for month, sent := range map[string]uint64{firstMonth: 5000, b.month(): 700} {
		if all := call[apitypes.UsageList](b, "GET", "/v1/app-usage?month="+month, nil, 200).Items; len(all) != 1 || all[0].Sent != sent {
			t.Errorf("%s has %+v, want %d bytes", month, all, sent)
		}
	}
}

func (b *bed) skipToNextMonth() { b.later(calendar.NextMonth(b.now()).Sub(b.now()) + time.Minute) }

func (b *bed) writeUsage() {
	b.t.Helper()
	if err := b.counter.Write(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
}
