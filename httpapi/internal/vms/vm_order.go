package vms

import (
	"cmp"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// vmPlace is the position of a VM in an order. Ids make it unique.
type vmPlace struct {
	text   string
	blocks int // number of active blocks, or the rank
	id     string
}

// vmOrder is an order of VMs. The zero value is by id.
type vmOrder struct {
	by     string // id, name, node, owner, state, holds
	desc   bool
	blocks *blockCounter
	rank   func(*fsm.VM) int // compared before everything else, the lowest first; may be nil
}

func (o *vmOrder) place(vm *fsm.VM) vmPlace {
	p := vmPlace{id: vm.ID}
	if o.rank != nil {
		p.blocks = o.rank(vm)
	}
	switch o.by {
	case "name":
		p.text = vm.Name
	case "node":
		p.text = vm.Node
	case "owner":
		p.text = vm.Owner
	case "state":
		p.text = string(vm.State)
	case "holds":
		p.blocks = o.blocks.of(vm)
	}
	return p
}

func (o *vmOrder) compare(a, b vmPlace) int {
	c := cmp.Or(cmp.Compare(a.blocks, b.blocks), cmp.Compare(a.text, b.text), cmp.Compare(a.id, b.id))
	if o.desc {
		return -c
	}
	return c
}

// kind returns the kind of the order's cursors. A cursor is not valid for other orders.
func (o *vmOrder) kind() string {
	switch {
	case o.desc:
		return "vm-" + o.by + "-desc"
	case o.by == "id":
		return "vm"
	}
	return "vm-" + o.by
}

func (o *vmOrder) cursor(p vmPlace) string {
	if o.by == "id" {
		return api.EncodeCursor(o.kind(), p.id)
	}
	return api.EncodeCursor(o.kind(), strconv.Itoa(p.blocks)+":"+strconv.Itoa(len(p.text))+":"+p.text+p.id)
}

// after returns the position in a cursor. given is false for an empty cursor.
func (o *vmOrder) after(cursor string) (p vmPlace, given bool, err error) {
	text, err := api.DecodeCursor(o.kind(), cursor)
	if err != nil || text == "" {
		return p, false, err
	}
	if o.by == "id" {
		return vmPlace{id: text}, true, nil
	}
	blocks, rest, _ := strings.Cut(text, ":")
	length, rest, _ := strings.Cut(rest, ":")
	n, nerr := strconv.Atoi(length)
	var herr error
	p.blocks, herr = strconv.Atoi(blocks)
	if herr != nil || nerr != nil || n < 0 || n > len(rest) {
		return p, false, api.NotACursor(cursor)
	}
	p.text, p.id = rest[:n], rest[n:]
	return p, true, nil
}

// vmPage selects the first VMs of an order, from any number of VMs in any order.
type vmPage struct {
	order *vmOrder
	limit int
	from  vmPlace // the page begins after it, if begun
	begun bool
	total int      // of all that were added
	after int      // of those, how many come after from
	items []placed // the first ones, up to limit, and those that were added since the last cut
	bar   vmPlace  // once the page is full, items must come before this one
	full  bool
}

type placed struct {
	vmPlace
	vm *fsm.VM
}

func (p *vmPage) add(vm *fsm.VM) {
	p.total++
	at := p.order.place(vm)
	if p.begun && p.order.compare(at, p.from) <= 0 {
		return
	}
	p.after++
	if p.full && p.order.compare(at, p.bar) >= 0 {
		return
	}
	p.items = append(p.items, placed{at, vm})
	if len(p.items) >= 2*p.limit {
		p.cut()
	}
}

func (p *vmPage) cut() {
	slices.SortFunc(p.items, func(a, b placed) int { return p.order.compare(a.vmPlace, b.vmPlace) })
	if len(p.items) >= p.limit {
		p.items = p.items[:p.limit]
		p.bar, p.full = p.items[p.limit-1].vmPlace, true
	}
}

// vmSelection has the VMs that a request selects, in order. For a first page, items may end with that page.
type vmSelection struct {
	items []placed
	total int
}

// take fills the page from a selection, which may be older than the view.
func (p *vmPage) take(v *fsm.View, s vmSelection) {
	first := sort.Search(len(s.items), func(i int) bool { return !p.begun || p.order.compare(s.items[i].vmPlace, p.from) > 0 })
	p.total, p.after = s.total, s.total-first
	for _, at := range s.items[first:min(first+p.limit, len(s.items))] {
		if current, ok := v.VM(at.id); ok {
			at.vm = current
		}
		p.items = append(p.items, at)
	}
}

// blockCounter counts the active blocks that apply to a VM. It counts for the first few VMs one by one, and then for all VMs at once.
type blockCounter struct {
	view     *fsm.View
	asked    int
	all      map[string]int
	anyIsOne bool // any number counts as 1, because the caller may not know how many there are
}

func (h *blockCounter) of(vm *fsm.VM) int {
	if n := h.count(vm); n == 0 || !h.anyIsOne {
		return n
	}
	return 1
}

func (h *blockCounter) count(vm *fsm.VM) int {
	const few = 256
	if _, guarded := h.view.ProtectedVMs()[vm.ID]; guarded {
		return 0
	}
	if h.all == nil {
		if h.asked++; h.asked <= few {
			return len(h.view.ApplyingTo(vm))
		}
		h.all = h.view.BlockCounts()
	}
	return h.all[vm.ID]
}
