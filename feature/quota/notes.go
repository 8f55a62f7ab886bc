package quota

import (
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
)

const gigabyte = 1e9

// openNotes returns the notes that say that a quota is nearly or fully used, by the quota's target.
func openNotes(view *fsm.View) map[fsm.Target][]*fsm.Object {
	notes := map[fsm.Target][]*fsm.Object{}
	for o := range view.Objects(incident.Object) {
		if !incident.IsNote(o) {
			continue
		}
		if i, _ := feature.ReadObject[incident.Incident](o); i.Ended == nil && (i.Kind == incident.QuotaNear || i.Kind == incident.QuotaUsed) {
			t := fsm.Target{VM: i.VM}
			if i.VM == "" {
				t.Account = i.Owner
			}
			notes[t] = append(notes[t], o)
		}
	}
	return notes
}

func endNotes(notes []*fsm.Object, now time.Time) (ops []fsm.Op) {
	for _, o := range notes {
		i, _ := feature.ReadObject[incident.Incident](o) // openNotes has read it
		i.Ended = new(now.UTC())
		ops = append(ops, feature.PutObject(incident.Object, o.ID, i, o.Revision))
	}
	return ops
}

// note returns the op that begins the note for the level that the quota has reached.
func (q *quota) note(view *fsm.View, now time.Time) fsm.Op {
	i := incident.Incident{
		VM: q.vm, Owner: q.owner, Kind: q.Reached.Kind, Began: now.UTC(), Peak: float64(q.Reached.Bytes) / gigabyte,
		Ceiling: float64(q.allowed(q.periodAt(now))) / gigabyte,
	}
	if vm, known := view.VM(q.vm); known {
		i.Name, i.Node = vm.Name, vm.Node
	}
	return feature.PutObject(incident.Object, incident.ID(now, q.id, i.Kind), i, 0)
}
