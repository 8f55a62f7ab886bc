package api

import (
	"maps"
	"slices"
	"testing"

	"github.com/danielgtaylor/huma/v2"
)

// A schema that is missed here is deleted, and a request that needs it then crashes its handler.
func TestEverySchemaWithinARequestIsMarked(t *testing.T) {
	t.Parallel()
	const prefix = "#/components/schemas/"
	ref := func(name string) *huma.Schema { return &huma.Schema{Ref: prefix + name} }
	schemas := huma.NewMapRegistry(prefix, huma.DefaultSchemaNamer)
	want := []string{"All", "Any", "Item", "Not", "One", "Request", "Value"}
	for _, name := range slices.Concat(want, []string{"Answer"}) {
		schemas.Map()[name] = &huma.Schema{}
	}
	schemas.Map()["Request"].Properties = map[string]*huma.Schema{
		"list":   {Items: ref("Item")},
		"map":    {AdditionalProperties: ref("Value")},
		"choice": {OneOf: []*huma.Schema{ref("One")}, AnyOf: []*huma.Schema{ref("Any")}, AllOf: []*huma.Schema{ref("All")}, Not: ref("Not")},
		"cycle":  ref("Request"),
	}
	marked := map[*huma.Schema]bool{}
	markSchemas(schemas, marked, ref("Request"))
	maps.DeleteFunc(schemas.Map(), func(_ string, s *huma.Schema) bool { return !marked[s] })
	if got := slices.Sorted(maps.Keys(schemas.Map())); !slices.Equal(got, want) {
		t.Errorf("marked %v, want %v", got, want)
	}
}
