// Package table has the ordered, copy-on-write maps of which the state consists.
//
// Like package slices, it has functions instead of methods. The compiler generates all methods of a generic type again in every package
// that can reach it through fields, and most packages can reach an fsm.View. A function is compiled only where it is called.
package table

import (
	"bytes"
	"iter"
)

// Of is an ordered map from keys to values of type T. After Tree.Freeze, copies of a table share its tree, and a change of one copy does
// not affect the others. Only one goroutine at a time may change a copy.
type Of[T any] struct {
	Tree Tree // not embedded: the compiler would then generate its methods for every T
}

// Len returns the number of keys, without iterating.
func Len[T any](t *Of[T]) int { return t.Tree.length }

// Get returns the value of a key, and whether there is one.
func Get[T any](t *Of[T], key []byte) (T, bool) {
	p, ok := t.Tree.get(key)
	value, _ := p.value.(T)
	return value, ok
}

// Put stores a value. It keeps the key: the caller must not use its bytes again.
func Put[T any](t *Of[T], key []byte, v T) (replaced bool) { return t.Tree.put(pair{key, v}) }

// Remove removes a key, if the table has it.
func Remove[T any](t *Of[T], key []byte) { t.Tree.remove(key) }

// First returns the value with the lowest key.
func First[T any](t *Of[T]) (T, bool) {
	p, ok := t.Tree.first()
	value, _ := p.value.(T)
	return value, ok
}

// All iterates in the order of the keys. The table must not be changed meanwhile.
func All[T any](t *Of[T]) iter.Seq[T] { return From(t, nil) }

// From iterates over all keys at or after the one given.
func From[T any](t *Of[T], key []byte) iter.Seq[T] {
	return func(yield func(T) bool) { EachFrom(t, key, yield) }
}

// EachFrom is From with a callback, and stops when the callback returns false. Unlike an iterator, it allocates no memory.
func EachFrom[T any](t *Of[T], key []byte, each func(T) bool) {
	t.Tree.ascend(key, func(p pair) bool { return each(p.value.(T)) })
}

// EachBackward is like EachFrom for the keys at or before the one given, in descending order.
func EachBackward[T any](t *Of[T], key []byte, each func(T) bool) {
	t.Tree.descend(key, func(p pair) bool { return each(p.value.(T)) })
}

// After iterates over all keys after the given one. It may write beyond the end of key, so no other slice may use the memory there.
func After[T any](t *Of[T], key []byte) iter.Seq[T] { return From(t, append(key, 0)) }

// Under iterates over all keys that begin with the prefix.
func Under[T any](t *Of[T], prefix []byte) iter.Seq[T] {
	return func(yield func(T) bool) { EachUnder(t, prefix, yield) }
}

// EachUnder is Under with a callback, like EachFrom. It returns false if the callback did.
func EachUnder[T any](t *Of[T], prefix []byte, each func(T) bool) (all bool) {
	all = true
	t.Tree.ascend(prefix, func(p pair) bool {
		if !bytes.HasPrefix(p.key, prefix) {
			return false
		}
		all = each(p.value.(T))
		return all
	})
	return all
}
