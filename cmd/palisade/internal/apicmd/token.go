package apicmd

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// TokenCmd has the commands for API tokens.
type TokenCmd struct {
	Ls     TokenLsCmd     `cmd:"" aliases:"list" list:"created_at,last_used" help:"List the API tokens."`
	Create TokenCreateCmd `cmd:"" help:"Create an API token; its secret is printed once."`
	Rotate TokenRotateCmd `cmd:"" help:"Give an API token a new secret, which is printed once. The token keeps its blocks."`
	Rm     TokenRmCmd     `cmd:"" aliases:"remove" help:"Delete API tokens, on every node at once."`

	Confirm TokenConfirmCmd `cmd:"" help:"Let tokens work again that wait for confirmation after a restore. Only root on a node can."`
}

// TokenLsCmd lists tokens.
type TokenLsCmd struct{}

// Run implements the command.
func (c *TokenLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	first := false
	var listed []client.Token
	items := cli.Recent(list.Since, api.Tokens(ctx))
	err := cli.PrintList(t, items, []string{"NAME", "SCOPE", "EXPIRES", "CREATED", "BY", "LAST USED", "LAST FROM", "ONLY FROM"},
		func(token client.Token) []string {
			end := cli.OptionalTime(token.ExpiresAt)
			switch {
			case token.Expired:
				end = "expired"
			case token.ExpiresAt.IsZero():
				end = "never"
			}
			first = first || token.Name == firstToken
			listed = append(listed, token)
			return []string{token.Name, token.Scope, end, cli.LocalTime(token.CreatedAt), token.Actor, day(token.LastUsed), token.LastFrom,
				strings.Join(token.From, " ")}
		})
	for _, token := range listed {
		noteOldSecrets(t, token)
		if token.Unconfirmed {
			noteUnconfirmed(t, "token", token.Name)
		}
	}
	if first && err == nil && !t.JSON() {
		t.Note("the token %s was made with the fleet and may do everything: delete it once admins have users or tokens of their own (palisade token rm %s)\n", firstToken, firstToken)
	}
	return err
}

// firstToken is the name of the token that palisade init makes.
const firstToken = "init"

// TokenCreateCmd creates a token. Only the secret goes to standard output, so that it can be written to a file without being shown.
type TokenCreateCmd struct {
	Name      string   `arg:"" help:"Name: what the token does appears in the audit log as token:NAME."`
	Role      string   `required:"" sets:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics,reporter,blocker" help:"What it may do: admin, operator, support, billing, auditor, viewer, metrics, reporter or blocker."`
	From      []string `placeholder:"NETWORK" help:"Addresses and networks that it may be used from, like 203.0.113.0/24; without it, from anywhere."`
	Expires   *expiry  `sets:"expires_at" placeholder:"TIME" help:"When it expires: +90d from now, a time like 2026-01-31T08:00:00+01:00, or never. Without it, after a year, but never for the role billing."`
	IfMissing bool     `help:"If a valid token has this name, role and --from, say so and exit with 0; no secret is printed."`
}

// Run implements the command.
func (c *TokenCreateCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	if c.IfMissing {
		for token, err := range api.Tokens(ctx) {
			if err != nil {
				return err
			}
			if token.Name == c.Name && token.Scope == c.Role && !token.Expired && c.sameSources(token.From) {
				return cli.AlreadySo(t, "there is a token "+c.Name)
			}
		}
	}
	token, err := api.CreateToken(ctx, client.TokenRequest{Name: c.Name, Scope: c.Role, ExpiresAt: c.expiresAt(), From: c.From})
	return cli.Show(t, token, err, func(token *client.NewToken) error {
		cli.Printf(t, "%s\n", cli.Cell(token.Secret))
		switch {
		case token.ExpiresAt.IsZero():
		case c.Expires == nil:
			t.Note("the token %s expires at %s; --expires says when, or never\n", cli.Cell(token.Name), cli.LocalTime(token.ExpiresAt))
		default:
			t.Note("the token %s expires at %s\n", cli.Cell(token.Name), cli.LocalTime(token.ExpiresAt))
		}
		return nil
	})
}

// expiresAt returns when the token expires, zero for never.
func (c *TokenCreateCmd) expiresAt() time.Time {
	switch {
	case c.Expires != nil:
		return c.Expires.Time
	case c.Role == "billing": // without its token, billing lifts no block, so customers who have paid would stay offline
		return time.Time{}
	}
	return time.Now().AddDate(1, 0, 0)
}

// sameSources reports whether a token may be used from the same networks as the one that is asked for.
func (c *TokenCreateCmd) sameSources(from []string) bool {
	normal := func(list []string) (out []string) {
		for _, text := range list {
			if a, err := netip.ParseAddr(text); err == nil {
				text = netip.PrefixFrom(a, a.BitLen()).String()
			}
			out = append(out, strings.ToLower(text))
		}
		return slices.Sorted(slices.Values(out))
	}
	return slices.Equal(normal(from), normal(c.From))
}

// day shows the day of a time, "" if there is none.
func day(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateOnly)
}

// expiry is a moment, or the word never, which is the zero time.
type expiry struct{ moment }

// UnmarshalText implements encoding.TextUnmarshaler.
func (e *expiry) UnmarshalText(b []byte) error {
	if string(b) == "never" {
		*e = expiry{}
		return nil
	}
	return e.moment.UnmarshalText(b)
}

// TokenRmCmd deletes tokens.
type TokenRmCmd struct {
	Names []string `arg:"" name:"name" help:"Names, as token ls shows them."`
}

// Run implements the command.
func (c *TokenRmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	tokens := map[string]client.Token{}
	for token, err := range api.Tokens(ctx) {
		if err != nil {
			break // the list is only needed for the warning, and a stolen token must be deleted in any case
		}
		tokens[token.Name] = token
	}
	return cli.DoEach(ctx, t, c.Names, func(ctx context.Context, name string, w client.Write) error {
		err := api.DeleteToken(ctx, name, w)
		if token := tokens[name]; err == nil && token.EndlessBlocks > 0 {
			t.Note("warning: the token %[1]s leaves blocks without an end (%[2]d), which the sync of another token does not lift\n"+
				"  to list them: palisade block ls --actor token:%[1]s\n"+
				"  a token with the same name takes them over: palisade token create %[1]s --role %[3]s\n",
				cli.Cell(name), token.EndlessBlocks, cli.Cell(token.Scope))
		}
		return err
	}, "deleted %s\n")
}
