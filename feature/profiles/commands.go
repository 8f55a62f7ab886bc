package profiles

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"

	"github.com/palisade/palisade/feature"
)

type commands struct {
	Import importCmd `cmd:"" help:"Set the names, e-mail addresses and languages of accounts from a CSV file."`
	Erase  eraseCmd  `cmd:"" help:"Erase the name, e-mail address and language of accounts."`
}

type importCmd struct {
	File   string `arg:"" help:"CSV with the column account, and any of name, email and language; - for standard input. Empty cells change nothing."`
	DryRun bool   `help:"Change nothing; check the file, and count the accounts that would change."`
}

func (c *importCmd) Run(ctx context.Context, t feature.Terminal) (err error) {
	in := os.Stdin
	if c.File != "-" {
		if in, err = os.Open(c.File); err != nil {
			return err
		}
		defer in.Close()
	}
	changes, ignored, err := readCSV(in)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", c.File, err)
	}
	if len(ignored) > 0 {
		t.Note("note: these columns are ignored: %q\n", ignored)
	}
	total := profilesResult{Problems: []profileProblem{}}
	for items := range slices.Chunk(changes, batchSize) {
		var result profilesResult
		if err := t.Send(ctx, http.MethodPost, profilesPath, profileChanges{Items: items, CheckOnly: c.DryRun}, &result); err != nil {
			if total.Changed > 0 && !c.DryRun {
				t.Note("note: %d accounts were changed before this error; it is safe to import the file again\n", total.Changed)
			}
			return err
		}
		total.Changed += result.Changed
		total.Problems = append(total.Problems, result.Problems...)
	}
	return c.print(t, total, len(changes))
}

func (c *importCmd) print(t feature.Terminal, result profilesResult, accounts int) error {
	verb := "changed"
	if c.DryRun {
		verb = "would change"
	}
	summary := fmt.Sprintf("%s %d of %d accounts", verb, result.Changed, accounts)
	switch {
	case len(result.Problems) > 0: // only for the role billing
		first := result.Problems[0]
		return fmt.Errorf("%s, and refused %d; account %s: %s", summary, len(result.Problems), first.Account, first.Problem)
	case t.JSON():
		return t.PrintJSON(result)
	}
	return t.PrintText(summary + "\n")
}

type eraseCmd struct {
	Accounts []string `arg:"" optional:"" sep:"none" help:"Accounts."`
	SentBy   string   `placeholder:"ACTOR" help:"Erase all values that this billing system has sent, for example token:billing after a theft."`
}

func (c *eraseCmd) Run(ctx context.Context, t feature.Terminal) error {
	var out erasedProfiles
	if err := t.Send(ctx, http.MethodPost, erasePath, profileErasure(*c), &out); err != nil {
		return err
	}
	if out.StillBilled > 0 {
		t.Note("note: billing still has a service for %d of these accounts, and may send the data again; erase it there too\n", out.StillBilled)
	}
	switch {
	case t.JSON():
		return t.PrintJSON(out)
	case out.Erased == 1:
		return t.PrintText("erased the contact data of 1 account\n")
	}
	return t.PrintText(fmt.Sprintf("erased the contact data of %d accounts\n", out.Erased))
}
