package owners

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// journal finds the changes that the stored history does not have yet.
type journal struct {
	known map[string]tenancy.Change // the last change of each VM
	// written has, for each VM, the log index of its last change in the stored history. If a leader died in the middle of a write, the change
	// feed repeats some changes that are stored already.
	written map[string]uint64
}

func newJournal(h *tenancy.History) *journal {
	j := &journal{known: map[string]tenancy.Change{}, written: map[string]uint64{}}
	for vm, changes := range h.All() {
		last := changes[len(changes)-1]
		j.known[vm], j.written[vm] = last, last.Index
	}
	return j
}

// changes returns the changes in events of the change feed that the history does not have yet.
func (j *journal) changes(events []*fsm.Event) (found []tenancy.Change) {
	place := map[string]int{} // of each VM's last change in found
	for _, e := range events {
		change, ok := changeOf(e)
		if !ok || e.Index <= j.written[change.VM] {
			continue
		}
		previous, known := j.known[change.VM]
		if known && previous.Same(&change) || !known && change.Gone {
			continue
		}
		change.At, change.Index = e.Time.UTC(), e.Index
		j.known[change.VM] = change
		if i, twice := place[change.VM]; twice && found[i].Index == change.Index { // both are from one command
			found[i] = change
			continue
		}
		place[change.VM] = len(found)
		found = append(found, change)
	}
	return found
}

// changeOf returns what an event leaves of a VM, or of the addresses of an account.
func changeOf(e *fsm.Event) (change tenancy.Change, ok bool) {
	switch held, ofAccount := shared.AccountAddresses.Decode(e.Object); {
	case e.VM != nil:
		change = tenancy.Of(e.VM)
	case ofAccount:
		change = held.Change()
	default:
		return change, false
	}
	if e.Type == fsm.EventVMForgotten || e.Type == fsm.EventObjectRemoved {
		change = tenancy.Change{VM: change.VM, Gone: true}
	}
	return change, true
}

// compare returns how the state differs from the history. begins says that there is no history yet.
func (j *journal) compare(view *fsm.View, begins bool) (found []tenancy.Change) {
	add := func(change tenancy.Change, revision uint64) {
		previous, known := j.known[change.VM]
		if known && previous.Same(&change) || !known && change.Gone {
			return
		}
		change.Index, change.At, change.Earlier = view.Index(), view.Time().UTC(), !known && begins
		if at := view.AppliedBy(revision); !change.Earlier && revision > 0 && !at.IsZero() {
			change.At = at.UTC()
		}
		j.known[change.VM] = change
		found = append(found, change)
	}
	for vm := range view.VMs("") {
		add(tenancy.Of(vm), vm.Revision)
	}
	accounts := map[string]bool{}
	for o, held := range shared.AccountAddresses.All(view) {
		change := held.Change()
		accounts[change.VM] = true
		add(change, o.Revision)
	}
	for id := range j.known {
		if _, there := view.VM(id); !there && !accounts[id] {
			add(tenancy.Change{VM: id, Gone: true}, 0)
		}
	}
	return found
}

// maxBytes is how much pack puts into one object, unless a single change is larger. Even the largest change fits into fsm.MaxObjectBytes.
const maxBytes = 15_000

// pack distributes the changes over as few objects as possible, and returns the data of these objects.
func pack(changes []tenancy.Change) (parts []string) {
	var part strings.Builder
	end := func() {
		if part.Len() > 0 {
			parts = append(parts, "["+part.String()+"]")
			part.Reset()
		}
	}
	for i := range changes {
		data, _ := json.Marshal(&changes[i]) // plain data can always be encoded
		if part.Len()+len(data) > maxBytes {
			end()
		}
		if part.Len() > 0 {
			part.WriteByte(',')
		}
		part.Write(data)
	}
	end()
	return parts
}

// objectID returns an id that sorts objects by log index.
func objectID(index uint64, part int) string { return fmt.Sprintf("%016x-%04d", index, part) }
