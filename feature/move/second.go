package move

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
)

// translate brings the rules for second addresses up to date. It returns the links with only those second addresses that have rules: a veth
// pair without rules would join the two networks. So veth pairs are made after their rules, and removed before them.
func (m *mover) translate(ctx context.Context, all []state.StoredLink, existing topology.Interfaces) ([]state.StoredLink, error) {
	wired := func(l *state.StoredLink) bool { return existing.Has(l.CableName()) } // then it has rules already
	if !m.caughtUp() {
		return onlySeconds(all, wired), nil // the state may be older than what exists
	}
	var r netdev.Router
	if len(state.FilterLinks(all, func(l *state.StoredLink) bool { return l.Second != nil && l.Away.Node == m.node.ID })) > 0 {
		var err error
		if r, err = m.kernel.Router(); err != nil {
			return onlySeconds(all, wired), fmt.Errorf("second addresses of VMs: %w", err)
		}
	}
	view := m.node.View()
	all = onlySeconds(all, func(l *state.StoredLink) bool {
		return l.Away.Node != m.node.ID || l.Second.Bridge == r.Bridge && migrate.AddressOf(view, l.VM).IsValid() && !yields(l, all, existing)
	})
	var failed error
	for name := range existing.Named {
		needed := func(l state.StoredLink) bool {
			return l.Number == state.NumberOf(name) && l.Second != nil && l.Away.Node == m.node.ID
		}
		if state.IsCable(name) && !slices.ContainsFunc(all, needed) {
			failed = errors.Join(failed, m.kernel.Delete(netdev.Device{Name: name, Number: state.NumberOf(name)}))
		}
	}
	if failed != nil {
		return onlySeconds(all, wired), failed
	}
	tables := linkrules.Translations(m.node.ID, all, r, view)
	if key := fmt.Sprintf("%+v", tables); key != m.seconds {
		if err := m.second.Apply(ctx, tables...); err != nil {
			return onlySeconds(all, wired), fmt.Errorf("second addresses of VMs: %w", err)
		}
		m.seconds = key
	}
	return all, nil
}

// yields reports whether another link to the same node serves the second address of a link. After a takeover both have the address, and
// only the link with the VM in its bridge may answer for it.
func yields(l *state.StoredLink, all []state.StoredLink, existing topology.Interfaces) bool {
	return !existing.HasGuests(l.SegmentName()) && slices.ContainsFunc(all, func(o state.StoredLink) bool {
		return o.Number != l.Number && o.Away == l.Away && o.Second != nil && *o.Second == *l.Second &&
			(existing.HasGuests(o.SegmentName()) || o.Since.After(l.Since))
	})
}

// onlySeconds returns the links, with only those second addresses that fulfil a condition.
func onlySeconds(all []state.StoredLink, matches func(*state.StoredLink) bool) []state.StoredLink {
	all = slices.Clone(all)
	for i := range all {
		if l := &all[i]; l.Second != nil && !matches(l) {
			l.Second = nil
		}
	}
	return all
}
