package host

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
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

func TestAnOldProcessIsReplacedForAnUpdateWhoseDownloadFailedOnce(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	u := newUnit(".", nil)
	process, err := net.Listen("unix", filepath.Join(u.dir, placement.Socket))
	if err != nil {
		t.Fatal(err)
	}
	defer process.Close()
	attempts := 0
	u.failed, u.report = func(error) {}, func([]hostapi.Place) { u.wake() }
	u.prepare = func(context.Context) (placement.Orders, error) {
		attempts++
		if attempts == 2 {
			return placement.Orders{}, errors.New("the download broke")
		}
		return placement.Orders{Back: &placement.Back{Back: hostapi.Back{ID: "p1", Version: attempts, Volume: &hostapi.Volume{}}}}, nil
	}
	ctx, stop := context.WithCancel(t.Context())
	go u.run(ctx)
	defer func() { stop(); <-u.done }()
	for _, wantStop := range []bool{false, true} {
		c, err := process.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		var orders placement.Orders
		if err := json.NewDecoder(c).Decode(&orders); err != nil || orders.Stop != wantStop {
			t.Fatalf("the process gets %+v, %v; want Stop %t", orders, err, wantStop)
		}
		if !wantStop {
			_ = json.NewEncoder(c).Encode([]hostapi.Place{{ID: "p1", Level: graceLevel - 1}})
		}
	}
}
