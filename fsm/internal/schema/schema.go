// Package schema encodes Go structs by the tags of their fields: as protobuf messages for the log, the state hash and
// snapshots, and as JSON for the audit. The struct is the only description of a message.
//
//	type Protected struct {
//		Prefix netip.Prefix `pb:"1" audit:"prefix"`
//		Note   string       `pb:"2" audit:"note"`
//		Actor  string       `pb:"3,intern" audit:"actor"`
//	}
//
// The tag pb has the field's number, which is never used again for anything else, and options:
//
//	intern     equal texts share their memory after reading
//	binary     a text that may not be UTF-8
//	hex        a text of hexadecimal digits, written as the bytes that they stand for
//	number=b   a text like "b17", written as the number after the b
//	required   a text or word that can't be empty
//	omitzero   a struct that is left out while it is zero; other structs are written as empty messages
//	full       an array of bytes that is written also while it is zero
//	since=4    a field that format 4 of the log added, see Since
//	inline     (instead of a number) the fields of a struct stand among those of the struct around it
//
// A number like 16/3 is field 3 of a message in field 16 that has no struct of its own; 16/inline puts all fields of a
// struct there.
//
// The tag audit has the name in JSON, or "inline". A field without a tag is left out of that encoding. JSON has the fields in the order of
// the struct, and leaves out zero values, see the type JSON.
//
// Structs that embed the same struct inline may store one of its fields differently. A blank field with the tag for:"NAME" gives the
// embedded field NAME its own tags and position.
//
// The encoded bytes are hashed and compared between nodes. So messages have their fields in the order of their numbers, as in protobuf's
// deterministic encoding.
package schema

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Number is the number of a field.
type Number = protowire.Number

// Schema encodes the types that were added to it. Words, Check and Cases must be called before Add adds a type that uses them. After the
// last Add, a Schema does not change, and any number of goroutines can use it.
type Schema struct {
	messages map[reflect.Type]*message
	words    map[reflect.Type]words
	checks   map[reflect.Type]func(any) error
	cases    map[reflect.Type]*cases
}

// New returns an empty schema.
func New() *Schema {
	return &Schema{
		messages: map[reflect.Type]*message{}, words: map[reflect.Type]words{},
		checks: map[reflect.Type]func(any) error{}, cases: map[reflect.Type]*cases{},
	}
}

// Words lists the values of a text type that this build knows, besides "". Other values are neither written nor read. Errors call such a
// value by the given name, for example "kind".
func Words[T ~string](s *Schema, name string, known []T) {
	w := words{name: name}
	for _, k := range known {
		w.known = append(w.known, string(k))
	}
	s.words[reflect.TypeFor[T]()] = w
}

type words struct {
	name  string
	known []string
}

// Check adds a check for values in the state. It is not used for commands, because Apply checks those itself.
func Check[T any](s *Schema, check func(*T) error) {
	s.checks[reflect.TypeFor[T]()] = func(v any) error {
		t, _ := v.(*T)
		return check(t)
	}
}

// Cases registers an interface type as a choice: a message with one field, whose number says which type the value has. Each type is given
// by its zero value.
func Cases[T any](s *Schema, types map[Number]any) {
	c := &cases{byNumber: map[protowire.Number]*message{}, byType: map[reflect.Type]protowire.Number{}}
	s.cases[reflect.TypeFor[T]()] = c // set before its types are added, because these may contain other values of the choice
	for n, v := range types {
		t := reflect.TypeOf(v)
		c.byNumber[n], c.byType[t] = s.message(t), n
	}
}

// Add adds the type of a message. It panics on a wrong tag, which is a bug that the first test finds.
func Add[T any](s *Schema) { s.message(reflect.TypeFor[T]()) }

type cases struct {
	byNumber map[protowire.Number]*message
	byType   map[reflect.Type]protowire.Number
}

// message describes the encoding of a struct, or of a part of a struct that is a message of its own.
type message struct {
	name     string
	of       reflect.Type
	fields   []*field // by number
	byNumber []*field // with gaps
	required []*field
	newer    []*field        // with the option since, or with a message that has such fields
	check    func(any) error // nil if there is none
	audit    []auditField
}

type field struct {
	name     string // in errors
	path     []int  // for reflect.Value.FieldByIndex
	number   protowire.Number
	key      []byte   // the number and the wire type, encoded
	group    *message // the nested message, if the field has one without a struct of its own
	repeated bool
	since    uint32
	value    value
}

func (s *Schema) message(t reflect.Type) *message {
	if m, ok := s.messages[t]; ok {
		return m
	}
	m := &message{name: t.Name(), of: t, check: s.checks[t]}
	s.messages[t] = m
	s.addFields(m, t, nil)
	m.finish()
	m.audit = s.auditFields(t, nil)
	return m
}

func (s *Schema) addFields(m *message, t reflect.Type, path []int) {
	for _, f := range fieldsOf(t) {
		group, number, options := cutTag(f.Tag.Get("pb"))
		at := slices.Concat(path, f.Index)
		into := m
		if group != "" {
			into = m.inGroup(f.Name, parseNumber(t, group))
		}
		switch number {
		case "":
		case "inline":
			s.addFields(into, f.Type, at)
		default:
			into.add(s.newField(&f, parseNumber(t, number), at, options))
		}
	}
}

// fieldsOf returns the fields of a struct in their order. It replaces each embedded struct that is inline in both encodings by its fields,
// and each blank field with the tag "for" by the field that it names.
func fieldsOf(t reflect.Type) (fields []reflect.StructField) {
	placed := map[string]bool{}
	for f := range t.Fields() {
		placed[f.Tag.Get("for")] = true
	}
	for f := range t.Fields() {
		if f.Anonymous && f.Tag.Get("pb") == "inline" && f.Tag.Get("audit") == "inline" {
			for _, inner := range fieldsOf(f.Type) {
				inner.Index = slices.Concat(f.Index, inner.Index)
				if !placed[inner.Name] {
					fields = append(fields, inner)
				}
			}
			continue
		}
		if name := f.Tag.Get("for"); name != "" {
			named, found := t.FieldByName(name)
			if !found {
				panic(fmt.Sprintf("schema: %s embeds no field %s", t, name)) //nolint:forbidigo // a wrong tag, see Add
			}
			named.Tag = f.Tag
			f = named
		}
		fields = append(fields, f)
	}
	return fields
}

func (s *Schema) newField(f *reflect.StructField, n protowire.Number, path []int, options []string) *field {
	out := &field{name: snake(f.Name), path: path, number: n}
	of := f.Type
	if of.Kind() == reflect.Slice && of.Elem().Kind() != reflect.Uint8 {
		out.repeated, of = true, of.Elem()
	}
	out.value = s.value(of, options)
	out.value.required = slices.Contains(options, "required")
	out.key = protowire.AppendTag(nil, n, out.value.wire)
	for _, o := range options {
		if format, ok := strings.CutPrefix(o, "since="); ok {
			out.since = uint32(parseNumber(f.Type, format))
		}
	}
	return out
}

// inGroup returns the nested message with field number n. In Go, its fields belong to the struct around it.
func (m *message) inGroup(name string, n protowire.Number) *message {
	for _, f := range m.fields {
		if f.number == n {
			return f.group
		}
	}
	g := &message{name: m.name + " parameter"}
	m.add(&field{name: name, number: n, group: g, value: value{wire: protowire.BytesType},
		key: protowire.AppendTag(nil, n, protowire.BytesType)})
	return g
}

func (m *message) add(f *field) {
	if slices.ContainsFunc(m.fields, func(o *field) bool { return o.number == f.number }) {
		panic(fmt.Sprintf("schema: %s has number %d twice", m.name, f.number)) //nolint:forbidigo // a wrong tag, see Add
	}
	m.fields = append(m.fields, f)
}

func (m *message) finish() {
	slices.SortFunc(m.fields, func(a, b *field) int { return int(a.number - b.number) })
	for _, f := range m.fields {
		m.byNumber = append(m.byNumber, make([]*field, int(f.number)+1-len(m.byNumber))...)
		m.byNumber[f.number] = f
		if f.value.required {
			m.required = append(m.required, f)
		}
		if f.group != nil {
			f.group.finish()
		}
		if f.since > 0 || f.value.message != nil && len(f.value.message.newer) > 0 {
			m.newer = append(m.newer, f)
		}
	}
}

// cutTag cuts "16/3,intern" into its parts.
func cutTag(tag string) (group, number string, options []string) {
	parts := strings.Split(tag, ",")
	if group, number, ok := strings.Cut(parts[0], "/"); ok {
		return group, number, parts[1:]
	}
	return "", parts[0], parts[1:]
}

func parseNumber(t reflect.Type, s string) protowire.Number {
	n, err := strconv.ParseUint(s, 10, 16)
	if err != nil || n == 0 {
		panic(fmt.Sprintf("schema: %s has a tag with the number %q", t, s)) //nolint:forbidigo // see Add
	}
	return protowire.Number(n)
}

// snake turns SourceGuard into source_guard.
func snake(name string) string {
	var b strings.Builder
	for i, c := range name {
		upper := c >= 'A' && c <= 'Z'
		if upper && i > 0 && (name[i-1] < 'A' || name[i-1] > 'Z') {
			b.WriteByte('_')
		}
		b.WriteRune(c)
	}
	return strings.ToLower(b.String())
}
