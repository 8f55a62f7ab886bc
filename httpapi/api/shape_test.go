package api

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestTheAPIListsEveryShape: the page's types come from these tags, and its type check then names the texts that a new shape lacks.
func TestTheAPIListsEveryShape(t *testing.T) {
	want := Each(fsm.Shapes(), func(s fsm.Shape) string { return string(s) })
	for _, value := range []any{wire.Block{}, wire.Effect{}, wire.ExplainedHold{}} {
		document := reflect.TypeOf(value)
		field, _ := document.FieldByName("Shape")
		if got := strings.Split(field.Tag.Get("enum"), ","); !slices.Equal(got, want) {
			t.Errorf("%s lists %v, want %v; a new shape also needs its constant in wire/shape.go", document, got, want)
		}
	}
}
