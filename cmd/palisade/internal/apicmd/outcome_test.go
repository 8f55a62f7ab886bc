package apicmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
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

// allTexts returns what commands print about a block in each of its situations.
func allTexts(t *testing.T, block client.Block) string {
	var out bytes.Buffer
	g := &cli.Globals{Stdout: &out, Stderr: &out}
	for _, change := range []func(*client.Block){
		func(*client.Block) {},
		func(b *client.Block) { b.NotCutOff = []client.NotCutOff{{VM: "web"}} },
		func(b *client.Block) {
			b.State, b.StillBlocked = "lifted", []client.StillBlocked{{VM: "web", Why: "silent"}}
		},
		func(b *client.Block) { b.State, b.WarningCode = "lifted", wire.WarnKeyUsed },
		func(b *client.Block) { b.Unblock = &wire.Unblocking{Action: "scheduled"} },
		func(b *client.Block) { b.Unblock = &wire.Unblocking{Action: "excepted"} },
		func(b *client.Block) { b.FreedVMs, b.OutlastedBy = new(2), []wire.OtherBlock{{Block: "b9"}} },
		func(b *client.Block) { b.TargetGone = true },
	} {
		b := block
		change(&b)
		printBlock(g, &b)
		printUnwaited(g, &b, client.Written{Confirmed: true})
		if err := printPreview(g, &client.Preview{Would: wire.Outcome{Block: &b}}); err != nil {
			t.Fatal(err)
		}
		out.WriteString(unconfirmed(together([]client.Block{b, b})).Error() + "\n")
	}
	return out.String()
}

func TestTextsClaimNoMoreThanTheShapeDoes(t *testing.T) {
	view := fsmtest.NewForForms(t).View()
	for _, f := range fsmtest.Forms(t) {
		b := api.WireBlock(view, f.Block)
		text := allTexts(t, b)
		if f.Block.Protects() {
			fsmtest.WantNoPunishment(t, f, text)
		}
		if want := f.Block.CutsOff() && b.Direction == "both"; strings.Contains(text, "cut off") != want {
			t.Errorf("%s cuts off: %t, but its texts are:\n%s", f, want, text)
		}
		b.Shape, b.Protects = "", false // as a node of 0.11.0 gives it
		text = allTexts(t, b)
		fsmtest.WantNoPunishment(t, f.String()+" without a shape", text)
		if strings.Contains(text, "protected") {
			t.Errorf("%s without a shape:\n%s", f, text)
		}
	}
}
