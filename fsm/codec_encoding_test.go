package fsm

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// TestEncodingsStay reads one value of each type, written by builds that did not have package schema yet. The value must have the fields
// that it had then, and must be written with the same bytes and the same JSON in the audit. Each line of the file has a type, the encoded
// value, its fields and its JSON. Lines are never changed, so fields that were added later are zero in them.
func TestEncodingsStay(t *testing.T) {
	file, err := os.ReadFile("testdata/encodings.txt")
	if err != nil {
		t.Fatal(err)
	}
	types := map[string]reflect.Type{}
	for _, all := range []map[schema.Number]any{ops(), records()} {
		for _, v := range all {
			types[reflect.TypeOf(v).Name()] = reflect.TypeOf(v)
		}
	}
	seen := map[string]bool{}
	for line := range strings.Lines(string(file)) {
		part := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		name, wrote := part[0], part[1]
		seen[name] = true
		b, err := hex.DecodeString(wrote)
		if err != nil {
			t.Fatal(err)
		}
		v := reflect.New(types[name])
		if err := codec().Read(b, v.Interface(), schema.State); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got := strings.Join(fieldsOf("", v.Elem()), " "); got != part[2] {
			t.Errorf("%s was read as\n%s, was\n%s", name, got, part[2])
		}
		if encoded, err := codec().Append(nil, v.Interface()); err != nil || !bytes.Equal(encoded, b) {
			t.Errorf("%s is written as\n%x, was\n%s, %v", name, encoded, wrote, err)
		}
		j := &schema.JSON{B: []byte("[")}
		if codec().Object(j, "", v.Interface()); string(j.B[1:]) != part[3] {
			t.Errorf("the audit of %s has\n%s, had\n%s", name, j.B[1:], part[3])
		}
	}
	if len(seen) < 67 {
		t.Errorf("there are only %d types", len(seen))
	}
}

// fieldsOf lists the fields of a value that are not zero, with those of structs inside it.
func fieldsOf(name string, v reflect.Value) (fields []string) {
	text, ok := v.Interface().(fmt.Stringer)
	_, isTime := v.Interface().(time.Duration)
	switch {
	case v.IsZero():
	case ok && !isTime && v.Kind() != reflect.Pointer && v.Type() != reflect.TypeFor[Target]():
		return []string{name + "=" + strings.ReplaceAll(text.String(), " ", "_")}
	case v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface:
		return fieldsOf(name, v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.Type == reflect.TypeFor[Terms]() {
				fields = append(fields, fieldsOf(name, v.Field(i))...)
			} else if f.IsExported() && f.Tag.Get("pb") != "" {
				fields = append(fields, fieldsOf(strings.TrimPrefix(name+"."+f.Name, "."), v.Field(i))...)
			}
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			fields = append(fields, fieldsOf(fmt.Sprintf("%s[%d]", name, i), v.Index(i))...)
		}
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		return []string{fmt.Sprintf("%s=%x", name, v.Bytes())}
	default:
		return []string{fmt.Sprintf("%s=%v", name, v)}
	}
	return fields
}
