package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestDebugBundle: clients receive whole bundles, the node makes one at a time, and the client returns an error for a bundle that is cut
// off.
func TestDebugBundle(t *testing.T) {
	f := newFleet(t)
	refused(t, newServer(t, f), request{method: "GET", path: "/v1/debug/bundle"}, 404, wire.CodeNotFound)

	var making, peak atomic.Int64
	var fail atomic.Bool
	s := newServer(t, f, func(o *api.Options) {
		o.DebugBundle = func(_ context.Context, w io.Writer, _, _ time.Duration) error {
			peak.Store(max(peak.Load(), making.Add(1)))
			defer making.Add(-1)
			if _, err := w.Write(bytes.Repeat([]byte("bundle"), 10_000)); err != nil {
				return err
			}
			if fail.Load() {
				return errors.New("the disk")
			}
			return nil
		}
	})
	web := httptest.NewServer(s.Handler())
	defer web.Close()
	api, err := client.New(client.Options{URL: web.URL, Token: adminToken})
	if err != nil {
		t.Fatal(err)
	}
	got := make([]bytes.Buffer, 8)
	done := make(chan error)
	for i := range got {
		go func() { done <- api.DebugBundle(t.Context(), &got[i]) }()
	}
	for range got {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	for i := range got {
		if got[i].Len() != 60_000 {
			t.Errorf("a bundle has %d bytes", got[i].Len())
		}
	}
	if peak.Load() != 1 {
		t.Errorf("%d bundles were made at once", peak.Load())
	}
	fail.Store(true)
	if err := api.DebugBundle(t.Context(), io.Discard); err == nil {
		t.Error("half of a bundle was taken for all of it")
	}
	fail.Store(false)
	if err := api.DebugBundle(t.Context(), io.Discard); err != nil {
		t.Errorf("after a failure: %v", err)
	}
}

func TestTheTimesOfABundleAreBounded(t *testing.T) {
	s := newServer(t, newFleet(t), func(o *api.Options) {
		o.DebugBundle = func(_ context.Context, w io.Writer, traced, profiled time.Duration) error {
			_, err := fmt.Fprint(w, traced, profiled)
			return err
		}
	})
	web := httptest.NewServer(s.Handler())
	defer web.Close()
	api, err := client.New(client.Options{URL: web.URL, Token: adminToken})
	if err != nil {
		t.Fatal(err)
	}
	for o, want := range map[client.DebugOptions]string{
		{}:                          "0s 2s",
		{Profile: time.Millisecond}: "0s 1s",
		{Trace: 5 * time.Second, Profile: 30 * time.Second}: "5s 30s",
		{Profile: 31 * time.Second}:                         "",
		{Profile: -time.Minute}:                             "",
		{Trace: 31 * time.Second}:                           "",
	} {
		var got bytes.Buffer
		if err := api.DebugBundleWith(t.Context(), &got, o); got.String() != want || (err != nil) != (want == "") {
			t.Errorf("%+v: %q, %v; want %q", o, &got, err, want)
		}
	}
}
