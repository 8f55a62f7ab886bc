package apicmd

import (
	"context"
	"iter"
	"strconv"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// AccountCmd has the commands for accounts.
type AccountCmd struct {
	Ls   AccountLsCmd   `cmd:"" aliases:"list" list:"do_not_block_until" help:"List the accounts that have VMs, services, contact data, a note, or protection from blocks for the reason unpaid."`
	Show AccountShowCmd `cmd:"" several:"" help:"Show an account."`
	Set  AccountSetCmd  `cmd:"" several:"" help:"Set an account's name, e-mail address, language or note."`

	kong.Plugins // commands that features add
}

// AccountLsCmd lists accounts.
type AccountLsCmd struct {
	Search string `placeholder:"TEXT" help:"Only accounts with this text in their id or name, or with this e-mail address or @domain."`
}

// Run implements the command.
func (c *AccountLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	head := []string{"ID", "VMS", "BLOCKED BY", "PROTECTED UNTIL", "BY", "NOTE", "NAME"}
	items := cli.Recent(list.Since, c.accounts(ctx, api))
	return cli.PrintList(t, items, head, func(a client.Account) []string {
		return []string{
			list.Labelled(a.ID, a.Label), strconv.Itoa(a.VMs), list.Some(a.Blocks, 4), cli.OptionalTime(a.DoNotBlockUntil), a.Actor, a.Note, a.Name,
		}
	})
}

// accounts iterates over all pages of the list.
func (c *AccountLsCmd) accounts(ctx context.Context, api *client.Client) iter.Seq2[client.Account, error] {
	if c.Search == "" {
		return api.AllAccounts(ctx)
	}
	return api.SearchAccounts(ctx, c.Search)
}

// AccountShowCmd shows one account.
type AccountShowCmd struct {
	ID string `arg:"" help:"Account."`
}

// Run implements the command.
func (c *AccountShowCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	a, err := api.Account(ctx, c.ID)
	if err != nil {
		return err
	}
	if err := printAccount(t, &a); err != nil {
		return err
	}
	if err := printContact(ctx, t, a.ID); err != nil {
		return err
	}
	return printExemptionsOf(ctx, t, api, client.ExemptionFilter{Subject: client.Target{Account: a.ID}}, "exempt  ")
}

func printAccount(t console.Terminal, a *client.Account) error {
	if t.JSON() {
		return t.PrintJSON(a)
	}
	cli.Printf(t, "%s  %s\n", cli.Cell(text.Labelled(a.ID, a.Label)), cli.Count(a.VMs, "VM"))
	if a.Name != "" {
		cli.Printf(t, "  name     %s\n", cli.Cell(a.Name))
	}
	if len(a.Services) > 0 {
		cli.Printf(t, "  also     %s\n", cli.Cell(servicesText(a.Services)))
	}
	if a.Note != "" {
		cli.Printf(t, "  note     %s\n", cli.Cell(a.Note))
	}
	if !a.DoNotBlockUntil.IsZero() {
		cli.Printf(t, "  protect  not blocked for unpaid before %s\n", cli.LocalTime(a.DoNotBlockUntil)+lastDay(a.DoNotBlockUntil))
	}
	blocked := blockedBy(a.Blocks, a.OtherReasons)
	switch r := a.Restriction; {
	case r == nil, a.OtherReasons:
	case r.OnlyProtects: // the next line names the protection
		blocked = "no"
	case len(a.Blocks) == 0 && r.Level != "none":
		blocked = "through its VMs or their addresses"
	}
	cli.Printf(t, "  blocked  %s\n", blocked)
	if a.Restriction != nil {
		cli.Printf(t, "  in all   %s\n", cli.Cell(a.Restriction.Text()))
	}
	return nil
}

// AccountSetCmd changes those settings of an account that are given as flags.
type AccountSetCmd struct {
	ID   string  `arg:"" help:"Account."`
	Note *string `clear:"" help:"Free-text note about the account."`
	Contact
	Writing
}

// Run implements the command. Contact data and the other settings need a request each; a wrong value changes neither.
func (c *AccountSetCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	setsContact, setsOthers := c.Contact != (Contact{}), c.Note != nil
	switch {
	case !setsContact && !setsOthers:
		return cli.Usagef("nothing to change: see palisade account set --help")
	case !setsContact:
		return RetryOnConflict(c.write(), func(write client.Write) error { return c.setOthers(ctx, t, api, write) })
	case setsOthers:
		if err := c.sendContact(ctx, api, true); err != nil {
			return err
		}
		silently := func(write client.Write) error { return c.setOthers(ctx, silentTerminal{t}, api, write) }
		if err := RetryOnConflict(c.write(), silently); err != nil {
			return err
		}
	}
	if err := c.sendContact(ctx, api, c.DryRun); err != nil {
		return err
	}
	if c.DryRun {
		return cli.PrintDone(t, "account %s would be set; nothing was changed\n", cli.Cell(c.ID))
	}
	err := (&AccountShowCmd{ID: c.ID}).Run(ctx, t, api)
	if cli.IsNotFound(err) {
		return printAccount(t, &client.Account{ID: c.ID, Blocks: []string{}}) // its last value was cleared
	}
	return err
}

// setOthers reads the account and writes it back on the condition that nobody changed it in between.
func (c *AccountSetCmd) setOthers(ctx context.Context, t console.Terminal, api *client.Client, write client.Write) error {
	a, err := api.Account(ctx, c.ID)
	if cli.IsNotFound(err) {
		a, err = client.Account{ID: c.ID, Blocks: []string{}}, nil
	}
	if err != nil {
		return err
	}
	body := client.AccountRequest{DoNotBlockUntil: a.DoNotBlockUntil, Note: a.Note}
	replace(&body.Note, c.Note)
	write.IfMatch = a.Revision
	a, err = change(write, a, func(w client.Write) (client.Account, error) { return api.PutAccount(ctx, c.ID, body, w) })
	return printOutcome(t, write, err, func() error { return printAccount(t, &a) })
}

// servicesText names what an account has besides VMs.
func servicesText(services []wire.AccountService) string {
	names := make([]string, len(services))
	for i, s := range services {
		names[i] = s.Kind + " " + s.Name
	}
	return cli.Some(names, 10)
}
