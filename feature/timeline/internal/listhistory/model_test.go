package listhistory

import (
	"maps"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

// anyPrefix draws from 16 addresses of each family, so that prefixes often overlap.
func anyPrefix(t *rapid.T) netip.Prefix {
	a := rapid.SampledFrom(allAddresses()).Draw(t, "address")
	return netip.PrefixFrom(a, a.BitLen()-rapid.SampledFrom([]int{0, 0, 0, 1, 2, 4}).Draw(t, "host bits")).Masked()
}

func allAddresses() (all []netip.Addr) {
	for _, a := range []netip.Addr{netip.MustParseAddr("203.0.113.0"), netip.MustParseAddr("2001:db8::")} {
		for range 16 {
			all, a = append(all, a), a.Next()
		}
	}
	return all
}

// inBoth returns the single addresses that both slices contain.
func inBoth(a, b []netip.Prefix) map[netip.Addr]bool {
	both := map[netip.Addr]bool{}
	for _, address := range allAddresses() {
		has := func(p netip.Prefix) bool { return p.Contains(address) }
		if slices.ContainsFunc(a, has) && slices.ContainsFunc(b, has) {
			both[address] = true
		}
	}
	return both
}

// model keeps every state. One node meets faults, and the other sees each change.
type model struct {
	*fleet
	states          []*fsm.View
	faulty, healthy *node
	restores        uint64
}

const modelList = "feed:v1.2"

func (m *model) changed() {
	m.states = append(m.states, m.store.View())
	m.healthy.follow()
}

func (m *model) restart(t *rapid.T) {
	n := m.faulty
	n.start()
	n.replaying = rapid.SampledFrom(m.states).Draw(t, "replayed state")
	n.follow()
	n.replaying = nil
	close(n.ready)
}

func (m *model) actions() map[string]func(*rapid.T) {
	put := func(t *rapid.T) {
		m.put(modelList, setOf(rapid.SliceOfN(rapid.Custom(anyPrefix), 0, 8).Draw(t, "content")...))
		m.changed()
	}
	return map[string]func(*rapid.T){
		"put":            put,
		"put and follow": func(t *rapid.T) { put(t); m.faulty.follow() },
		"delete": func(t *rapid.T) {
			if _, _, exists := m.store.View().List(modelList); !exists {
				t.Skip()
			}
			m.apply(fsm.DeleteList{Name: modelList})
			m.changed()
		},
		"describe":   func(*rapid.T) { m.apply(fsm.DescribeList{Name: modelList, Note: new(m.now.String())}); m.changed() },
		"wait":       func(*rapid.T) { m.now = m.now.Add(20 * time.Hour); m.apply(fsm.AbortList{Upload: "none"}); m.changed() },
		"checkpoint": func(t *rapid.T) { m.faulty.advance(t.Context(), true); m.healthy.advance(t.Context(), true) },
		"restart":    m.restart,
		"crash": func(t *rapid.T) {
			if paths, _ := m.faulty.files(); len(paths) > 0 {
				damage(t, rapid.SampledFrom(paths).Draw(t, "file"))
			}
			m.restart(t)
		},
		"snapshot":  func(*rapid.T) { m.faulty.compacted = true; m.faulty.follow(); m.faulty.compacted = false },
		"full disk": func(t *rapid.T) { m.faulty.diskFull = rapid.Bool().Draw(t, "full") },
		"restore": func(t *rapid.T) {
			if m.restores++; m.restores%3 != 0 {
				t.Skip()
			}
			m.restore(rapid.SampledFrom(m.states).Draw(t, "backup"), m.restores+1)
			m.healthy.start()
			close(m.healthy.ready)
			m.changed()
			m.restart(t)
		},
		"ask": m.compare,
	}
}

func damage(t *rapid.T, path string) {
	data, err := os.ReadFile(path)
	check(t, err)
	if len(data) == 0 {
		return
	}
	at := rapid.IntRange(0, len(data)-1).Draw(t, "offset")
	if rapid.Bool().Draw(t, "torn") {
		data = data[:at]
	} else {
		data[at] ^= 0x10
	}
	check(t, os.WriteFile(path, data, 0o600))
}

// compare checks that no node says anything wrong, and that the healthy one can close all gaps of the other.
func (m *model) compare(t *rapid.T) {
	asked := NewAddresses(rapid.SliceOfN(rapid.Custom(anyPrefix), 1, 4).Draw(t, "asked"))
	period := Period{later(m.states[0].Time(), m.now.Add(-Retention)), m.now}
	faulty, healthy := m.faulty.history(modelList, period.From, asked...), m.healthy.history(modelList, period.From, asked...)
	filled := &History{Spans: slices.Clone(faulty.Spans)}
	filled.Fill(healthy, period)
	wasRestored := !positionOf(m.store.View()).Epoch.Equal(positionOf(m.states[0]).Epoch)
	changes, replayed := healthy.Changes(asked, Period{period.From, m.now.Add(time.Second)}), map[netip.Addr]bool{}
	for _, state := range m.states[:len(m.states)-1] {
		at := state.Time().Add(30 * time.Second)
		if at.Before(period.From) {
			continue
		}
		_, content, exists := state.List(modelList)
		want := inBoth(slices.Collect(content.All()), asked)
		for name, h := range map[string]*History{"faulty": faulty, "healthy": healthy, "filled": filled} {
			entries, known := h.At(at)
			if known && !maps.Equal(inBoth(entries, asked), want) || !known && exists && name != "faulty" && !wasRestored {
				t.Fatalf("%s at %s: %v, known %t; want %v\n%+v", name, at, entries, known, want, h.Spans)
			}
		}
		for ; len(changes) > 0 && changes[0].At.Before(at); changes = changes[1:] {
			for address := range inBoth(changes[0].Addresses, changes[0].Addresses) {
				if replayed[address] != (changes[0].Kind == Left) {
					t.Fatalf("%+v changes nothing for %s", changes[0], address)
				}
				replayed[address] = changes[0].Kind != Left
			}
		}
		maps.DeleteFunc(replayed, func(_ netip.Addr, listed bool) bool { return !listed })
		if !wasRestored && !maps.Equal(replayed, want) {
			t.Fatalf("the changes until %s give %v, want %v", at, replayed, want)
		}
	}
}

func TestTheHistoryAgreesWithAModel(t *testing.T) {
	formed := formedState(t)
	proptest.Check(t, func(rt *rapid.T) {
		m := &model{fleet: newFleet(rt, formed), states: []*fsm.View{formed}}
		m.faulty, m.healthy = m.newNode(t.TempDir()), m.newNode(t.TempDir())
		rt.Repeat(m.actions())
		m.compare(rt)
	})
}

func TestPackedEntriesAreFoundAsInASet(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		set := setOf(rapid.SliceOfN(rapid.Custom(anyPrefix), 0, 30).Draw(t, "content")...)
		asked := NewAddresses(rapid.SliceOfN(rapid.Custom(anyPrefix), 0, 30).Draw(t, "asked"))
		var all packed
		var want []netip.Prefix
		for p := range set.All() {
			all.add(p)
			if slices.ContainsFunc(asked, p.Overlaps) {
				want = append(want, p)
			}
		}
		if got, inSet := all.overlapping(asked), asked.entriesIn(set); !slices.Equal(got, want) || !slices.Equal(inSet, want) {
			t.Fatalf("packed: %v, in the set: %v, want %v", got, inSet, want)
		}
	})
}
