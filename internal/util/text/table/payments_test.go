package table

import (
	"testing"
)

func TestAnActiveRowIsAPayerOnlyInATableAboutDebts(t *testing.T) {
	for text, wantRefused := range map[string]bool{"row,vm,status\n1,web,Active\n": false, "service,vm,status\n1,web,Active\n": true} {
		table := Read(text, func(string) bool { return false })
		table.TakeHeader()
		if err := table.CheckNoPayers(false); (err != nil) != wantRefused || table.CheckNoPayers(true) == nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}
