package apicmd

import (
	"context"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// SessionCmd has the commands for sessions.
type SessionCmd struct {
	Ls SessionLsCmd `cmd:"" aliases:"list" list:"created_at,last_used" help:"List who is logged in."`
	Rm SessionRmCmd `cmd:"" aliases:"remove" help:"End sessions, on every node at once."`
}

// SessionLsCmd lists sessions.
type SessionLsCmd struct {
	User string `help:"Only those of this user."`
}

// Run implements the command.
func (c *SessionLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	head := []string{"ID", "USER", "SCOPE", "FROM", "SINCE", "LAST USED", "ENDS"}
	items := cli.Recent(list.Since, api.Sessions(ctx, c.User))
	return cli.PrintList(t, items, head, func(s client.Session) []string {
		end := cli.LocalTime(s.ExpiresAt)
		if s.Expired {
			end = "ended"
		}
		return []string{s.ID, withDisplayName(s.User, s.DisplayName), s.Scope, s.From, cli.LocalTime(s.CreatedAt), cli.LocalTime(s.LastUsed), end}
	})
}

// withDisplayName adds the name that an identity provider has given to a user, if there is one.
func withDisplayName(user, name string) string {
	if name == "" {
		return user
	}
	return user + " (" + name + ")"
}

// SessionRmCmd ends sessions.
type SessionRmCmd struct {
	IDs  []string `arg:"" optional:"" name:"id" help:"Sessions, as session ls shows them."`
	User string   `help:"All sessions of this user instead."`
}

// Run implements the command.
func (c *SessionRmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	if (len(c.IDs) == 0) == (c.User == "") {
		return cli.Usagef("give either ids or --user")
	}
	ids := c.IDs
	if c.User != "" {
		for s, err := range api.Sessions(ctx, c.User) {
			if err != nil {
				return err
			}
			ids = append(ids, s.ID)
		}
	}
	done, err := cli.TryEach(ids, func(id string) error { return api.EndSession(ctx, id) })
	if len(done) > 0 || err == nil {
		_ = cli.PrintDone(t, "ended %s\n", cli.Count(len(done), "session"))
	}
	return err
}
