package profiles

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/palisade/palisade/internal/util/console"
)

type commands struct {
	Import importCmd `cmd:"" help:"Set the names, e-mail addresses and languages of accounts from a CSV file."`
	Frozen frozenCmd `cmd:"" help:"List, release or keep contact data that overrides billing, but may come from an import by release 0.9."`
	Erase  eraseCmd  `cmd:"" help:"Erase the name, e-mail address and language of accounts."`
}

type eraseCmd struct {
	Accounts []string `arg:"" optional:"" sep:"none" help:"Accounts."`
	SentBy   string   `placeholder:"ACTOR" help:"Erase all values that this billing system has sent, for example token:billing after a theft."`
}

func (c *eraseCmd) Run(ctx context.Context, t console.Terminal) error {
	var out erasedProfiles
	if err := t.Send(ctx, http.MethodPost, erasePath, profileErasure(*c), &out); err != nil {
		return err
	}
	if out.StillBilled > 0 {
		t.Note("note: billing still has a service for %d of these accounts, and may send the data again; erase it there too\n", out.StillBilled)
	}
	if t.JSON() {
		return t.PrintJSON(out)
	}
	return t.PrintText("erased the contact data of " + accountCount(out.Erased) + "\n")
}

type frozenCmd struct {
	Accounts []string `arg:"" optional:"" sep:"none" help:"The accounts to release or keep."`
	All      bool     `help:"Release or keep all frozen contact data."`
	Release  bool     `xor:"decision" help:"The data was imported: let billing and imports overwrite it."`
	Keep     bool     `xor:"decision" help:"The data was set on purpose: let it override billing."`
}

func (c *frozenCmd) Run(ctx context.Context, t console.Terminal) error {
	if !c.Release && !c.Keep {
		return c.list(ctx, t)
	}
	var out resolvedProfiles
	if err := t.Send(ctx, http.MethodPost, frozenPath, frozenDecision{Accounts: c.Accounts, All: c.All, Keep: c.Keep}, &out); err != nil {
		return err
	}
	switch {
	case t.JSON():
		return t.PrintJSON(out)
	case c.Keep:
		return t.PrintText(fmt.Sprintf("kept the contact data of %s\n", accountCount(out.Resolved)))
	}
	return t.PrintText(fmt.Sprintf("released the contact data of %s; billing's next sync updates it\n", accountCount(out.Resolved)))
}

func (c *frozenCmd) list(ctx context.Context, t console.Terminal) error {
	if len(c.Accounts) > 0 || c.All {
		return errors.New("add --release to let billing overwrite the contact data, or --keep")
	}
	return console.Show(ctx, t, frozenPath, nil, func(out *frozenProfiles) error {
		var rows [][]string
		for _, p := range out.Items {
			rows = append(rows, []string{p.Account, strings.Join(p.Fields, ","), strings.Join(p.Differs, ","), p.Email})
		}
		return t.PrintTable([]string{"ID", "FROZEN", "DIFFERS", "EMAIL"}, rows)
	})
}

func accountCount(n int) string {
	if n == 1 {
		return "1 account"
	}
	return fmt.Sprintf("%d accounts", n)
}
