package api

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

// TestCheckedJSONIsTheSame: CheckJSON accepts all documents without repeated names and without deep nesting.
func TestCheckedJSONIsTheSame(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		var doc func(depth int) *rapid.Generator[any]
		doc = func(depth int) *rapid.Generator[any] {
			leaf := rapid.OneOf(rapid.Map(rapid.String(), func(s string) any { return s }),
				rapid.Map(rapid.Float64(), func(f float64) any { return f }), rapid.Just[any](nil))
			if depth == 0 {
				return leaf
			}
			return rapid.OneOf(leaf,
				rapid.Map(rapid.SliceOfN(doc(depth-1), 0, 4), func(l []any) any { return l }),
				rapid.Map(rapid.MapOfN(rapid.String(), doc(depth-1), 0, 20), func(m map[string]any) any { return m }))
		}
		b, err := json.Marshal(doc(4).Draw(t, "document"))
		if err != nil {
			t.Fatal(err)
		}
		if err := CheckJSON(b); err != nil {
			t.Fatalf("%s: %v", b, err)
		}
	})
}
