package fsmtest

import (
	"encoding/json"
	"iter"

	"github.com/palisade/palisade/fsm"
)

// These functions let a test read and write objects of kinds that another package declares.

// ReadObject decodes an object of the replicated state; ok is false if its data does not fit T.
func ReadObject[T any](o *fsm.Object) (v T, ok bool) {
	if json.Unmarshal([]byte(o.Data), &v) != nil {
		return *new(T), false
	}
	return v, true
}

// GetObject returns the object with a kind and an id.
func GetObject[T any](view *fsm.View, kind, id string) (v T, ok bool) {
	o, known := view.Object(kind, id)
	if !known {
		return v, false
	}
	return ReadObject[T](o)
}

// Objects iterates over the objects of a kind whose data fits T, by their ids.
func Objects[T any](view *fsm.View, kind string) iter.Seq2[*fsm.Object, T] {
	return func(yield func(*fsm.Object, T) bool) {
		for o := range view.Objects(kind) {
			if v, ok := ReadObject[T](o); ok && !yield(o, v) {
				return
			}
		}
	}
}

// PutObject returns the op that writes an object. v is plain data, which can always be encoded.
func PutObject(kind, id string, v any, ifRevision uint64) fsm.PutObject {
	data, _ := json.Marshal(v)
	return fsm.PutObject{Kind: kind, ID: id, Data: string(data), IfRevision: ifRevision}
}
