package wire

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// The page's "Block again" copies a block into a request, field by field.
func TestBlockAgainReadsAllFields(t *testing.T) {
	source, err := os.ReadFile("../../web/ui/src/components/blocks/BlockAgain.svelte")
	if err != nil {
		t.Fatal(err)
	}
	except := []string{
		"rate",      // ratesOf reads it
		"starts_at", // the new block starts at once
		"upstream",  // blocks in lists lack it

		"from", "except_from", // the dialog for filters gets the whole block
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[BlockRequest]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		_, stored := reflect.TypeFor[Block]().FieldByName(f.Name)
		if stored && !slices.Contains(except, name) && !strings.Contains(string(source), "b."+name) {
			t.Errorf("BlockAgain.svelte does not copy %s", name)
		}
	}
}
