package api

import (
	"reflect"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
)

// The tag hide of a field in the API's documents says who may not read it:
//
//	hide:"viewer,billing"  the field is empty for callers with these scopes
//	hide:"quotes"          the text is without the notes and hardware addresses that it may quote, for viewers and billing
//
// Every document passes through ShownTo. hideFields calls it for the documents that huma writes; code that writes a document itself must
// call it.
const hiddenQuotes = "quotes"

// Restricted reports whether documents have hidden fields for the scope.
func Restricted(scope fsm.Scope) bool {
	return !Allows(scope, fsm.ScopeSupport) && !Allows(scope, fsm.ScopeAuditor)
}

// hides reports whether a tag hides its field from callers with a restricted scope. Tags only name the scopes viewer and billing. Any other
// restricted scope may read no field that has a tag.
func hides(tag string, scope fsm.Scope) bool {
	return tag != "" && (strings.Contains(tag, string(scope)) || scope != fsm.ScopeViewer && scope != fsm.ScopeBilling)
}

// hideFields is a huma transformer that removes what the caller may not read.
func hideFields(ctx huma.Context, _ string, doc any) (any, error) {
	return ShownTo(CallerOf(ctx.Context()).Scope, doc), nil
}

// ShownTo returns a document as callers with the scope may read it. The given one stays as it is.
func ShownTo[T any](scope fsm.Scope, doc T) T {
	if !Restricted(scope) {
		return doc
	}
	v := reflect.ValueOf(&doc).Elem()
	if v.Kind() == reflect.Interface && !v.IsNil() {
		v.Set(without(scope, v.Elem()))
	} else {
		v.Set(without(scope, v))
	}
	return doc
}

// without returns a value without the fields that callers with the scope may not read. It copies what it changes, because parts of a
// document can be shared with the state.
func without(scope fsm.Scope, v reflect.Value) reflect.Value {
	if !hasHidden(v.Type()) {
		return v
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return v
		}
		out := reflect.New(v.Type().Elem())
		out.Elem().Set(without(scope, v.Elem()))
		return out
	case reflect.Slice:
		if v.IsNil() {
			return v
		}
		out := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			out.Index(i).Set(without(scope, v.Index(i)))
		}
		return out
	case reflect.Struct:
		out := reflect.New(v.Type()).Elem()
		out.Set(v)
		for i := range v.NumField() {
			switch f, tag := out.Field(i), v.Type().Field(i).Tag.Get("hide"); {
			case tag == hiddenQuotes:
				withoutQuotes(f)
			case hides(tag, scope):
				f.SetZero()
			case f.CanSet():
				f.Set(without(scope, f))
			}
		}
		return out
	default: // hasHidden is false for all other kinds
		return v
	}
}

// withoutQuotes applies Unquoted to a text, or to each text of a list.
func withoutQuotes(f reflect.Value) {
	if f.Kind() == reflect.String {
		f.SetString(Unquoted(f.String()))
		return
	}
	if list, _ := f.Interface().([]string); list != nil {
		f.Set(reflect.ValueOf(Each(list, Unquoted)))
	}
}

// Unquoted returns a text without hardware addresses, and without the note of a guard, which stands at the end: "192.0.2.0/24: guard: NOTE"
// or "VM vm-1 can never be blocked (guard: NOTE)".
func Unquoted(text string) string {
	if before, _, found := strings.Cut(text, "(guard: "); found {
		text = before + "(guard)"
	} else if before, _, found := strings.Cut(": "+text, ": guard: "); found {
		text = strings.TrimPrefix(before+": guard", ": ")
	}
	const length = len("52:54:00:12:34:56")
	for i := 0; i+length <= len(text); i++ {
		if text[i+2] != ':' {
			continue
		}
		if _, err := fsm.ParseMAC(text[i : i+length]); err == nil {
			text = text[:i] + "…" + text[i+length:]
		}
	}
	return text
}

// hiddenTypes remembers for each type whether it has hidden fields.
var hiddenTypes sync.Map //nolint:gochecknoglobals // found from the tags, which never change

func hasHidden(t reflect.Type) bool {
	if known, ok := hiddenTypes.Load(t); ok {
		return known.(bool)
	}
	has := false
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		has = hasHidden(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			has = has || f.Tag.Get("hide") != "" || f.IsExported() && hasHidden(f.Type)
		}
	default: // has no fields
	}
	hiddenTypes.Store(t, has)
	return has
}
