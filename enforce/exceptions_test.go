package enforce

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

const lastFormatWithoutExemptions = 12

// unblockModel follows four blocks that each cover the same four VMs: one on their account, one on their network, and two on a list.
type unblockModel struct {
	t        *rapid.T
	format   uint32
	store    *fsm.Store
	now      time.Time
	compiler *Compiler
	lists    *Lists
	listed   map[ListElement]bool // what a kernel would hold after all ListChanges
	blocks   [4]modelledBlock
}

type modelledBlock struct {
	lifted    bool
	returns   time.Time    // the end of a grace period
	freeUntil [4]time.Time // for each VM, the end of its exception
}

func modelAddress(vm int) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf("203.0.113.%d/32", vm))
}

func (m *unblockModel) apply(op fsm.Op) bool {
	command := fsm.Command{Time: m.now, Actor: "test", Op: op, Format: m.format}
	_, events := m.store.View().Try(command)
	data, err := fsmtest.Marshal(command)
	if err != nil {
		m.t.Fatal(err)
	}
	res, err := m.store.ApplyBatch([]fsm.Entry{{Index: m.store.View().Index() + 1, Data: data}})
	if err != nil {
		m.t.Fatal(err)
	}
	m.compiler.Update(m.store.View(), events, Local{})
	lists := CompileLists(m.store.View(), Local{})
	maps.Insert(m.listed, ListChanges(m.lists, lists))
	m.lists = lists
	return res[0].Err == nil
}

// free sets the end of a VM's exception from a block. An exemption is from the list, and so from both blocks on it.
func (m *unblockModel) free(block, vm int, until time.Time) {
	if m.blocks[block].lifted {
		return
	}
	m.blocks[block].freeUntil[vm] = until
	if onList := block >= 2; onList && m.format > lastFormatWithoutExemptions {
		m.blocks[2].freeUntil[vm], m.blocks[3].freeUntil[vm] = until, until
	}
}

func (m *unblockModel) step() {
	i, vm := rapid.IntRange(0, 3).Draw(m.t, "block"), rapid.IntRange(0, 3).Draw(m.t, "vm")
	id, b := fmt.Sprint("b", i+1), &m.blocks[i]
	only := []fsm.Target{{Prefix: modelAddress(vm)}}
	if i == 0 {
		only[0] = fsm.Target{VM: fmt.Sprint("vm-", vm)}
	}
	until, before := m.now.Add(time.Duration(rapid.IntRange(1, 4).Draw(m.t, "hours"))*time.Hour), m.blocks
	op := fsm.Unblock{ID: id}
	switch rapid.SampledFrom([]string{"except", "except", "pause", "wait", "resume", "lift"}).Draw(m.t, "step") {
	case "except":
		op.Only, op.Until = only, until
		m.free(i, vm, until)
	case "pause":
		op.Until, b.returns = until, until
	case "lift":
		b.lifted = true
	case "resume":
		m.apply(fsm.ResumeBlock{ID: id, Only: only})
		m.free(i, vm, time.Time{})
		return
	case "wait":
		m.now = m.now.Add(time.Hour)
		for range 2 { // a block starts first, and then loses its exceptions
			for due := range m.store.View().Due() {
				m.apply(fsm.FireBlock{ID: due.ID, Revision: due.Revision, At: m.now})
			}
		}
		return
	}
	if accepted := m.apply(op); accepted == before[i].lifted {
		m.t.Fatalf("%+v: accepted %v", op, accepted)
	}
	if !before[i].lifted && rapid.IntRange(0, 3).Draw(m.t, "undo") == 0 {
		m.apply(fsm.UndoUnblock{ID: id})
		m.blocks = before
	}
}

func (m *unblockModel) check(vm int) {
	view, address := m.store.View(), modelAddress(vm)
	var want, got []string
	for i, b := range m.blocks {
		if !b.lifted && !b.returns.After(m.now) && !b.freeUntil[vm].After(m.now) {
			want = append(want, fmt.Sprint("b", i+1))
		}
	}
	r, vms, _ := view.RestrictionOf(fsm.Target{Prefix: address}, nil)
	for _, e := range r.Effects {
		got = append(got, e.Block.ID)
	}
	if !slices.Equal(got, want) || view.BlockCounts()[vms[0].ID] != len(want) {
		m.t.Fatalf("%s is blocked by %v, want %v; counts %v", address, got, want, view.BlockCounts())
	}
	byBlocks := slices.ContainsFunc(slices.Collect(m.compiler.Elements()), func(e Element) bool { return e.Prefix.Overlaps(address) })
	byLists := false
	for e, present := range m.listed {
		byLists = byLists || present && e.Prefix.Overlaps(address)
	}
	either := func(a, b string) bool { return slices.Contains(want, a) || slices.Contains(want, b) }
	if byBlocks != either("b1", "b2") || byLists != either("b3", "b4") {
		m.t.Fatalf("%s is dropped by blocks: %v, by lists: %v; want those of %v", address, byBlocks, byLists, want)
	}
}

//test:norace it would take too long with the race detector
func TestUnblockingAgainstModel(t *testing.T) { checkUnblocking(t, fsm.Format) }

// The kernel must also be right for a state from before exemptions, whose format can't be raised yet.
//
//test:norace it would take too long with the race detector
func TestUnblockingWithoutExemptionsAgainstModel(t *testing.T) {
	checkUnblocking(t, lastFormatWithoutExemptions)
}

func checkUnblocking(t *testing.T, format uint32) {
	proptest.Check(t, func(t *rapid.T) {
		m := &unblockModel{
			t: t, format: format, store: fsm.NewStore(), now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC),
			compiler: NewCompiler(), lists: &Lists{}, listed: map[ListElement]bool{},
		}
		network := netip.MustParsePrefix("203.0.113.0/25")
		for vm := range 4 {
			m.apply(fsm.DeclareVM{ID: fmt.Sprint("vm-", vm), Owner: "alice", Addresses: []netip.Prefix{modelAddress(vm)}})
		}
		m.apply(fsm.DescribeList{Name: "feed"})
		m.apply(fsm.PatchList{Name: "feed", Add: fsm.AppendPacked(nil, network)})
		for _, target := range []fsm.Target{{Account: "alice"}, {Prefix: network}, {List: "feed"}, {List: "feed"}} {
			m.apply(fsm.AddBlock{Target: target})
		}
		for range 25 {
			m.step()
			for vm := range 4 {
				m.check(vm)
			}
		}
		var snapshot bytes.Buffer
		restored := fsm.NewStore()
		if err := m.store.View().WriteSnapshot(&snapshot); err != nil {
			t.Fatal(err)
		}
		if err := restored.Restore(&snapshot); err != nil {
			t.Fatal(err)
		}
		if d := m.compiler.Reset(restored.View(), Local{}); len(d.Add)+len(d.Remove) > 0 {
			t.Fatalf("a node that starts from a snapshot differs by %+v", d)
		}
	})
}
