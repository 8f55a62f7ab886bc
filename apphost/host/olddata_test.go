package host

import (
	"context"
	"encoding/json"
	"net"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestOnlyAnOldProcessOfAReplicaIsReplaced(t *testing.T) {
	replica := placement.Orders{Back: &placement.Replica{Back: hostapi.Back{ID: "p1"}}}
	for name, c := range map[string]struct {
		orders   placement.Orders
		level    int
		replaced bool
	}{
		"an old replica": {replica, minProcessLevel - 1, true},
		"a newer one":    {replica, minProcessLevel, false},
		"old proxies":    {placement.Orders{}, minProcessLevel - 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := secondOrders(t, c.orders, c.level, !c.replaced); got.Stop != c.replaced {
				t.Errorf("after its report, the process gets %+v", got)
			}
		})
	}
}

// secondOrders plays a process that reports a level after its first orders. With wake, the service is then asked for more.
func secondOrders(t *testing.T, orders placement.Orders, level int, wake bool) (second placement.Orders) {
	t.Helper()
	t.Chdir(t.TempDir()) // a socket's path must be short
	process, err := net.Listen("unix", placement.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer process.Close()
	u := newUnit(".", nil)
	u.failed = func(error) {}
	u.report = func(places []hostapi.Place) {
		if len(places) == 0 {
			u.wake()
		}
	}
	u.prepare = func(context.Context) (placement.Orders, error) { return orders, nil }
	ctx, stop := context.WithCancel(t.Context())
	go u.run(ctx)
	defer func() { stop(); <-u.done }()
	c, err := process.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	from, to := json.NewDecoder(c), json.NewEncoder(c)
	if err := from.Decode(new(placement.Orders)); err != nil {
		t.Fatal(err)
	}
	_ = to.Encode([]hostapi.Place{{ID: "p1", Level: level}}) // after an error, Decode fails too
	if wake {
		_ = to.Encode([]hostapi.Place{})
	}
	_ = c.SetReadDeadline(time.Now().Add(wait.Patience))
	if err := from.Decode(&second); err != nil {
		t.Fatal(err)
	}
	return second
}
