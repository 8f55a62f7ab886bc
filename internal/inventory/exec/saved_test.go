package exec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestListingsAreReadHoweverTheyWereSaved(t *testing.T) {
	sample := a + "\n" + strings.Replace(b, `"id"`, `"name":"`+texttest.Name+`","id"`, 1) + "\n" + end + "\n"
	read := func(text string) (string, error) {
		var got []string
		_, err := read(strings.NewReader(text), func() {}, func(vms []inventory.Seen) error {
			for _, vm := range vms {
				// A customer may have chosen the name, so no name makes a VM unreadable: bytes that are not UTF-8 are escaped.
				if strings.Contains(vm.Name, `\x`) {
					vm.Name = texttest.Name
				}
				got = append(got, fmt.Sprintf("%s %s %v", vm.ID, vm.Name, vm.NICs))
			}
			return nil
		})
		return strings.Join(got, ", "), err
	}
	want, err := read(sample)
	if err != nil || !strings.Contains(want, texttest.Name) {
		t.Fatalf("%s, %v", want, err)
	}
	texttest.Case[string]{Sample: sample, Want: want, Read: read}.Check(t, texttest.Joined(sample))
}
