package schema

import "reflect"

// Raw is a field that was not decoded: the number of a varint or fixed64, or the bytes of a value that has a length.
type Raw struct {
	Number uint64
	Bytes  []byte
}

// Skim stores each field of a message in fields, at the index of its number, and ignores higher numbers. The bytes are parts of b. It
// checks nothing but the framing, and returns false if that is broken.
func Skim(b []byte, fields []Raw) bool {
	for len(b) > 0 {
		n, _, number, content, size := consume(b)
		if size < 0 {
			return false
		}
		if int(n) < len(fields) {
			fields[n] = Raw{number, content}
		}
		b = b[size:]
	}
	return true
}

// SkimCase is Skim for a value of the choice T (see Cases). It returns false unless the value has the type of the struct that v points to.
func SkimCase[T any](s *Schema, b []byte, v any, fields []Raw) bool {
	n, _, _, content, size := consume(b)
	if size != len(b) {
		return false
	}
	m := s.cases[reflect.TypeFor[T]()].byNumber[n]
	return m != nil && m.of == reflect.TypeOf(v).Elem() && Skim(content, fields)
}
