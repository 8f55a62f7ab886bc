package tunnel

import (
	"runtime"
	"sync/atomic"
	"testing"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/tun"
)

// fullDevice and fullBind always have a batch of packets.
type (
	fullDevice struct{ tun.Device }
	fullBind   struct{ conn.Bind }
)

func (fullDevice) Read([][]byte, []int, int) (int, error) { return 2, nil }

func (fullBind) Open(port uint16) ([]conn.ReceiveFunc, uint16, error) {
	return []conn.ReceiveFunc{func([][]byte, []int, []conn.Endpoint) (int, error) { return 2, nil }}, port, nil
}

func TestReadersLetOthersRunOnOneCore(t *testing.T) {
	runtime.GOMAXPROCS(1)
	defer runtime.SetDefaultGOMAXPROCS()
	receivers, _, err := yieldingBind{Bind: fullBind{}, roaming: true}.Open(0)
	if err != nil {
		t.Fatal(err)
	}
	for name, read := range map[string]func(){
		"device": func() { _, _ = yieldingDevice{fullDevice{}}.Read(nil, nil, 0) },
		"socket": func() { _, _ = receivers[0](nil, []int{0, 0}, make([]conn.Endpoint, 2)) },
	} {
		var ran atomic.Bool
		go ran.Store(true)
		for range 100 {
			read()
		}
		if !ran.Load() {
			t.Errorf("the reader of the %s keeps the core", name)
		}
	}
}

// arrival is an endpoint that knows at which address its packet has arrived.
type arrival struct {
	conn.Endpoint

	forgotten bool
}

func (a *arrival) ClearSrc() { a.forgotten = true }

// TestOnlyACallerForgetsItsSourceAddress has no real sockets, because wireguard-go learns this address only on kernels without UDP GRO.
func TestOnlyACallerForgetsItsSourceAddress(t *testing.T) {
	for _, roaming := range []bool{false, true} {
		receivers, _, err := yieldingBind{Bind: fullBind{}, roaming: roaming}.Open(0)
		if err != nil {
			t.Fatal(err)
		}
		from := &arrival{}
		if _, err := receivers[0](nil, []int{32, 0}, []conn.Endpoint{from, nil}); err != nil || from.forgotten != roaming {
			t.Errorf("roaming: %v, forgotten: %v, error: %v", roaming, from.forgotten, err)
		}
	}
}
