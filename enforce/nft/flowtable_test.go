package nft

import (
	"reflect"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

func TestParseFlowtable(t *testing.T) {
	b := nfnetlink.AppendString(nil, attrFlowtableTable, "filter")
	b = nfnetlink.AppendString(b, attrFlowtableName, "fast")
	b, hook := nfnetlink.OpenNest(b, attrFlowtableHook)
	b = nfnetlink.AppendUint32(b, 1, unix.NF_NETDEV_INGRESS) // NFTA_FLOWTABLE_HOOK_NUM
	b = nfnetlink.AppendUint32(b, 2, 0)                      // NFTA_FLOWTABLE_HOOK_PRIORITY
	b, devices := nfnetlink.OpenNest(b, attrFlowtableDevices)
	b = nfnetlink.AppendString(b, attrDeviceName, "eth0")
	b = nfnetlink.AppendString(b, attrDevicePrefix, "vnet")
	b = nfnetlink.CloseNest(nfnetlink.CloseNest(b, devices), hook)
	b = nfnetlink.AppendUint32(b, 4, 1) // NFTA_FLOWTABLE_USE
	want := Flowtable{Table: "filter", Name: "fast", Devices: []string{"eth0", "vnet*"}}
	if got := parseFlowtable(b); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for n := range b { // a message that was cut short must not cause a panic or invent devices
		if got := parseFlowtable(b[:n]); len(got.Devices) > 2 {
			t.Errorf("a message that was cut short to %d bytes is read as %+v", n, got)
		}
	}
}

// TestFlowtables asks this machine's kernel, which may have no flowtables. All requests use one connection, because closing one can delay
// changes after a large list was removed.
func TestFlowtables(t *testing.T) {
	k, err := Open(Options{NetNS: newNetNS(t).FD})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Close() })
	var first *ruleset.Conn
	for range 3 {
		if list, err := k.Flowtables(t.Context()); err != nil || len(list) > 0 {
			t.Errorf("a new network namespace has %+v, %v", list, err)
		}
		if first == nil {
			first = k.asker.wire
		}
		if k.asker.wire == nil || k.asker.wire != first {
			t.Error("the connection did not last")
		}
	}
}
