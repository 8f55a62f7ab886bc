package apicmd

import (
	"context"

	"github.com/palisade/palisade/agent/kit/lockout"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// TokenRotateCmd gives a token a new secret. Only the secret goes to standard output.
type TokenRotateCmd struct {
	Name    string  `arg:"" help:"Name, as token ls shows it."`
	Overlap string  `xor:"overlap" placeholder:"DURATION" help:"How long the old secret stays valid: up to 90d, or 0 if it was stolen. Without it, 7d."`
	Expires *expiry `xor:"expires" sets:"expires_at,never_expires" placeholder:"TIME" help:"When the token expires: +365d from now, a time, or never. Without it, the expiry stays."`
	Finish  bool    `xor:"overlap,expires" help:"Make no new secret, but end the old ones now."`
	lockout.Flags
}

func (c *TokenRotateCmd) warning(ctx context.Context, t console.Terminal) ([]string, error) {
	overlap, invalid := wire.ParseDuration(c.Overlap) // the API refuses an invalid one
	noOverlap := c.Overlap == "0" || c.Overlap != "" && invalid == nil && overlap == 0
	if !c.Finish && !noOverlap {
		return nil, nil
	}
	return lockout.ByEndOfSecrets(ctx, t, c.Name, noOverlap)
}

// Run implements the command.
func (c *TokenRotateCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	warning, err := c.warning(ctx, t)
	if proceed, err := c.Proceed(ctx, t, warning, err); !proceed {
		return err
	}
	if c.Finish {
		return cli.DoEach(ctx, t, []string{c.Name}, api.FinishTokenRotation, "only the newest secret of %s is valid\n")
	}
	rotation := client.TokenRotation{Overlap: c.Overlap}
	if c.Expires != nil {
		rotation.ExpiresAt, rotation.NeverExpires = c.Expires.Time, c.Expires.IsZero()
	}
	token, err := api.RotateToken(ctx, c.Name, rotation)
	return cli.Show(t, token, err, func(token *client.NewToken) error {
		cli.Printf(t, "%s\n", cli.Cell(token.Secret))
		if len(token.OldSecrets) == 0 {
			t.Note("the old secret of %s is no longer valid\n", cli.Cell(token.Name))
		}
		noteOldSecrets(t, token.Token)
		if !token.ExpiresAt.IsZero() {
			t.Note("the token %s expires at %s\n", cli.Cell(token.Name), cli.LocalTime(token.ExpiresAt))
		}
		return nil
	})
}

// noteOldSecrets says until when the old secrets of a token are valid, and whether they are still in use.
func noteOldSecrets(t console.Terminal, token client.Token) {
	for _, s := range token.OldSecrets {
		if s.Expired {
			continue
		}
		use := ""
		if !s.LastUsed.IsZero() {
			use = ", and was used at " + cli.LocalTime(s.LastUsed) + " from " + cli.Cell(s.LastFrom)
		}
		name := cli.Cell(token.Name)
		t.Note("an old secret of %s is valid until %s%s; to end it now: palisade token rotate %s --finish\n", name, cli.LocalTime(s.ExpiresAt), use, name)
	}
}
