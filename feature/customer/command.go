package customer

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// commands are subcommands of "palisade account".
type commands struct {
	Site       siteCmd   `cmd:"" help:"Show or set where and under which name customers see their pages."`
	URL        linkCmd   `cmd:"" name:"url" help:"Print a signed URL of the page of an account."`
	RevokeURLs revokeCmd `cmd:"" name:"revoke-urls" aliases:"revoke" several:"" help:"Revoke all signed URLs that were made for an account so far."`
	Token      struct {
		Create tokenCreateCmd `cmd:"" help:"Make a token, and print it this once."`
		Ls     tokenLsCmd     `cmd:"" aliases:"list" list:"created_at,last_used_at" help:"List the tokens of an account."`
		Rm     tokenRmCmd     `cmd:"" several:"id" help:"Delete a token."`
	} `cmd:"" help:"Tokens with which customers manage their own apps."`
}

// rootCmd has the feature's own commands.
type rootCmd struct {
	Language languageCommands `cmd:"" help:"Translate or reword the pages and mails that customers read."`
}

type siteCmd struct {
	URL       string  `name:"url" help:"Where customers reach customer.listen, such as https://status.example.net."`
	Name      string  `help:"Your company's name, as customers know it."`
	Contact   *string `clear:"" help:"How customers reach your staff, such as support@example.net."`
	ValidDays int     `placeholder:"DAYS" help:"How long a signed URL works, up to 90; 14 by default."`
	TimeZone  *string `clear:"" placeholder:"ZONE" help:"Zone of the times that customers read, such as Europe/Berlin; UTC by default."`
	Language  *string `clear:"" placeholder:"TAG" help:"Language for accounts that have none, such as de."`
	PayURL    *string `clear:"" name:"pay-url" placeholder:"URL" help:"Where customers pay; {account} stands for the account's id."`
}

func (c *siteCmd) Run(ctx context.Context, t console.Terminal) error {
	var site customers.Site
	if err := t.Get(ctx, sitePath, nil, &site); err != nil {
		return err
	}
	if *c != (siteCmd{}) {
		site.URL, site.Name, site.ValidDays = cmp.Or(c.URL, site.URL), cmp.Or(c.Name, site.Name), cmp.Or(c.ValidDays, site.ValidDays)
		site.Contact, site.PayURL = *cmp.Or(c.Contact, &site.Contact), *cmp.Or(c.PayURL, &site.PayURL)
		site.TimeZone, site.Language = *cmp.Or(c.TimeZone, &site.TimeZone), *cmp.Or(c.Language, &site.Language)
		if err := t.Put(ctx, sitePath, site, &site); err != nil {
			return err
		}
	}
	switch {
	case t.JSON():
		return t.PrintJSON(site)
	case site.URL == "":
		return t.PrintText("customers have no pages yet; give --url and --name\n")
	}
	return t.PrintTable([]string{"URL", "NAME", "CONTACT", "VALID DAYS", "TIME ZONE", "LANGUAGE", "PAY URL"},
		[][]string{{site.URL, site.Name, site.Contact, strconv.Itoa(site.ValidDays), site.TimeZone, site.Language, site.PayURL}})
}

type accountCmd struct {
	Account string `arg:"" help:"Id of the account."`
}

func (c *accountCmd) path(of string) string { return "/v1/accounts/" + url.PathEscape(c.Account) + of }

type linkCmd struct{ accountCmd }

func (c *linkCmd) Run(ctx context.Context, t console.Terminal) error {
	var link customers.Link
	if err := t.Send(ctx, http.MethodPost, c.path("/links"), nil, &link); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(link)
	}
	t.Note("It works until %s.\n", text.Time(link.ExpiresAt))
	return t.PrintText(link.URL + "\n")
}

type revokeCmd struct{ accountCmd }

func (c *revokeCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, c.path("/links"), nil, nil)
}

type tokenCreateCmd struct {
	accountCmd
	Label     string `help:"What the token is for."`
	ValidDays int    `placeholder:"DAYS" help:"After how many days it expires; never by default."`
}

func (c *tokenCreateCmd) Run(ctx context.Context, t console.Terminal) error {
	query := url.Values{}
	if c.Label != "" {
		query.Set("label", c.Label)
	}
	if c.ValidDays != 0 {
		query.Set("valid_days", strconv.Itoa(c.ValidDays))
	}
	var made newAccountToken
	if err := t.Send(ctx, http.MethodPost, c.path("/tokens?"+query.Encode()), nil, &made); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(made)
	}
	t.Note("The token has the id %s. \"palisade app quota\" says how much the account may run with it.\n", made.ID)
	return t.PrintText(made.Token + "\n")
}

type tokenLsCmd struct{ accountCmd }

func (c *tokenLsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, c.path("/tokens"), nil, func(all *accountTokens) error {
		var rows [][]string
		for _, token := range all.Items {
			rows = append(rows, []string{token.ID, text.Time(token.CreatedAt), token.Actor,
				timeOrNever(token.ExpiresAt), timeOrNever(token.LastUsedAt), token.Label})
		}
		return t.PrintTable([]string{"ID", "CREATED", "BY", "EXPIRES", "LAST USED", "LABEL"}, rows)
	})
}

func timeOrNever(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return text.Time(t)
}

type tokenRmCmd struct {
	accountCmd
	ID string `arg:"" help:"As in: palisade account token ls"`
}

func (c *tokenRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, c.path("/tokens/"+url.PathEscape(c.ID)), nil, nil)
}
