package apicmd

import (
	"testing"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestTheTextsOfEveryForm(t *testing.T) {
	view := fsmtest.NewForForms(t).View()
	for name, describe := range map[string]func(*client.Block) string{
		"what":    what,
		"outcome": outcomeText,
		"outcome_not_in_force": func(b *client.Block) string {
			b.NotCutOff = []client.NotCutOff{{VM: "web"}}
			return outcomeText(b)
		},
	} {
		fsmtest.Golden(t, name, fsmtest.TextTable(t, func(f fsmtest.Form) string { return describe(new(api.WireBlock(view, f.Block))) }))
	}
}
