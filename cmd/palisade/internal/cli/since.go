package cli

import (
	"fmt"
	"iter"
	"reflect"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/internal/util/when"
)

// SinceFilter implements --since for all lists. It works on the documents of the API, so text, JSON and CSV have the same items.
type SinceFilter struct {
	From when.PastFlag
	// times names the JSON fields that --since compares, from the command's tag "list". An item is kept if any of them is recent enough.
	// "began..ended" names a period, which counts as ongoing while it has no end.
	times string
}

func sinceFlag(target *when.PastFlag, times string) *kong.Flag {
	help := "Only those that lasted until this time or later"
	if !strings.Contains(times, "..") {
		help = "Only those with " + strings.ReplaceAll(times, ",", " or ") + " at or after this time"
	}
	value := reflect.ValueOf(target).Elem()
	f := &kong.Flag{PlaceHolder: "TIME", Value: &kong.Value{
		Name: "since", Help: help + ": 2d (ago), yesterday or 2026-01-31 08:00.",
		Tag: &kong.Tag{}, Target: value, Mapper: kong.NewRegistry().ForValue(value),
	}}
	f.Flag = f
	return f
}

// Apply removes the older items from a list, which is a pointer to a struct with the field Items. It returns how many are left.
func (s *SinceFilter) Apply(list any) (int, error) {
	document := reflect.Indirect(reflect.ValueOf(list))
	if document.Kind() != reflect.Struct || document.FieldByName("Items").Kind() != reflect.Slice {
		return 0, nil
	}
	items := document.FieldByName("Items")
	if s.From.IsZero() {
		return items.Len(), nil
	}
	recent, err := s.matcher(items.Type().Elem())
	if err != nil {
		return 0, err
	}
	kept := 0
	for i := range items.Len() {
		if recent(items.Index(i)) {
			items.Index(kept).Set(items.Index(i))
			kept++
		}
	}
	if total := document.FieldByName("Total"); total.CanInt() {
		total.SetInt(total.Int() - int64(items.Len()-kept))
	}
	items.SetLen(kept)
	return kept, nil
}

// Recent is Apply for the lists of client.Client, which do not pass through Terminal.Get.
func Recent[T any](s *SinceFilter, items iter.Seq2[T, error]) iter.Seq2[T, error] {
	if s.From.IsZero() {
		return items
	}
	return func(yield func(T, error) bool) {
		matches, err := s.matcher(reflect.TypeFor[T]())
		if err != nil {
			var none T
			yield(none, err)
			return
		}
		for item, err := range items {
			if (err != nil || matches(reflect.ValueOf(item))) && !yield(item, err) {
				return
			}
		}
	}
}

// matcher returns a function that reports whether an item of a type is recent enough.
func (s *SinceFilter) matcher(itemType reflect.Type) (func(item reflect.Value) bool, error) {
	names := s.times
	_, end, period := strings.Cut(names, "..")
	if period {
		names = end
	}
	var fields [][]int
	for name := range strings.SplitSeq(names, ",") {
		index := timeField(itemType, name)
		if index == nil {
			return nil, fmt.Errorf("--since: %s has no time named %s", itemType, name)
		}
		fields = append(fields, index)
	}
	return func(item reflect.Value) bool {
		for _, index := range fields {
			var t time.Time
			if field := reflect.Indirect(item.FieldByIndex(index)); field.IsValid() {
				t, _ = field.Interface().(time.Time)
			}
			if period && t.IsZero() || !t.Before(s.From.Time) {
				return true
			}
		}
		return false
	}, nil
}

// timeField returns the index of the time with a JSON name in a struct, or nil.
func timeField(of reflect.Type, name string) []int {
	for _, f := range reflect.VisibleFields(of) {
		tagged, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if tagged == name && (f.Type == reflect.TypeFor[time.Time]() || f.Type == reflect.TypeFor[*time.Time]()) {
			return f.Index
		}
	}
	return nil
}
