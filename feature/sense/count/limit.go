package count

import (
	"fmt"

	"github.com/vishvananda/netlink"
)

// hookLimit adds a filter to an interface's HTB qdisc, if it has one. libvirt and Proxmox VE limit bandwidth with such a qdisc, and the
// socket does not see the packets that it drops. A failure is only logged, because the socket still counts all that passes the limit.
func (m *Meter) hookLimit(ifindex int, i *meterInterface) {
	_, program := i.kind.socketPrograms()
	if i.socket == nil || program == "" {
		return
	}
	qdisc, err := findHTB(ifindex)
	if qdisc != 0 {
		i.socket.limit = qdisc
		// A filter that is there may be that of a killed agent, so it is always replaced.
		err = netlink.FilterReplace(&netlink.BpfFilter{
			FilterAttrs: filterAttrs(ifindex, qdisc), Fd: m.kernel.Programs[program].FD(), Name: filterName, DirectAction: true,
		})
	}
	if err != nil && !i.socket.limitFailed {
		m.log.Info("packets that a bandwidth limit drops are not counted", "ifindex", ifindex, "err", err)
	}
	i.socket.limitFailed = err != nil
}

// findHTB returns the handle of an interface's first HTB qdisc, or 0. It lists classes, because the kernel lists qdiscs only for all
// interfaces at once.
func findHTB(ifindex int) (uint32, error) {
	classes, err := netlink.ClassList(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: ifindex}}, netlink.HANDLE_NONE)
	if err != nil {
		return 0, fmt.Errorf("list tc classes: %w", err)
	}
	for _, class := range classes {
		if class.Type() == "htb" {
			major, _ := netlink.MajorMinor(class.Attrs().Handle)
			return netlink.MakeHandle(major, 0), nil
		}
	}
	return 0, nil
}

// unhookLimit removes the filter of hookLimit.
func (s *socket) unhookLimit(ifindex int) error {
	if s.limit == 0 {
		return nil
	}
	qdisc, err := findHTB(ifindex)
	if qdisc != s.limit {
		return err // the filter went with its qdisc
	}
	if err := netlink.FilterDel(&netlink.BpfFilter{FilterAttrs: filterAttrs(ifindex, qdisc), Fd: -1}); err != nil && !gone(err) {
		return fmt.Errorf("take the tc filter out of the bandwidth limit: %w", err)
	}
	return nil
}
