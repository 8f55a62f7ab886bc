package restrict

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// record is what a node saves of a restriction. It is enough to write the tables without the replicated state.
type record[T any] struct {
	Index    uint64       `json:"index"` // log index of the last change
	Measures []Measure[T] `json:"measures,omitempty"`
	// OfAccounts has the measures with an Account while the record is read. They are saved apart, because 0.11 would apply them to all VMs.
	OfAccounts []Measure[T]     `json:"of_accounts,omitempty"`
	Members    []*Member        `json:"members,omitempty"`
	Shared     Shared           `json:"shared,omitempty"`
	Guests     map[string]Guest `json:"guests,omitempty"`
	Interfaces []int            `json:"interfaces,omitempty"` // sorted indexes of all that the node had

	text []byte // as it is saved
	sum  uint32 // of text
	// Parts of text, which seldom change with the measures; nil if they have to be encoded.
	sharedText, guestsText []byte
}

// origin says where the kernel's tables come from.
type origin int

const (
	unread  origin = iota
	ours           // from the record, with the names of interfaces
	booted         // from the record, by Boot
	foreign        // from something else, such as another program or release. So the record may be outdated
	hooked         // like booted, but Start has then added the interfaces of guests
)

// markerSet says from which record the tables were written. One element has its checksum and an origin, and one its index and indexMark.
const (
	markerSet = "written_from"
	indexMark = "0xffffffff"
)

func marker(sum uint32, by origin) string { return fmt.Sprintf("%#08x . %#08x", sum, int(by)) }

func (r *record[T]) markers(by origin) []string {
	return []string{marker(r.sum, by), fmt.Sprintf("%#08x . %s", r.shortIndex(), indexMark)}
}

func (r *record[T]) shortIndex() uint32 { return uint32(r.Index) } //nolint:gosec // only the distance between two counts

// follows returns the origin of tables with these markers, if the record is at least as new as the one from which they were written.
func (r *record[T]) follows(markers table.Elements) (by origin, follows bool) {
	for element := range markers.All() {
		var first, second uint32
		if _, err := fmt.Sscanf(element, "%v . %v", &first, &second); err != nil {
			return foreign, false
		}
		if strings.HasSuffix(element, indexMark) {
			follows = r.shortIndex()-first < math.MaxInt32
		} else {
			by = origin(second)
		}
	}
	return by, follows
}

// withMarker adds the marker to the table of the family inet.
func withMarker(tables []table.Table, elements []string) []table.Table {
	i := slices.IndexFunc(tables, func(t table.Table) bool { return t.Family == table.Inet })
	if i < 0 {
		i, tables = len(tables), append(tables, table.Table{Family: table.Inet})
	}
	markers := table.Set{Name: markerSet, Type: "mark . mark", Elements: table.ElementsOf(elements...)}
	tables[i].Sets = append(slices.Clip(tables[i].Sets), markers)
	return tables
}

// read returns the saved record. Beside an error it returns the one before a damaged file, or an empty one.
func (r *Enforcer[T]) read(dir string) (saved record[T], err error) {
	text, damaged, err := boot.ReadRestriction(dir, r.def.Table)
	if errors.Is(err, boot.ErrNone) {
		text, err = json.Marshal(saved)
	}
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil {
		return record[T]{}, err
	}
	saved.setText(text)
	saved.Measures, saved.OfAccounts = append(saved.Measures, saved.OfAccounts...), nil
	if r.def.ByReference && saved.Members == nil {
		saved.membersFromMeasures()
	}
	return saved, damaged
}

// Boot replaces the tables by those for the saved measures. It needs neither Open nor a state, and uses no name of a VM's interface.
func (r *Enforcer[T]) Boot(ctx context.Context, k Kernel, dir string) (measures int, err error) {
	saved, unreadable := r.read(dir)
	guests := savedGuests(saved.Guests, &Change{}, true)
	p := &Plan[T]{Measures: saved.Measures, Shared: saved.Shared, Members: saved.Members, Guests: guests, Booting: true, Index: saved.Index,
		Now: time.Now()}
	if err := r.applyAll(ctx, k, p, saved.markers(booted)); err != nil {
		return 0, errors.Join(unreadable, err)
	}
	for _, m := range p.Measures {
		if m.What != "" {
			measures++
		}
	}
	return measures, unreadable
}

// adopt reads the record, and finds out whether the kernel's tables were written from it. It returns their markers.
func (r *Enforcer[T]) adopt(ctx context.Context) (table.Elements, error) {
	sets, err := r.o.Kernel.Elements(ctx)
	if err != nil {
		return table.Elements{}, err
	}
	if r.record, err = r.read(r.o.Dir); err != nil {
		r.o.Log.Error("saved restrictions are damaged", "tables", r.def.Table, "err", err)
		r.record.text = nil // so that they are saved again
	}
	r.origin = foreign
	if len(sets) == 0 && len(r.record.Measures) == 0 {
		r.origin = ours
	}
	for _, by := range []origin{ours, booted, hooked} {
		if _, found := sets[markerSet].Lookup(marker(r.record.sum, by)); found {
			r.origin = by
		}
	}
	return sets[markerSet], nil
}

// replaceRecord makes next the record, and has it saved if it differs. view is the state that it follows from, or nil.
func (r *Enforcer[T]) replaceRecord(next record[T], view *fsm.View) error {
	if !maps.EqualFunc(next.Shared, r.record.Shared, bytes.Equal) {
		next.sharedText = nil
	}
	parts, err := next.encode()
	if err != nil {
		return err
	}
	if !r.record.consistsOf(parts) {
		if view != nil {
			next.Index = view.Index()
		}
		next.join(parts)
		r.saver.unsaved.Store(new(next.text))
		loop.Wake(r.saver.wake)
	}
	r.record = next
	return nil
}

// saver passes records to Save, so that no change of the kernel waits for the disk.
type saver struct {
	unsaved atomic.Pointer[[]byte]
	wake    chan struct{}
	problem atomic.Value // see Status.Unsaved
}

const (
	savePause  = 200 * time.Millisecond // between two writes, as for blocks
	retryPause = 10 * time.Second
)

// Save writes each new record to the disk until ctx ends, and the last one after that.
func (r *Enforcer[T]) Save(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			r.saveNewest()
			return nil
		case <-r.saver.wake:
			loop.Sleep(ctx, r.saveNewest())
		}
	}
}

// saveNewest writes the newest record unless it is saved already, and returns the pause before the next write.
func (r *Enforcer[T]) saveNewest() time.Duration {
	text := r.saver.unsaved.Swap(nil)
	if text == nil {
		return 0
	}
	if err := boot.WriteRestriction(r.o.Dir, r.def.Table, *text); err != nil {
		r.saver.problem.Store(fmt.Sprintf("%s: not saved for the next boot: %v", r.def.Title, err))
		r.saver.unsaved.CompareAndSwap(nil, text)
		loop.Wake(r.saver.wake)
		return retryPause
	}
	r.saver.problem.Store("")
	return savePause
}
