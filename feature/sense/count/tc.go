package count

import (
	"errors"
	"fmt"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	// priority and handle are always the same, so that a new agent replaces the filters of one that was killed. Filters with a lower priority
	// number run first and can accept or drop a packet before we count it, so ours is low. People rarely use this number for their own
	// filters. That matters, because a priority can have only one kind of filter.
	priority = 7
	handle   = 0x70616c

	filterName = "palisade_count"
	// ownQdisc is appended to a filter's name if the clsact qdisc was created for our filters. It is then removed together with them, also
	// after an agent was killed.
	ownQdisc = "+qdisc"
)

// hookTC attaches the programs to an interface as tc filters. It replaces filters that this or an earlier agent has attached.
func (m *Meter) hookTC(on netlink.Link, kind Kind) error {
	name := filterName
	made, err := needQdisc(on)
	if err != nil {
		return err
	}
	if made {
		name += ownQdisc
	}
	for _, s := range kind.sides() {
		if name, err = m.hookSide(on, s, name); err != nil {
			return errors.Join(err, unhookTC(on, made))
		}
	}
	return nil
}

// hookSide attaches one program. If it replaces an older filter of ours, the new one keeps the old name. hookSide returns the name.
func (m *Meter) hookSide(on netlink.Link, s side, name string) (string, error) {
	a := on.Attrs()
	here, err := look(on, s)
	if err != nil {
		return name, err
	}
	if here.ours != nil {
		name = here.ours.Name
	} else if here.before > 0 {
		m.log.Warn("other tc filters see packets before they are counted: those that they drop, accept or redirect are missed",
			"interface", a.Name, "program", s.program, "filters", here.before)
	}
	err = netlink.FilterReplace(&netlink.BpfFilter{
		FilterAttrs: filterAttrs(a.Index, s.parent),
		Fd:          m.kernel.Programs[s.program].FD(), Name: name, DirectAction: true,
	})
	if err != nil {
		return name, fmt.Errorf("attach %s to %s (CONFIG_NET_CLS_BPF is needed, and tc priority %d without filters of another kind): %w",
			s.program, a.Name, priority, err)
	}
	return name, nil
}

func filterAttrs(ifindex int, parent uint32) netlink.FilterAttrs {
	return netlink.FilterAttrs{LinkIndex: ifindex, Parent: parent, Handle: handle, Priority: priority, Protocol: unix.ETH_P_ALL}
}

// needQdisc makes a clsact qdisc if there is none.
func needQdisc(on netlink.Link) (made bool, err error) {
	a := on.Attrs()
	err = netlink.QdiscAdd(clsact(a.Index))
	if err == nil {
		return true, nil
	}
	if !errors.Is(err, unix.EEXIST) {
		return false, fmt.Errorf("add a clsact qdisc to %s (CONFIG_NET_SCH_INGRESS is needed): %w", a.Name, err)
	}
	// The older qdisc "ingress" takes the same place. It has no egress side: filters for egress would see the packets of ingress.
	qdiscs, err := netlink.QdiscList(on)
	if err != nil {
		return false, fmt.Errorf("list the qdiscs of %s: %w", a.Name, err)
	}
	for _, q := range qdiscs {
		if q.Type() == "ingress" {
			return false, fmt.Errorf("%s has a qdisc of the kind ingress, as libvirt and others make to limit bandwidth: clsact can't be beside it",
				a.Name)
		}
	}
	return false, nil
}

func clsact(ifindex int) *netlink.Clsact {
	return &netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{LinkIndex: ifindex, Handle: netlink.MakeHandle(0xffff, 0),
		Parent: netlink.HANDLE_CLSACT}}
}

// filters are the tc filters on one side of an interface.
type filters struct {
	ours   *netlink.BpfFilter
	others int
	before int // how many of the others run before ours
}

func look(on netlink.Link, s side) (f filters, err error) {
	list, err := netlink.FilterList(on, s.parent)
	if err != nil {
		return f, fmt.Errorf("list the tc filters of %s: %w", on.Attrs().Name, err)
	}
	for _, filter := range list {
		a := filter.Attrs()
		b, isBPF := filter.(*netlink.BpfFilter)
		switch {
		case isBPF && a.Priority == priority && a.Handle == handle && strings.HasPrefix(b.Name, filterName):
			f.ours = b
			continue
		case isBPF && a.Priority == priority && a.Handle == handle:
			return f, fmt.Errorf("a filter %q has our priority %d and handle %#x on %s", b.Name, priority, handle, on.Attrs().Name)
		case a.Priority < priority:
			f.before++
		}
		f.others++
	}
	return f, nil
}

// unhookTC removes our filters, and the qdisc if it was made for them and nobody else uses it. own says that the qdisc was made for them.
// If own is false, the name of a filter can still say so (ownQdisc).
func unhookTC(on netlink.Link, own bool) error {
	a, others := on.Attrs(), 0
	for _, s := range Tap.sides() { // filters are on the same two sides for every kind of interface
		here, err := look(on, s)
		if err != nil {
			return err
		}
		others += here.others
		if here.ours == nil {
			continue
		}
		own = own || strings.HasSuffix(here.ours.Name, ownQdisc)
		if err := netlink.FilterDel(here.ours); err != nil && !gone(err) {
			return fmt.Errorf("take the tc filter %s off %s: %w", here.ours.Name, a.Name, err)
		}
	}
	if !own || others > 0 {
		return nil
	}
	if err := netlink.QdiscDel(clsact(a.Index)); err != nil && !gone(err) {
		return fmt.Errorf("remove the clsact qdisc of %s: %w", a.Name, err)
	}
	return nil
}

// gone reports whether a removal failed because there is nothing to remove, for example because the interface was just deleted.
func gone(err error) bool {
	return errors.Is(err, unix.ENODEV) || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL)
}
