package schema

import (
	"encoding"
	"encoding/hex"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"
)

// JSON writes the lines of the audit. Zero values are left out, but a pointer to a zero time is written as null, and a pointer to an empty
// text as "". It does not use encoding/json, because the lines are hashed and compared between nodes, so their form must never change with
// a library. Changing a field, the order or the form needs a new command format, see fsm/DESIGN.md.
type JSON struct{ B []byte }

// Key begins a value of an object, or with an empty key an element of a list.
func (j *JSON) Key(k string) {
	if last := j.B[len(j.B)-1]; last != '{' && last != '[' {
		j.B = append(j.B, ',')
	}
	if k != "" {
		j.B = append(j.B, '"')
		j.B = append(j.B, k...)
		j.B = append(j.B, '"', ':')
	}
}

// Open writes the bracket that begins an object or a list.
func (j *JSON) Open(k string, bracket byte) {
	j.Key(k)
	j.B = append(j.B, bracket)
}

// Close writes the bracket that ends an object or a list.
func (j *JSON) Close(bracket byte) { j.B = append(j.B, bracket) }

// Number writes a number.
func (j *JSON) Number(k string, n uint64) {
	if n != 0 {
		j.Key(k)
		j.B = strconv.AppendUint(j.B, n, 10)
	}
}

// Hex writes bytes as hexadecimal digits.
func (j *JSON) Hex(k string, data []byte) {
	j.Key(k)
	j.B = append(j.B, '"')
	j.B = hex.AppendEncode(j.B, data)
	j.B = append(j.B, '"')
}

// Time writes a time in UTC.
func (j *JSON) Time(k string, t time.Time) {
	if !t.IsZero() {
		j.Key(k)
		j.B = t.UTC().AppendFormat(append(j.B, '"'), time.RFC3339Nano)
		j.B = append(j.B, '"')
	}
}

// Text writes a text.
func (j *JSON) Text(k, s string) {
	if s != "" {
		j.Key(k)
		j.quote(s)
	}
}

// quote writes a string. Bytes that are not UTF-8 become U+FFFD, as in encoding/json.
func (j *JSON) quote(s string) {
	const digits = "0123456789abcdef"
	j.B = append(j.B, '"')
	from := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' && c != 0x7f {
			i++
			continue
		}
		size := 1
		if c >= utf8.RuneSelf {
			var r rune
			if r, size = utf8.DecodeRuneInString(s[i:]); r != utf8.RuneError || size > 1 {
				i += size
				continue
			}
		}
		j.B = append(j.B, s[from:i]...)
		switch {
		case c >= utf8.RuneSelf:
			j.B = append(j.B, "\uFFFD"...)
		case c == '"', c == '\\':
			j.B = append(j.B, '\\', c)
		case c == '\n':
			j.B = append(j.B, '\\', 'n')
		default:
			j.B = append(j.B, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		}
		i += size
		from = i
	}
	j.B = append(append(j.B, s[from:]...), '"')
}

// Object writes the struct that v points to, by its audit tags; nothing if v is nil.
func (s *Schema) Object(j *JSON, k string, v any) {
	if at := reflect.ValueOf(v); !at.IsNil() {
		s.messages[at.Type().Elem()].json(j, k, at.Elem())
	}
}

type auditField struct {
	key   string
	path  []int
	write func(*JSON, string, reflect.Value)
}

func (m *message) json(j *JSON, k string, v reflect.Value) {
	j.Open(k, '{')
	for i := range m.audit {
		f := &m.audit[i]
		f.write(j, f.key, v.FieldByIndex(f.path))
	}
	j.Close('}')
}

func (s *Schema) auditFields(t reflect.Type, path []int) (fields []auditField) {
	for _, f := range fieldsOf(t) {
		key, ok := f.Tag.Lookup("audit")
		at := slices.Concat(path, f.Index)
		switch {
		case !ok:
		case key == "inline":
			fields = append(fields, s.auditFields(f.Type, at)...)
		default:
			write := s.auditValue(f.Type)
			if _, _, options := cutTag(f.Tag.Get("pb")); slices.Contains(options, "omitzero") {
				always := write
				write = func(j *JSON, k string, v reflect.Value) {
					if !v.IsZero() {
						always(j, k, v)
					}
				}
			}
			fields = append(fields, auditField{key, at, write})
		}
	}
	return fields
}

func (s *Schema) auditValue(t reflect.Type) func(*JSON, string, reflect.Value) {
	switch t {
	case reflect.TypeFor[time.Time]():
		return func(j *JSON, k string, v reflect.Value) { j.Time(k, *v.Addr().Interface().(*time.Time)) } //nolint:forcetypeassert // by the type
	case reflect.TypeFor[netip.Prefix]():
		return func(j *JSON, k string, v reflect.Value) {
			if p := v.Addr().Interface().(*netip.Prefix); p.IsValid() { //nolint:forcetypeassert // by the type
				j.Key(k)
				j.B = append(p.AppendTo(append(j.B, '"')), '"')
			}
		}
	case reflect.TypeFor[time.Duration]():
		return func(j *JSON, k string, v reflect.Value) {
			if v.Int() != 0 {
				j.Text(k, time.Duration(v.Int()).String())
			}
		}
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextAppender]()) {
		return func(j *JSON, k string, v reflect.Value) { // addresses
			if k == "" || !v.IsZero() {
				j.Key(k)
				j.B, _ = v.Addr().Interface().(encoding.TextAppender).AppendText(append(j.B, '"')) //nolint:forcetypeassert // looked at above
				j.B = append(j.B, '"')
			}
		}
	}
	return s.auditKind(t)
}

func (s *Schema) auditKind(t reflect.Type) func(*JSON, string, reflect.Value) {
	switch t.Kind() {
	case reflect.Pointer:
		return s.auditPointer(t.Elem())
	case reflect.Struct:
		m := s.message(t)
		return func(j *JSON, k string, v reflect.Value) { m.json(j, k, v) }
	case reflect.Slice:
		element := s.auditValue(t.Elem())
		return func(j *JSON, k string, v reflect.Value) {
			if v.Len() == 0 {
				return
			}
			j.Open(k, '[')
			for i := range v.Len() {
				element(j, "", v.Index(i))
			}
			j.Close(']')
		}
	case reflect.Array:
		return func(j *JSON, k string, v reflect.Value) {
			if !v.IsZero() {
				j.Hex(k, v.Bytes())
			}
		}
	case reflect.String:
		return func(j *JSON, k string, v reflect.Value) { j.Text(k, v.String()) }
	case reflect.Bool:
		return func(j *JSON, k string, v reflect.Value) {
			if v.Bool() {
				j.Key(k)
				j.B = append(j.B, "true"...)
			}
		}
	case reflect.Int:
		return func(j *JSON, k string, v reflect.Value) { j.Number(k, uint64(max(v.Int(), 0))) }
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return func(j *JSON, k string, v reflect.Value) { j.Number(k, v.Uint()) }
	default:
		panic(fmt.Sprintf("schema: %s can't be audited", t)) //nolint:forbidigo // a wrong type, see Add
	}
}

func (s *Schema) auditPointer(t reflect.Type) func(*JSON, string, reflect.Value) {
	to := s.auditValue(t)
	return func(j *JSON, k string, v reflect.Value) {
		switch {
		case v.IsNil():
		case t == reflect.TypeFor[time.Time]() && v.Elem().IsZero():
			j.Key(k)
			j.B = append(j.B, "null"...)
		case t.Kind() == reflect.String:
			j.Key(k)
			j.quote(v.Elem().String())
		default:
			to(j, k, v.Elem())
		}
	}
}
