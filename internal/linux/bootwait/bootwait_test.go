package bootwait

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestWait(t *testing.T) {
	const limit, early, never = 90 * time.Second, 7 * time.Second, time.Hour
	for name, c := range map[string]struct {
		ready, needless, stopped, takes time.Duration
		want                            error
	}{
		"the agent gets ready":     {ready: early, needless: never, stopped: never, takes: early},
		"the node is in no fleet":  {ready: never, stopped: never},
		"the node gets bypassed":   {ready: never, needless: early, stopped: never, takes: early},
		"an admin stops the wait":  {ready: never, needless: never, stopped: early, takes: early, want: context.Canceled},
		"the agent is never ready": {ready: never, needless: never, stopped: never, takes: limit, want: ErrExpired},
	} {
		t.Run(name, func(t *testing.T) {
			d := Dir(t.TempDir())
			if err := errors.Join(os.Mkdir(d.path("palisade"), 0o755), os.Mkdir(d.path("palisade-wait"), 0o755)); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				defer time.AfterFunc(c.stopped, cancel).Stop()
				defer time.AfterFunc(c.ready, func() {
					if err := d.MarkReady(); err != nil {
						t.Error(err)
					}
				}).Stop()
				began := time.Now()
				err := d.Wait(ctx, limit, func() bool { return time.Since(began) < c.needless })
				if took := time.Since(began); !errors.Is(err, c.want) || took.Round(time.Second) != c.takes {
					t.Errorf("got %v after %v, want %v after %v", err, took, c.want, c.takes)
				}
			})
			warned := d.Warning(time.Now()) != ""
			if warned != errors.Is(c.want, ErrExpired) {
				t.Errorf("there is a warning: %v", warned)
			}
			if warning := d.Warning(time.Now().Add(25 * time.Hour)); warning != "" {
				t.Errorf("a day later, the warning is still %q", warning)
			}
		})
	}
}
