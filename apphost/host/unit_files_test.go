package host

import (
	"context"
	"encoding/json"
	"net"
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
		return placement.Orders{Back: &placement.Back{Back: hostapi.Back{ID: "p1"}, Contents: map[string][]byte{"/conf": nil}}}, nil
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
	_ = json.NewEncoder(c).Encode([]hostapi.Place{{ID: "p1", Level: hostapi.FilesLevel - 1, State: hostapi.Paused}})
	if err := from.Decode(&second); err != nil || !second.Stop {
		t.Errorf("after the app has stopped, the process gets %+v, %v", second, err)
	}
}
