package host

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
)

func TestAnOldProcessStopsAnAppWithFilesAndIsReplaced(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	process, err := net.Listen("unix", placement.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer process.Close()
	u := newUnit(".", nil)
	u.failed, u.report = func(error) {}, func([]hostapi.Place) {}
	u.prepare = func(context.Context) (placement.Orders, error) {
		return placement.Orders{Back: &placement.Replica{Back: hostapi.Back{ID: "p1"}, Contents: map[string][]byte{"/conf": nil}}}, nil
	}
	ctx, stop := context.WithCancel(t.Context())
	go u.run(ctx)
	defer func() { stop(); <-u.done }()
	c, err := process.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var first, second placement.Orders
	from := json.NewDecoder(c)
	if err := from.Decode(&first); err != nil || first.Back.Idle == "" {
		t.Fatalf("the process would run the app without its files: %+v, %v", first.Back, err)
	}
	_ = json.NewEncoder(c).Encode([]hostapi.Place{{ID: "p1", Level: filesLevel - 1, State: hostapi.Paused}})
	if err := from.Decode(&second); err != nil || !second.Stop {
		t.Errorf("after the app has stopped, the process gets %+v, %v", second, err)
	}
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
		return placement.Orders{Back: &placement.Replica{Back: hostapi.Back{ID: "p1", Version: attempts, Volume: &hostapi.Volume{}}}}, nil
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
