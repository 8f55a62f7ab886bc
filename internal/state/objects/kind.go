package objects

import (
	"encoding/json"
	"iter"

	"github.com/palisade/palisade/fsm"
)

// Kind reads and writes the objects of a kind as values of T. It is safe for concurrent use. Each value that it returns is a deep copy,
// which the caller may change.
//
// Each package that uses a kind compiles its methods. Inlining them would take much of the build time, and save little beside the copy.
type Kind[T any] struct {
	Info  // not a pointer: the compiler would then generate each of its methods twice for every T
	cache cache
}

// Decode returns the value of an object of the state; ok is false if o is nil or of another kind, or if this build can't read it.
//
//go:noinline
func (k *Kind[T]) Decode(o *fsm.Object) (v T, ok bool) {
	ok = o != nil && o.Kind == k.name && k.cache.read(o, &v)
	return v, ok
}

// Parse decodes data that is not in the state, such as that of an op or of the audit. Unlike Decode, it caches nothing.
//
//go:noinline
func (k *Kind[T]) Parse(data string) (v T, ok bool) {
	if json.Unmarshal([]byte(data), &v) != nil {
		return *new(T), false
	}
	return v, true
}

// Get returns the value of the object with an id; ok is false if it is missing or unreadable.
func (k *Kind[T]) Get(view *fsm.View, id string) (v T, ok bool) {
	o, _ := k.Object(view, id)
	return k.Decode(o)
}

// All iterates over the readable objects, by id.
//
//go:noinline
func (k *Kind[T]) All(view *fsm.View) iter.Seq2[*fsm.Object, T] { return k.Each(k.Objects(view)) }

// Each adds the values to objects of this kind, and leaves out the unreadable ones.
//
//go:noinline
func (k *Kind[T]) Each(objects iter.Seq[*fsm.Object]) iter.Seq2[*fsm.Object, T] {
	return func(yield func(*fsm.Object, T) bool) {
		for o := range objects {
			if v, ok := k.Decode(o); ok && !yield(o, v) {
				return
			}
		}
	}
}

// Put returns the op that stores v. If v is a changed copy of an object, pass that as old: the op is then refused if the object has changed
// meanwhile, and it keeps the fields that T does not have. If old is nil, the op creates the object or replaces it as a whole.
func (k *Kind[T]) Put(id string, v T, old *fsm.Object) fsm.PutObject {
	op := k.Replace(id, v, old)
	if known, ok := k.Decode(old); ok {
		op.Data = keepUnknown(old.Data, encode(&known), op.Data)
	}
	return op
}

// Replace is Put for a new value that takes the place of old, and so inherits none of its fields.
//
//go:noinline
func (k *Kind[T]) Replace(id string, v T, old *fsm.Object) fsm.PutObject {
	op := fsm.PutObject{Kind: k.name, ID: id, Data: encode(&v)}
	if old != nil {
		op.IfRevision = old.Revision
	}
	return op
}

// CheckFormat refuses a value that a node with an older release would misread; see Format.Lost.
func (k *Kind[T]) CheckFormat(view *fsm.View, v *T) *fsm.Error { return k.checkFormat(view, encode(v)) }

// Index returns an index by the keys that a function gives to each readable object. Keep it in a variable beside the kind.
//
//go:noinline
func (k *Kind[T]) Index(keys func(id string, v *T) []string) *Index {
	return &Index{kind: k.name, keys: func(o *fsm.Object) []string {
		if v, ok := k.Decode(o); ok {
			return keys(o.ID, &v)
		}
		return nil
	}}
}

//go:noinline
func encode(v any) string {
	data, _ := json.Marshal(v) // objects are plain data, which can always be encoded
	return string(data)
}
