// Package texttest rewrites sample files as people, Windows and spreadsheets would save them, and checks that a reader understands all
// variants.
package texttest

import (
	"reflect"
	"strings"
	"testing"
)

// Name is a name for samples. Its letters have different bytes in each encoding.
const Name = "Иванов"

// Case is a function that reads files, with a sample file and the result that is expected for it.
type Case[T any] struct {
	Sample string
	Want   T // what Read returns for the sample
	Read   func(text string) (T, error)
	// Refused has the variants that Read must refuse: their names, each with a part of the expected error.
	Refused map[string]string
}

// Check reads the sample, its variants from Saved, and those in more. The result must be Want. A variant may be refused only if it has a
// Cause or is in Refused, and the error must name that cause.
func (c Case[T]) Check(t *testing.T, more ...Variant) {
	t.Helper()
	refused := 0
	for _, v := range append(append([]Variant{{Name: "as it is", Text: c.Sample}}, Saved(c.Sample)...), more...) {
		got, err := c.Read(v.Text)
		cause, must := c.Refused[v.Name]
		if must {
			refused++
		} else {
			cause = v.Cause
		}
		switch {
		case err != nil && cause == "":
			t.Errorf("%s: refused: %v", v.Name, err)
		case err != nil && !strings.Contains(err.Error(), cause):
			t.Errorf("%s: the error does not name the cause, %q: %v", v.Name, cause, err)
		case err == nil && must:
			t.Errorf("%s: got %+v, want an error with %q", v.Name, got, cause)
		case err == nil && !reflect.DeepEqual(got, c.Want):
			t.Errorf("%s: got %+v, want %+v", v.Name, got, c.Want)
		}
	}
	if refused != len(c.Refused) {
		t.Errorf("Refused has names that no variant has: %v", c.Refused)
	}
}
