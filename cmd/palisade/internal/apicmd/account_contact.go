package apicmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// Contact has the flags for an account's contact data.
type Contact struct {
	Name     *string `json:"name,omitempty" clear:"" help:"The customer's name."`
	Email    *string `json:"email,omitempty" clear:"" placeholder:"ADDRESS" help:"The e-mail address for notifications to the customer."`
	Language *string `json:"language,omitempty" clear:"" help:"The customer's language, such as de, pt-br or german."`
}

func (c *AccountSetCmd) sendContact(ctx context.Context, api *client.Client, dryRun bool) error {
	type item struct {
		Account string `json:"account"`
		Contact
	}
	var write client.Write
	if c.Key != "" {
		write.Key = c.Key + "#contact"
	}
	body := map[string]any{"items": []item{{c.ID, c.Contact}}, "check_only": dryRun}
	var result struct{ Problems []struct{ Problem string } }
	if err := api.Send(ctx, http.MethodPost, "/v1/account-profiles", body, write, &result); err != nil {
		return err
	}
	if len(result.Problems) > 0 { // only the role billing gets these in place of a refusal
		return fmt.Errorf("account %s: %s", c.ID, result.Problems[0].Problem)
	}
	return nil
}

// printContact prints an account's address and language, if it has any and the caller may read them.
func printContact(ctx context.Context, t console.Terminal, account string) error {
	if t.JSON() {
		return nil
	}
	var p struct {
		Email, Language string
		Fallback        string    `json:"fallback_language"`
		SentBy          string    `json:"sent_by"`
		SetByStaff      []string  `json:"set_by_staff"`
		Imported        []string  `json:"imported"`
		EraseAt         time.Time `json:"erase_at"`
	}
	err := t.Get(ctx, ProfilePath(account), nil, &p)
	refusal, refused := errors.AsType[*client.Problem](err)
	if refused && (refusal.Code == wire.CodeForbidden || refusal.Status == http.StatusNotFound) {
		return nil
	}
	for _, field := range []struct{ name, value string }{{"email", p.Email}, {"language", p.Language}} {
		source := "from " + cli.NameActors(t, p.SentBy)
		switch {
		case slices.Contains(p.SetByStaff, field.name):
			source = "set by staff"
		case slices.Contains(p.Imported, field.name):
			source = "imported"
		}
		if field.value != "" {
			cli.Printf(t, "  %-8s %s (%s)\n", field.name, cli.Cell(field.value), cli.Cell(source))
		}
	}
	if p.Fallback != "" {
		cli.Printf(t, "           the fleet has no texts for %s, so the customer gets %s\n", cli.Cell(p.Language), cli.Cell(p.Fallback))
	}
	if !p.EraseAt.IsZero() {
		cli.Printf(t, "  unused   its contact data will be erased after %s\n", cli.LocalTime(p.EraseAt))
	}
	return err
}

// silentTerminal discards the output of a step whose result a later step prints.
type silentTerminal struct{ console.Terminal }

func (silentTerminal) PrintText(string) error { return nil }
func (silentTerminal) PrintJSON(any) error    { return nil }

// ProfilePath returns the API's path of an account's contact data.
func ProfilePath(account string) string {
	return "/v1/accounts/" + url.PathEscape(account) + "/profile"
}
