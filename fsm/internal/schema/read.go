package schema

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
)

// ErrBroken is the error for bytes that are not a protobuf message.
var ErrBroken = errors.New("is not a valid protobuf message")

// NewerError is the error for data that only a newer build can have written: it has a field or a word that this build does not know.
type NewerError struct{ Detail string }

func (e *NewerError) Error() string { return e.Detail }

// Source says where the bytes come from.
type Source bool

// The sources.
const (
	Command Source = false // may have values that Apply refuses
	State   Source = true  // only has values that Apply accepts, see Check
)

// maxDepth limits how deep messages can be nested. Valid ones have fewer levels.
const maxDepth = 16

// reader continues after an error, because a later error may be more severe: err reports a broken message rather than an unknown field, and
// an unknown field rather than a value that no build writes.
type reader struct {
	state  bool
	depth  int
	broken bool
	newer  *NewerError
	wrong  error
}

func (r *reader) unknown(format string, args ...any) {
	if r.newer == nil {
		r.newer = &NewerError{fmt.Sprintf(format, args...)}
	}
}

func (r *reader) fail(format string, args ...any) {
	if r.wrong == nil {
		r.wrong = fmt.Errorf(format, args...)
	}
}

func (r *reader) err() error {
	switch {
	case r.broken:
		return ErrBroken
	case r.newer != nil:
		return r.newer
	}
	return r.wrong
}

// Read decodes a message into the struct that v points to. It keeps no reference to b. The error is ErrBroken, a *NewerError, or describes
// a value that no build writes.
func (s *Schema) Read(b []byte, v any, from Source) error {
	at := reflect.ValueOf(v).Elem()
	r := reader{state: bool(from)}
	r.message(s.messages[at.Type()], at, b)
	return r.err()
}

// ReadCase decodes a value of the choice T (see Cases) into the struct that v points to. The value must be of that struct's type.
func ReadCase[T any](s *Schema, b []byte, v any, from Source) error {
	at := reflect.ValueOf(v).Elem()
	c := s.cases[reflect.TypeFor[T]()]
	r, found := reader{state: bool(from)}, false
	r.fields(reflect.TypeFor[T]().Name(), b, func(n protowire.Number, content []byte) bool {
		m := c.byNumber[n]
		if m != nil && m == s.messages[at.Type()] {
			found = true
			r.message(m, at, content)
		}
		return m != nil
	})
	if !found {
		r.fail("has no %s where one belongs", at.Type().Name())
	}
	return r.err()
}

func (r *reader) oneOf(c *cases, v reflect.Value, b []byte) {
	r.fields(v.Type().Name(), b, func(n protowire.Number, content []byte) bool {
		m := c.byNumber[n]
		if m == nil {
			return false
		}
		value := reflect.New(m.of).Elem()
		r.message(m, value, content)
		v.Set(value)
		return true
	})
	if v.IsNil() {
		r.fail("has an empty %s", v.Type().Name())
	}
}

// fields calls read for each field of a message that has only messages in it. read returns false for a number that it does not know.
func (r *reader) fields(name string, b []byte, read func(protowire.Number, []byte) bool) {
	for len(b) > 0 && !r.broken {
		n, wire, _, content, size := consume(b)
		if size < 0 {
			r.broken = true
			return
		}
		if b = b[size:]; wire != protowire.BytesType || !read(n, content) {
			r.unknown("%s has a field that is not known here", name)
		}
	}
}

func (r *reader) message(m *message, v reflect.Value, b []byte) {
	if r.depth++; r.depth > maxDepth {
		r.fail("has too many messages in one another")
		return
	}
	r.messageFields(m, v, b)
	for _, f := range m.required {
		if v.FieldByIndex(f.path).IsZero() {
			r.fail("has no %s", f.name)
		}
	}
	if r.state && m.check != nil && r.newer == nil && r.wrong == nil {
		if err := m.check(v.Addr().Interface()); err != nil {
			r.fail("%w", err)
		}
	}
	r.depth--
}

func (r *reader) messageFields(m *message, v reflect.Value, b []byte) {
	for len(b) > 0 && !r.broken {
		n, wire, number, content, size := consume(b)
		if size < 0 {
			r.broken = true
			return
		}
		b = b[size:]
		if int(n) >= len(m.byNumber) || m.byNumber[n] == nil || m.byNumber[n].value.wire != wire {
			r.unknown("%s has a field that is not known here", m.name)
			continue
		}
		f := m.byNumber[n]
		switch {
		case f.group != nil:
			r.messageFields(f.group, v, content)
		case f.repeated:
			f.value.read(r, f.grow(v.FieldByIndex(f.path), b), number, content)
		default:
			f.value.read(r, v.FieldByIndex(f.path), number, content)
		}
	}
}

// grow adds an element to a list. The first element allocates room for exactly those that follow in b, because lists live as long as their
// objects.
func (f *field) grow(list reflect.Value, b []byte) reflect.Value {
	n := list.Len()
	if n < list.Cap() {
		list.SetLen(n + 1)
		return list.Index(n)
	}
	room := 1
	for rest, ok := bytes.CutPrefix(b, f.key); ok; rest, ok = bytes.CutPrefix(rest, f.key) {
		size := protowire.ConsumeFieldValue(f.number, f.value.wire, rest)
		if size < 0 {
			break
		}
		rest = rest[size:]
		room++
	}
	if n > 0 {
		room = max(room, n) // its elements are not adjacent in b: copying the list for each of them would take too long
	}
	longer := reflect.MakeSlice(list.Type(), n+1, n+room)
	reflect.Copy(longer, list)
	list.Set(longer)
	return list.Index(n)
}

// consume reads one field, with its key. size is negative if b does not begin with a valid field.
func consume(b []byte) (n protowire.Number, wire protowire.Type, number uint64, content []byte, size int) {
	n, wire, key := protowire.ConsumeTag(b)
	if key < 0 || !n.IsValid() {
		return 0, 0, 0, nil, -1
	}
	switch wire {
	case protowire.VarintType:
		number, size = protowire.ConsumeVarint(b[key:])
	case protowire.Fixed64Type:
		number, size = protowire.ConsumeFixed64(b[key:])
	case protowire.BytesType:
		content, size = protowire.ConsumeBytes(b[key:])
	default:
		size = protowire.ConsumeFieldValue(n, wire, b[key:])
	}
	if size < 0 {
		return 0, 0, 0, nil, -1
	}
	return n, wire, number, content, key + size
}

func (r *reader) addr(b []byte) netip.Addr {
	if len(b) == 0 && !r.state {
		return netip.Addr{} // Apply refuses it, and names its field
	}
	a, ok := netip.AddrFromSlice(b)
	if !ok || a.Is4In6() {
		r.fail("has an address of %d bytes that is none", len(b))
		return netip.Addr{}
	}
	return a
}
