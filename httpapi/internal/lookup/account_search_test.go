package lookup

import (
	"testing"

	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestARenamedAccountIsFoundOnlyByItsNewName(t *testing.T) {
	f := apitest.New(t)
	index := NewIndex(f)
	names := []string{"Miller", "Smith"}
	for _, current := range names {
		f.Apply(shared.Profiles.Put(shared.ProfileID("42"), shared.Profile{Account: "42", Name: current}, nil))
		for _, typed := range names {
			if found := index.AccountsByName(f.View(), typed, false); found["42"] != (typed == current) {
				t.Errorf("the account is called %s, and a search for %s finds %v", current, typed, found)
			}
		}
	}
}
