package edit

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/util/text"
)

const notSet = "(not set)"

// changes describes what a write has changed. It prints only values that the API has returned, so it never prints a secret.
func changes(fields []*field, old, request, saved any) (lines []string) {
	for _, f := range fields {
		before, after := f.format(old), f.format(saved)
		secret := after == notSet || strings.Contains(after, feature.Hidden)
		switch {
		case before != after:
			lines = append(lines, f.transition(old, saved))
		case f.Named && secret && !f.get(request).IsZero() && f.format(request) != after:
			lines = append(lines, f.jsonName+": replaced (secrets are not shown)")
		}
	}
	return lines
}

// warnings describes how a set would reset or widen an object. It prints only defaults and scopes, which are not secret.
func warnings[T any](fields []*field, old *Stored[T], request T) (lines []string) {
	for _, f := range fields {
		switch {
		case f.format(old.Value) == f.format(request), old.Synonyms[f.jsonName] == f.format(request):
			if effect := old.SideEffects[f.jsonName]; effect != "" {
				lines = append(lines, f.jsonName+": it "+effect)
			}
		case !f.Named:
			lines = append(lines, f.transition(old.Value, request)+", because "+f.Name+" is left out")
		case f.Scope && f.widens(f.get(old.Value), f.get(request)):
			lines = append(lines, f.transition(old.Value, request))
		}
	}
	return lines
}

// widens reports whether a changed scope can cover something that it did not cover before. An empty text or list covers everything.
func (f *field) widens(before, after reflect.Value) bool {
	switch {
	case len(f.Levels) > 0:
		return slices.Index(f.Levels, after.String()) > slices.Index(f.Levels, before.String())
	case before.Kind() == reflect.Bool:
		return after.Bool()
	case before.CanInt():
		return after.Int() > before.Int()
	case before.Kind() == reflect.Slice:
		covered := items(before)
		return len(covered) > 0 && slices.ContainsFunc(items(after), func(item string) bool { return !slices.Contains(covered, item) })
	}
	return !before.IsZero()
}

func (f *field) transition(before, after any) string {
	return text.OneLine(f.jsonName+": "+f.format(before)+" -> "+f.format(after), ' ')
}

// format returns the field's value in a request as text.
func (f *field) format(request any) string {
	value := f.get(request)
	switch {
	case value.Kind() == reflect.Slice && value.Len() > 0:
		return strings.Join(items(value), ", ")
	case value.Kind() == reflect.Slice, value.IsZero() && value.Kind() != reflect.Bool:
		return notSet
	case f.unit != nil:
		return fmt.Sprintf("%d (%s)", value.Uint(), f.unit(value.Uint())) // the unit alone is rounded, and could hide a change
	}
	return fmt.Sprint(reflect.Indirect(value))
}

// items returns the elements of a slice as texts.
func items(list reflect.Value) []string {
	texts := make([]string, list.Len())
	for i := range texts {
		if item, ok := list.Index(i).Addr().Interface().(fmt.Stringer); ok {
			texts[i] = item.String()
		} else {
			texts[i] = fmt.Sprint(list.Index(i))
		}
	}
	return texts
}
