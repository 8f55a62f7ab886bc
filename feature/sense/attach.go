package sense

import (
	"errors"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
)

// count attaches eBPF programs to the interfaces of the wanted spots (places where packets of VMs can be counted), detaches them from
// interfaces that no VM uses any more, and reads the counts. links has the interfaces of this node by name.
func (m *meter) count(want map[string]detect.Spot, links map[string]netlink.Link) (map[int]*count.Counts, error) {
	kinds := map[int]count.Kind{} // of the programs that are wanted, by ifindex
	for _, s := range want {
		link, exists := links[s.On]
		switch {
		case !exists:
		case s.Addresses != nil:
			kinds[link.Attrs().Index] = count.Shared
		default:
			kinds[link.Attrs().Index] = kindOf(link)
		}
	}
	for index, a := range m.attached {
		if kind, still := kinds[index]; !still || kind != a.kind {
			_ = m.counter.Detach(index) // usually the interface is gone, and its counters with it
			delete(m.attached, index)
		}
	}
	for index, kind := range kinds {
		last, known := m.attached[index]
		if known && (last.err == nil || time.Since(last.tried) < listAgain) {
			continue
		}
		m.dropUplink(index)
		err := m.counter.Attach(index, kind)
		m.attached[index] = attachment{kind: kind, err: err, tried: time.Now()}
		if errors.Is(err, count.ErrNoTCX) {
			m.giveUp(err)
			return nil, nil
		}
		if err != nil && last.err == nil {
			m.log.Info("only bytes and packets of an interface are counted", "err", err)
		}
	}
	m.share(want)
	for _, s := range want {
		if link, exists := links[s.On]; exists {
			if err := m.counter.SetMAC(link.Attrs().Index, s.MAC); err != nil {
				return nil, err
			}
		}
	}
	for _, link := range links {
		index, total := link.Attrs().Index, statistics(link)
		if a, known := m.attached[index]; known && a.err == nil {
			if a.err = m.counter.Keep(index, total.In.Packets, total.Out.Packets); a.err != nil {
				m.log.Info("only bytes and packets of an interface are counted", "err", errors.Join(a.err, m.counter.Detach(index)))
				a.tried = time.Now()
				m.attached[index] = a
			}
		}
	}
	if err := m.split(want, links); err != nil {
		return nil, err
	}
	return m.counter.Read()
}

// share tells the counter the addresses of VMs that share an interface.
func (m *meter) share(want map[string]detect.Spot) {
	for key, s := range m.sharers {
		// Unshare is called before Share, because another VM may have the addresses now.
		if wanted, still := want[key]; !still || s.err != nil || !slices.Equal(wanted.Addresses, s.Addresses) {
			if err := m.counter.Unshare(s.number); err != nil {
				m.log.Warn("an address of a VM that left is still counted", "err", err)
			}
			delete(m.sharers, key)
		}
	}
	for key, s := range want {
		if _, known := m.sharers[key]; known || s.Addresses == nil || s.Remote.IsValid() {
			continue
		}
		number, err := m.counter.Share(s.Addresses)
		m.sharers[key] = sharer{s, number, err}
	}
}

// blindness says why packets of a VM that shares an interface are not counted, or "" if they are.
func (m *meter) blindness(link netlink.Link, key string) string {
	err := m.sharers[key].err
	if err == nil {
		err = m.attached[link.Attrs().Index].err
	}
	switch {
	case m.counter == nil:
		return "the node can't tell their packets apart: " + m.why
	case err != nil:
		return err.Error()
	}
	return ""
}
