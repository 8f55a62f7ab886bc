package nft

import (
	"context"
	"maps"

	"github.com/palisade/palisade/enforce/table"
)

// hook gives the devices of a table of the family netdev their base chains, and deletes those of other devices.
func (t *Table) hook(ctx context.Context, tables []table.Table) error {
	h := &t.devices.hooks
	h.list, h.unenforceable = nil, nil
	for _, declared := range tables {
		if declared.Family != table.Netdev {
			continue
		}
		h.priority = declared.Priority
		h.called = func(d Device) (ingress, egress string) {
			return declared.Devices[d.Name].Ingress, declared.Devices[d.Name].Egress
		}
		for name, d := range declared.Devices {
			h.list = append(h.list, Device{Name: name, Index: d.Index})
		}
		return h.bring(ctx)
	}
	return nil
}

// Unenforced returns the declared devices to which the kernel has refused their chains, with the reason.
func (t *Table) Unenforced() map[string]error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.devices.unenforceable)
}

// Close closes the connections. The kernel keeps enforcing what it contains.
func (t *Table) Close() error {
	t.mu.Lock()
	t.stopInspection()
	_ = t.devices.hangUp() // nothing is pending on it
	t.mu.Unlock()
	return t.driver.Close()
}
