package fsm

import (
	"strconv"
	"strings"
	"testing"
)

// objectOp is the reference model of PutObject and DeleteObject.
func (m *model) objectOp(op Op) Result {
	r := Result{Index: m.index}
	no := func(code Code, field string) Result {
		r.Err = &Error{Code: code, Field: field}
		return r
	}
	check := func(kind, id string, want uint64) (Object, bool, *Error) {
		old, known := m.objects[[2]string{kind, id}]
		switch {
		case kind == "":
			return old, known, &Error{Code: CodeInvalid, Field: "kind"}
		case strings.Contains(id, " "):
			return old, known, &Error{Code: CodeInvalid, Field: "id"}
		case want != 0 && want != old.Revision && known:
			return old, known, &Error{Code: CodeRevision, Field: "if_revision"}
		}
		return old, known, nil
	}
	switch op := op.(type) {
	case PutObject:
		old, known, refused := check(op.Kind, op.ID, op.IfRevision)
		switch {
		case refused != nil:
			return no(refused.Code, refused.Field)
		case !known && op.IfRevision != 0:
			return no(CodeRevision, "if_revision")
		case len(op.Data) > MaxObjectBytes:
			return no(CodeInvalid, "data")
		case known && old.Data == op.Data:
			r.Object = &old
			return r
		}
		updated := Object{Kind: op.Kind, ID: op.ID, Data: op.Data, Actor: m.actor, ChangedAt: m.time, Revision: m.index}
		m.objects[[2]string{op.Kind, op.ID}] = updated
		m.emit(Event{Type: EventObjectChanged, Object: &updated})
		r.Object = &updated
	case DeleteObject:
		old, known, refused := check(op.Kind, op.ID, op.IfRevision)
		switch {
		case refused != nil:
			return no(refused.Code, refused.Field)
		case !known:
			return no(CodeNotFound, "id")
		}
		delete(m.objects, [2]string{op.Kind, op.ID})
		m.emit(Event{Type: EventObjectRemoved, Object: &old})
		r.Object = &old
	}
	return r
}

// TestObjectsAreBounded checks the limit that keeps a faulty feature from filling the memory of all nodes.
//
//test:norace it would take too long with the race detector
func TestObjectsAreBounded(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.format = 7 // later formats have the same check, with a limit that takes far longer to reach
	var ops []Op
	for i := range 50_000 {
		if ops = append(ops, PutObject{Kind: "incident", ID: strconv.Itoa(i)}); len(ops) == MaxBatchOps {
			log.ok(t, Batch{Ops: ops})
			ops = nil
		}
	}
	log.refused2(t, PutObject{Kind: "policy", ID: "more"}, CodeTooMany)
	for op, want := range map[PutObject]bool{{Kind: "incident", ID: "more"}: false, {Kind: "incident", ID: "7"}: true,
		{Kind: "policy", ID: "more"}: true} {
		if refused := s.View().CheckRoom(op, MaxObjectsOfKind); (refused == nil) != want {
			t.Errorf("room for %+v: %v", op, refused)
		}
	}
	log.ok(t, PutObject{Kind: "incident", ID: "7", Data: "changed"})
	log.ok(t, DeleteObject{Kind: "incident", ID: "8"})
	log.ok(t, PutObject{Kind: "policy", ID: "more"})
}
