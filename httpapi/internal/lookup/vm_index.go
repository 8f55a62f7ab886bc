// Package lookup finds VMs and blocks by the texts that people type.
package lookup

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// Index finds VMs by any part of their texts. All texts are in one buffer with a record for each VM, which is searched as a whole. The
// first search builds it, and later ones first apply the changes since the last search: a changed VM gets a new record at the end, and the
// buffer is built again once half of it is outdated. For 100,000 VMs it needs 15 MB, with outdated records up to half as much again. It is
// safe for concurrent use; searches run one after the other.
type Index struct {
	feed func(from uint64) *fsm.Watcher
	now  func() *fsm.View

	accounts atomic.Pointer[contacts]

	mu      sync.Mutex
	watcher *fsm.Watcher // nil before the first search
	view    *fsm.View    // the state that the index is for
	slots   map[string]int
	vms     []*fsm.VM // by slot
	spans   []span    // where the VM's record is in text, by slot
	order   []written // records in the order of the buffer, old ones too
	text    []byte
	old     int // bytes of text in outdated records
}

// NewIndex returns an empty index of the VMs in a node's state.
func NewIndex(b api.Backend) *Index { return &Index{feed: b.Watch, now: b.View} }

type span struct{ start, end int }

// written says where a record begins in the buffer, and which slot its VM has. The record may be outdated.
type written struct{ start, slot int }

// Find returns the VMs that match all words, in no particular order, and the current view, which they come from.
func (x *Index) Find(ctx context.Context, s VMSearch) (*fsm.View, []*fsm.VM) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.refresh(ctx)
	if len(s.words) == 0 {
		return x.view, slices.Clone(x.vms)
	}
	// The longest word usually has the fewest matches, so the other words are only searched in the VMs that match it.
	first := slices.MaxFunc(s.words, func(a, b searchWord) int { return len(a.text) - len(b.text) })
	var found []*fsm.VM
	for _, slot := range x.with(first) {
		if !slices.ContainsFunc(s.words, func(w searchWord) bool { return w != first && !x.has(slot, w) }) {
			found = append(found, x.vms[slot])
		}
	}
	if s.Plain {
		found = slices.DeleteFunc(found, func(vm *fsm.VM) bool { return !s.plainly(vm) })
	}
	return x.view, found
}

// with returns the slots of the VMs that match the word.
func (x *Index) with(w searchWord) (slots []int) {
	if w.prefix.IsValid() {
		for vm := range x.view.VMsWithin(w.prefix) {
			slots = append(slots, x.slots[vm.ID])
		}
	}
	k := 0
	for at := 0; ; {
		i := bytes.Index(x.text[at:], []byte(w.text))
		if i < 0 {
			break
		}
		for at += i; k+1 < len(x.order) && x.order[k+1].start <= at; {
			k++
		}
		slot := x.order[k].slot
		if x.spans[slot].start == x.order[k].start && (!w.prefix.IsValid() || named(x.vms[slot], w.text)) {
			slots = append(slots, slot)
		}
		if k+1 == len(x.order) {
			break
		}
		at = x.order[k+1].start
	}
	if w.prefix.IsValid() {
		slices.Sort(slots)
		slots = slices.Compact(slots)
	}
	return slots
}

// has reports whether a VM matches the word.
func (x *Index) has(slot int, w searchWord) bool {
	if w.prefix.IsValid() {
		vm := x.vms[slot]
		return named(vm, w.text) || slices.ContainsFunc(vm.AllAddresses(), w.prefix.Overlaps)
	}
	return bytes.Contains(x.text[x.spans[slot].start:x.spans[slot].end], []byte(w.text))
}

// refresh updates the index to the current view. The caller holds mu.
func (x *Index) refresh(ctx context.Context) {
	if x.watcher == nil {
		x.view = x.now()
		x.watcher = x.feed(x.view.Index())
		x.rebuild()
		return
	}
	ended, cancel := context.WithCancel(ctx)
	cancel() // take the changes that are there, without waiting for more
	v, events, err := x.watcher.Next(ended)
	switch {
	case v == nil:
		return
	case err != nil: // the changes since the last search are no longer available
		x.view = v
		x.rebuild()
		return
	}
	x.view = v
	for i := range events {
		if events[i].VM == nil {
			continue
		}
		vm, known := v.VM(events[i].VM.ID)
		if !known { // slots can't be freed one by one
			x.rebuild()
			return
		}
		x.put(vm)
	}
	if x.old > len(x.text)/2 {
		x.rebuild()
	}
}

func (x *Index) rebuild() {
	x.slots, x.text, x.old = make(map[string]int, x.view.CountVMs()), x.text[:0], 0
	x.vms, x.spans, x.order = x.vms[:0], x.spans[:0], x.order[:0]
	for vm := range x.view.VMs("") {
		x.put(vm)
	}
}

// put writes the record of a VM, unless it is unchanged.
func (x *Index) put(vm *fsm.VM) {
	slot, known := x.slots[vm.ID]
	switch {
	case !known:
		slot = len(x.vms)
		x.slots[vm.ID] = slot
		x.vms, x.spans = append(x.vms, vm), append(x.spans, span{})
	case x.vms[slot] == vm:
		return
	default:
		x.vms[slot] = vm
		x.old += x.spans[slot].end - x.spans[slot].start
	}
	start := len(x.text)
	x.order = append(x.order, written{start, slot})
	x.write(vm)
	x.spans[slot] = span{start, len(x.text)}
}

// write appends the record. A space, which no word has, follows each text, so that no word matches across two texts.
func (x *Index) write(vm *fsm.VM) {
	const end = ' '
	for _, s := range [...]string{vm.ID, vm.Name, vm.Owner, vm.Label, vm.OwnerLabel} {
		x.text = append(append(x.text, strings.ToLower(s)...), end)
	}
	for i := range vm.NICs {
		x.text = append(append(x.text, vm.NICs[i].MAC.String()...), end)
		for _, a := range vm.NICs[i].Addresses {
			x.text = append(a.AppendTo(x.text), end)
		}
	}
	for _, a := range vm.Assignments {
		if a.Held() {
			x.text = append(append(x.text, api.PrefixText(a.Prefix)...), end)
		}
	}
	for _, p := range vm.Declared {
		x.text = append(append(x.text, api.PrefixText(p)...), end)
	}
}
