package edit

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// field is a field of a request, with the first option that sets it. Named is true if any of its options is named.
type field struct {
	Option

	jsonName string
	index    []int
	unit     func(uint64) string
}

// fieldsOf returns the fields that options set. An option without a field is an error, because edit would silently ignore it.
func fieldsOf(request reflect.Type, options []Option, units map[string]func(uint64) string) ([]*field, error) {
	var fields []*field
	for _, option := range options {
		for _, name := range option.Fields {
			if i := slices.IndexFunc(fields, func(f *field) bool { return f.jsonName == name }); i >= 0 {
				fields[i].Named = fields[i].Named || option.Named
				continue
			}
			index := indexOf(request, name)
			if index == nil {
				return nil, fmt.Errorf(`bug: %s needs the tag "edit", because %s has no field %s`, option.Name, request, name)
			}
			fields = append(fields, &field{Option: option, jsonName: name, index: index, unit: units[name]})
		}
	}
	return fields, nil
}

// indexOf finds a field by its JSON name, also in nested structs. It returns nil if there is none.
func indexOf(t reflect.Type, name string) []int {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		jsonName, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if jsonName == name {
			return f.Index
		}
		if rest, nested := strings.CutPrefix(name, jsonName+"_"); nested {
			if inner := indexOf(f.Type, rest); inner != nil {
				return slices.Concat(f.Index, inner)
			}
		}
	}
	return nil
}

// get returns the field's value in a request, which is the zero value below a nil pointer.
func (f *field) get(request any) reflect.Value {
	value, err := reflect.ValueOf(request).FieldByIndexErr(f.index)
	if err != nil {
		return reflect.Zero(reflect.TypeOf(request).FieldByIndex(f.index).Type)
	}
	return value
}

// set changes the field in the struct to which request points.
func (f *field) set(request any, value reflect.Value) {
	setNested(reflect.ValueOf(request).Elem(), f.index, value)
}

// setNested copies the structs behind pointers, because the stored value shares them. A struct that becomes empty is removed.
func setNested(target reflect.Value, index []int, value reflect.Value) {
	switch {
	case len(index) == 0:
		target.Set(value)
	case target.Kind() == reflect.Pointer:
		clone := reflect.New(target.Type().Elem())
		if !target.IsNil() {
			clone.Elem().Set(target.Elem())
		}
		setNested(clone.Elem(), index, value)
		target.Set(clone)
		if clone.Elem().IsZero() {
			target.SetZero()
		}
	default:
		setNested(target.Field(index[0]), index[1:], value)
	}
}
