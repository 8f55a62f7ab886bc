package nft

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Flowtable is a flowtable of another program. Packets of its flows pass between its devices without reaching any rule.
type Flowtable struct {
	Family  string // "inet", "ip" or "ip6"
	Table   string
	Name    string
	Devices []string // names of interfaces; "tap*" stands for all whose names begin with "tap"
}

// Attribute types that golang.org/x/sys/unix does not name.
const (
	attrFlowtableTable   = 1 // NFTA_FLOWTABLE_TABLE
	attrFlowtableName    = 2 // NFTA_FLOWTABLE_NAME
	attrFlowtableHook    = 3 // NFTA_FLOWTABLE_HOOK
	attrFlowtableDevices = 3 // NFTA_FLOWTABLE_HOOK_DEVS
	attrDeviceName       = 1 // NFTA_DEVICE_NAME
	attrDevicePrefix     = 2 // NFTA_DEVICE_PREFIX
)

// asker has a connection for requests that must not delay changes. The connection is kept open: when any program closes an nftables socket,
// the kernel frees deleted elements before it accepts the next transaction, which takes 0.1 s after a large list.
type asker struct {
	mu sync.Mutex
	connection
}

func (a *asker) close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.hangUp()
}

// Flowtables returns the flowtables of all programs in this network namespace, none if the kernel does not support them. It sends three
// short requests on a connection of its own, so it delays no change. It is safe for concurrent use.
func (k *Kernel) Flowtables(ctx context.Context) ([]Flowtable, error) {
	k.asker.mu.Lock()
	defer k.asker.mu.Unlock()
	w, err := k.asker.connected()
	if err != nil {
		return nil, err
	}
	var list []Flowtable
	for _, f := range []struct {
		family nfnetlink.Family
		name   string
	}{{ruleset.Inet, "inet"}, {unix.NFPROTO_IPV4, "ip"}, {unix.NFPROTO_IPV6, "ip6"}} {
		err := w.Dump(ctx, unix.NFT_MSG_GETFLOWTABLE, f.family, nil, func(b []byte) {
			t := parseFlowtable(b)
			t.Family = f.name
			list = append(list, t)
		})
		switch {
		case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.EINVAL): // this kernel does not support flowtables
			return nil, nil
		case err != nil:
			return nil, fmt.Errorf("list flowtables: %w", k.asker.failed(err))
		}
	}
	return list, nil
}

func parseFlowtable(b []byte) (t Flowtable) {
	for typ, v := range nfnetlink.Attrs(b) {
		switch typ {
		case attrFlowtableTable:
			t.Table = nfnetlink.AttrText(v)
		case attrFlowtableName:
			t.Name = nfnetlink.AttrText(v)
		case attrFlowtableHook:
			devices, _ := nfnetlink.FindAttr(v, attrFlowtableDevices)
			for typ, v := range nfnetlink.Attrs(devices) {
				switch typ {
				case attrDeviceName:
					t.Devices = append(t.Devices, nfnetlink.AttrText(v))
				case attrDevicePrefix:
					t.Devices = append(t.Devices, nfnetlink.AttrText(v)+"*")
				}
			}
		}
	}
	return t
}
