package lists

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// trimInterval is the time between two searches for needed servers in the lists that are already loaded.
const trimInterval = 15 * time.Second

// spare leaves out the addresses from which the fleet is administered, and returns a note that names them.
func spare(v *fsm.View, set fsm.PrefixSet) (rest fsm.PrefixSet, note string) {
	var out fsm.PrefixSetBuilder
	var names []string
	for _, a := range v.Administrators() {
		if one := netip.PrefixFrom(a.Address, a.Address.BitLen()); set.Overlaps(one) && !v.Protects(a.Address) {
			out.Add(one)
			names = append(names, a.Address.String())
		}
	}
	if len(names) == 0 {
		return set, ""
	}
	remove, _ := out.Set()
	return set.Patch(fsm.PrefixSet{}, remove), "left out, because the fleet is administered from there: " + strings.Join(names, ", ")
}

// spareServers leaves out the servers that nodes need, and returns a note that names them.
func spareServers(v *fsm.View, set fsm.PrefixSet, needed []server) (rest fsm.PrefixSet, note string) {
	var out fsm.PrefixSetBuilder
	names := map[string]bool{}
	for _, s := range needed {
		protected := s.Prefix.IsSingleIP() && v.Protects(s.Prefix.Addr())
		if !protected && set.Overlaps(s.Prefix) {
			out.Add(s.Prefix)
			names[fsm.Target{Prefix: s.Prefix}.String()+" ("+s.Role+")"] = true
		}
	}
	if len(names) == 0 {
		return set, ""
	}
	remove, _ := out.Set()
	note = "left out, because nodes need them: " + text.FirstFew(slices.Sorted(maps.Keys(names)), 20, ", ")
	return set.Patch(fsm.PrefixSet{}, remove), note
}

// trim removes needed servers from the lists that have feeds, without asking the feeds. A server may have been configured after it was
// listed, and without its resolver no feed can be loaded. trim must not run at the same time as start.
func (l *loader) trim(ctx context.Context, now time.Time) {
	needed := l.servers.ofFleet(ctx)
	l.mu.Lock()
	idle := maps.Clone(l.feeds)
	maps.DeleteFunc(idle, func(name string, _ *feed) bool { return l.busy[name] })
	l.mu.Unlock()
	for name, previous := range idle {
		view := l.node.View()
		list, old, known := view.List(name)
		set, note := spareServers(view, old, needed)
		if !known || list.Source != previous.source || note == "" || view.UseOfList(name).OnlyAllows() {
			continue
		}
		if _, err := l.replace(ctx, list, old, set); err != nil {
			l.node.Log.Warn("a list still has servers that nodes need", "list", name, "err", err)
			continue
		}
		f := *previous
		f.note = strings.TrimPrefix(f.note+"; "+note, "; ")
		f.status.Error = strings.TrimPrefix(f.status.Error+"; "+note, "; ")
		if f.silent > 0 { // the list may have been the cause
			f.ask = now.Add(trimInterval)
			f.due = f.ask
		}
		l.mu.Lock()
		l.feeds[name] = &f
		l.mu.Unlock()
	}
}
