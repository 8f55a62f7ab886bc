package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// Object is a record that belongs to a feature. The state stores, replicates, hashes, audits and announces objects without interpreting
// their data: the feature validates the data before it proposes. Apply checks only what every build decides in the same way: sizes, counts
// and revisions.
type Object struct {
	Kind string `pb:"1,intern" audit:"kind"` // of the feature, for example "incident"
	ID   string `pb:"2" audit:"id"`          // unique within its kind
	// Data is usually JSON. Every change of it is written to the audit, so a feature must seal secrets first. See also redacted.
	Data      string    `pb:"3,binary" audit:"data"`
	Actor     string    `pb:"4,intern" audit:"actor"`
	ChangedAt time.Time `pb:"5"`
	Revision  uint64    `pb:"6" audit:"revision"`
}

// PutObject creates or replaces an object.
type PutObject struct {
	Kind       string `pb:"1,intern"`
	ID         string `pb:"2"`
	Data       string `pb:"3,binary" audit:"data"`
	IfRevision uint64 `pb:"4"` // if not zero, must equal the object's revision
	// IfMissing refuses the op with CodeRevision if the object exists, so that only one of several concurrent writers creates it.
	IfMissing bool `pb:"5,since=20"`
}

// DeleteObject removes an object.
type DeleteObject struct {
	Kind       string `pb:"1,intern"`
	ID         string `pb:"2"`
	IfRevision uint64 `pb:"3"`
}

// Limits of objects. Features delete their old objects themselves.
const (
	MaxObjectBytes = 16 << 10 // of Data
	// maxObjects is the limit for all kinds together. It is above the sum of the kinds' own limits, so that no kind can crowd out another.
	maxObjects = 2_000_000
	// MaxObjectsOfKind is the largest number of objects of one kind, unless the feature sets another limit. See CheckRoom.
	MaxObjectsOfKind = 5_000
)

// CheckRoom refuses a new object if its kind already has as many objects as limit, so that one feature can't use up maxObjects. The leader
// calls it before it appends the op to the log. Apply can't check the limit, because it may differ between the nodes' builds. Several new
// objects can be checked against the same View before the first of them is applied, so the limit can be exceeded a little.
func (v *View) CheckRoom(op PutObject, limit int) *Error {
	if _, known := v.Object(op.Kind, op.ID); known || limit <= 0 || v.LastObjectChange(op.Kind).Count() < limit {
		return nil
	}
	return &Error{CodeConflict, "kind",
		fmt.Sprintf("there are %d objects of the kind %s, which is the limit; delete some first", limit, op.Kind)}
}

// Objects iterates over the objects of a kind in the order of their ids.
func (v *View) Objects(kind string) iter.Seq[*Object] { return table.Under(&v.objects, groupKey(kind)) }

// ObjectsAfter is Objects, starting after an id.
func (v *View) ObjectsAfter(kind, id string) iter.Seq[*Object] {
	return func(yield func(*Object) bool) {
		table.After(&v.objects, objectKey(kind, id))(func(o *Object) bool { return o.Kind == kind && yield(o) })
	}
}

// Object returns an object.
func (v *View) Object(kind, id string) (*Object, bool) {
	return table.Get(&v.objects, objectKey(kind, id))
}

func objectKey(kind, id string) []byte { return append(groupKey(kind), id...) }

func (op PutObject) apply(a *applier) Result {
	old, known := table.Get(&a.objects, objectKey(op.Kind, op.ID))
	if refused := first(checkObject(op.Kind, op.ID), checkRevision(op.IfRevision, cmp.Or(old, &Object{}).Revision)); refused != nil {
		return Result{Err: refused}
	}
	_, isExemption := table.Get(&a.exemptions.byID, []byte(op.ID))
	switch {
	case known && op.IfMissing:
		return Result{Err: &Error{CodeRevision, "id", op.Kind + " " + op.ID + " exists already"}}
	case len(op.Data) > MaxObjectBytes:
		return Result{Err: &Error{CodeInvalid, "data", fmt.Sprintf("has %d bytes, at most %d are allowed", len(op.Data), MaxObjectBytes)}}
	case op.Kind == ObjectException && isExemption:
		return Result{Err: &Error{CodeConflict, "id", "exception " + op.ID + " has become an exemption"}}
	case known && old.Data == op.Data:
		return Result{Object: a.redacted(old)}
	case !known && table.Len(&a.objects) >= a.objectLimit():
		return Result{Err: &Error{CodeTooMany, "kind", fmt.Sprintf("there are %d objects, and no more are allowed", table.Len(&a.objects))}}
	}
	object := &Object{Kind: op.Kind, ID: op.ID, Data: op.Data, Actor: a.actor, ChangedAt: a.Time(), Revision: a.index}
	a.setObject(old, object)
	a.emit(Event{Type: EventObjectChanged, Object: a.redacted(object)})
	return Result{Object: a.redacted(object)}
}

func (op DeleteObject) apply(a *applier) Result {
	if refused := checkObject(op.Kind, op.ID); refused != nil {
		return Result{Err: refused}
	}
	old, known := table.Get(&a.objects, objectKey(op.Kind, op.ID))
	if !known {
		return Result{Err: &Error{CodeNotFound, "id", "there is no " + op.Kind + " " + op.ID}}
	}
	if refused := checkRevision(op.IfRevision, old.Revision); refused != nil {
		return Result{Err: refused}
	}
	a.setObject(old, nil)
	a.emit(Event{Type: EventObjectRemoved, Object: a.redacted(old)})
	return Result{Object: a.redacted(old)}
}

func checkObject(kind, id string) *Error {
	if kind == "" {
		return &Error{CodeInvalid, "kind", "is missing"}
	}
	return first(checkWord("kind", kind), checkID("id", id))
}

func (a *applier) setObject(old, updated *Object) {
	replaceHash(a, old, updated)
	if cmp.Or(updated, old).Kind == ObjectNetwork {
		a.networks = &networkSet{}
	}
	a.indexException(old, updated)
	if old != nil {
		a.countUsage(old.Kind, old.Actor, len(old.Data), -1)
	}
	if updated != nil {
		a.countUsage(updated.Kind, updated.Actor, len(updated.Data), 1)
	}
	before := table.Len(&a.objects)
	if updated == nil {
		table.Remove(&a.objects, objectKey(old.Kind, old.ID))
	} else {
		table.Put(&a.objects, objectKey(updated.Kind, updated.ID), updated)
	}
	a.recordObjectChange(cmp.Or(updated, old), table.Len(&a.objects)-before)
}
