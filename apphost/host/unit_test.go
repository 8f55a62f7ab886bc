package host

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/apphost/placement"
)

func TestAFailureAfterALongDownloadStaysInTheReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		u := newUnit(t.TempDir(), nil)
		var failedAt time.Time
		u.failed = func(error) { failedAt = time.Now() }
		u.prepare = func(context.Context) (placement.Orders, error) {
			if !failedAt.IsZero() {
				if shown := time.Since(failedAt); shown < retryUnit {
					t.Errorf("the next download begins after %s", shown)
				}
				stop()
			}
			time.Sleep(time.Minute) // virtual
			return placement.Orders{}, errors.New("no space left on device")
		}
		u.run(ctx)
	})
}
