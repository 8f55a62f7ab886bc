package tunnel

import (
	"errors"
	"fmt"
	"math"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

const (
	burst = 64 << 10 // bytes that may be sent at once
	delay = 20       // packets wait for at most a twentieth of a second
)

// SetRate limits what is sent into the tunnel, in bytes a second. 0 means no limit.
func (t *Tunnel) SetRate(rate int64) error {
	h, err := netlink.NewHandleAt(netns.NsHandle(t.namespace.Fd()), unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer h.Close()
	link, err := h.LinkByName(t.name)
	if err != nil {
		return err
	}
	attrs := netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT}
	if rate <= 0 {
		err := h.QdiscDel(&netlink.Tbf{QdiscAttrs: attrs})
		if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) { // there is none
			err = nil
		}
		return err
	}
	err = h.QdiscReplace(&netlink.Tbf{
		QdiscAttrs: attrs, Rate: uint64(rate), Buffer: netlink.Xmittime(uint64(rate),
			burst), Limit: uint32(min(burst+rate/delay, math.MaxUint32)),
	})
	if err != nil {
		return fmt.Errorf("limit what the app sends: %w", err)
	}
	return nil
}
