package profiles

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type importCmd struct {
	File          string            `arg:"" help:"An export of clients, or a table with the column account and any of name, email and language; - for standard input."`
	AccountPrefix string            `placeholder:"TEXT" help:"Put this before each id, as account_prefix does in a billing module's config.php."`
	Column        map[string]string `placeholder:"FIELD=TITLE" mapsep:"none" help:"Choose the column of a field: account, name, company, first_name, last_name, email or language."`
	Encoding      string            `placeholder:"NAME" help:"The encoding of a file that is not UTF-8, such as windows-1252 or windows-1251."`
	SkipInvalid   bool              `help:"Skip and name unusable cells and rows, instead of refusing the file."`
	DryRun        bool              `help:"Change nothing; check the file, and count the accounts that would change."`
}

// importResult is what the command prints as JSON.
type importResult struct {
	profilesResult
	Skipped []string `json:"skipped,omitempty"`
}

func (c *importCmd) Run(ctx context.Context, t console.Terminal) (err error) {
	in := os.Stdin
	if c.File != "-" {
		if in, err = os.Open(c.File); err != nil {
			return err
		}
		defer in.Close()
	}
	file, err := c.read(in)
	if err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", c.File, err)
	}
	if len(file.ignored) > 0 {
		t.Note("note: these columns are ignored: %q\n", file.ignored)
	}
	for _, unusable := range file.unusable {
		t.Note("skipped: %s\n", unusable)
	}
	total := profilesResult{Problems: []profileProblem{}}
	for items := range slices.Chunk(file.changes, batchSize) {
		var result profilesResult
		request := profileChanges{Items: items, CheckOnly: c.DryRun, Import: true}
		if err := t.Send(ctx, http.MethodPost, profilesPath, request, &result); err != nil {
			if total.Changed > 0 && !c.DryRun {
				t.Note("note: %d accounts were changed before this error; it is safe to import the file again\n", total.Changed)
			}
			return err
		}
		total.Changed += result.Changed
		total.Problems = append(total.Problems, result.Problems...)
		total.Kept = append(total.Kept, result.Kept...)
		total.WithoutVM = append(total.WithoutVM, result.WithoutVM...)
	}
	return c.print(t, importResult{total, file.unusable}, len(file.changes))
}

func (c *importCmd) print(t console.Terminal, result importResult, accounts int) error {
	const named = 10
	if len(result.Kept) > 0 {
		t.Note("note: staff or billing have set other values for %s, which stay: %s\n",
			accountCount(len(result.Kept)), text.FirstFew(result.Kept, named, ", "))
	}
	if len(result.WithoutVM) > 0 {
		t.Note("warning: no VM belongs to %d of %s: %s\n",
			len(result.WithoutVM), accountCount(accounts), text.FirstFew(result.WithoutVM, named, ", "))
		t.Note("  Compare the ids with the owners in palisade vm ls. If the billing module has an account_prefix, pass it as --account-prefix.\n")
	}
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
