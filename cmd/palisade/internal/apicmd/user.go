package apicmd

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/term"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// UserCmd has the commands for users.
type UserCmd struct {
	Ls     UserLsCmd     `cmd:"" aliases:"list" list:"created_at,last_login" help:"List the users that log in with a password."`
	Add    UserAddCmd    `cmd:"" help:"Create a user."`
	Passwd UserPasswdCmd `cmd:"" help:"Set a user's password, which ends all sessions of the user."`
	Role   UserRoleCmd   `cmd:"" several:"" help:"Set what a user may do, which ends all sessions of the user."`
	Codes  UserCodesCmd  `cmd:"" name:"reset-codes" help:"Remove the one-time codes of users who have lost their device and their recovery codes."`
	Rm     UserRmCmd     `cmd:"" aliases:"remove" help:"Delete users, and end their sessions."`

	Confirm UserConfirmCmd `cmd:"" help:"Let users log in again who wait for confirmation after a restore. Only root on a node can."`
}

// UserLsCmd lists users.
type UserLsCmd struct{}

// Run implements the command.
func (c *UserLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	items := cli.Recent(list.Since, api.Users(ctx))
	return cli.PrintList(t, items, []string{"NAME", "SCOPE", "CREATED", "CHANGED BY", "LAST LOGIN", "FROM", "CODES"},
		func(u client.User) []string {
			if u.Unconfirmed {
				noteUnconfirmed(t, "user", u.Name)
			}
			return []string{u.Name, u.Scope, cli.LocalTime(u.CreatedAt), u.Actor, cli.OptionalTime(u.LastLogin), u.LastFrom,
				yes(!u.CodesSince.IsZero())}
		})
}

// PasswordFlags say where a password comes from. It is never on the command line, where others on the machine could read it.
type PasswordFlags struct {
	PasswordFile   string `placeholder:"FILE" help:"File with the password; - reads it from standard input. Without it, it is asked for twice."`
	ChangePassword bool   `help:"The user must choose another password at the next login, before anything else."`
}

// read returns the password.
func (f *PasswordFlags) read(g *cli.Globals, user string) (string, error) {
	if f.PasswordFile == "" {
		return f.ask(g, user)
	}
	password, err := g.OneLine("--password-file", f.PasswordFile, "a password")
	if err == nil && text.Trim(password) != password {
		return "", cli.Usagef("--password-file: there is white space around the password in %s, and whoever logs in would have to type it; remove it",
			f.PasswordFile)
	}
	return password, err
}

// ask asks for the password twice, on a terminal that does not show it.
func (f *PasswordFlags) ask(g *cli.Globals, user string) (string, error) {
	fd := int(os.Stdin.Fd())
	if !term.IsTerminal(fd) {
		return "", cli.Usagef("there is no terminal to ask for the password: give --password-file, - for standard input")
	}
	var typed [2][]byte
	for i, prompt := range []string{"Password for " + cli.Clean(user) + ": ", "Again: "} {
		fmt.Fprint(g.Stderr, prompt)
		var err error
		typed[i], err = term.ReadPassword(fd)
		fmt.Fprintln(g.Stderr)
		if err != nil {
			return "", err
		}
	}
	if !bytes.Equal(typed[0], typed[1]) {
		return "", cli.Usagef("the two passwords are not the same")
	}
	return string(typed[0]), nil
}

// UserAddCmd creates a user.
type UserAddCmd struct {
	Name string `arg:"" help:"Name: what the user does appears in the audit log as user:NAME."`
	Role string `required:"" sets:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics" help:"What the user may do: admin, operator, support, billing, auditor, viewer or metrics."`
	PasswordFlags
	IfMissing bool `help:"If the user exists with this role, say so and exit with 0; the password stays."`
}

// Run implements the command. A user that exists is left alone.
func (c *UserAddCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) error {
	switch u, err := api.User(ctx, c.Name); {
	case err == nil && c.IfMissing && u.Scope == c.Role:
		return cli.AlreadySo(g, "there is a user "+c.Name)
	case err == nil:
		return cli.Usagef("the user %q exists already; change it with user passwd or user role", c.Name)
	case !cli.IsNotFound(err):
		return err
	}
	password, err := c.read(g, c.Name)
	if err != nil {
		return err
	}
	u, err := api.PutUser(ctx, c.Name, client.UserRequest{Scope: c.Role, Password: password, ChangePassword: c.ChangePassword}, 0)
	return cli.Show(g, u, err, func(u *client.User) error { return printUser(g, u) })
}

// UserPasswdCmd sets a password.
type UserPasswdCmd struct {
	Name string `arg:"" help:"Name, as user ls shows it."`
	PasswordFlags
}

// Run implements the command.
func (c *UserPasswdCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) error {
	current, err := api.User(ctx, c.Name)
	if err != nil {
		return err
	}
	password, err := c.read(g, c.Name)
	if err != nil {
		return err
	}
	u, err := api.PutUser(ctx, c.Name, client.UserRequest{Password: password, ChangePassword: c.ChangePassword}, current.Revision)
	return cli.Show(g, u, err, func(u *client.User) error { return printUser(g, u) })
}

// UserRoleCmd sets a scope.
type UserRoleCmd struct {
	Name string `arg:"" help:"Name, as user ls shows it."`
	Role string `arg:"" sets:"scope" enum:"admin,operator,support,billing,auditor,viewer,metrics" help:"What the user may do: admin, operator, support, billing, auditor, viewer or metrics."`
}

// Run implements the command.
func (c *UserRoleCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	current, err := api.User(ctx, c.Name)
	if err != nil {
		return err
	}
	u, err := api.PutUser(ctx, c.Name, client.UserRequest{Scope: c.Role}, current.Revision)
	return cli.Show(t, u, err, func(u *client.User) error { return printUser(t, u) })
}

func printUser(t console.Terminal, u *client.User) error {
	cli.Printf(t, "%s  role %s\n", cli.Cell(u.Name), cli.Cell(u.Scope))
	return nil
}

// UserCodesCmd removes one-time codes.
type UserCodesCmd struct {
	Names []string `arg:"" name:"name" help:"Names, as user ls shows them."`
}

// Run implements the command.
func (c *UserCodesCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	return cli.DoEach(ctx, t, c.Names, api.ResetCodes, "%s: the one-time codes are removed, and all sessions have ended\n")
}

// UserRmCmd deletes users.
type UserRmCmd struct {
	Names      []string `arg:"" name:"name" help:"Names, as user ls shows them."`
	Tokens     bool     `xor:"tokens" help:"Also delete the API tokens and join tokens that the users made."`
	KeepTokens bool     `xor:"tokens" help:"Let these tokens keep working, because a program needs them. If there are any, the command asks, and a script must give one of the two flags."`
}

// Run implements the command.
func (c *UserRmCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) error {
	return cli.DoEach(ctx, g, c.Names, func(ctx context.Context, name string, w client.Write) error {
		u, err := api.User(ctx, name)
		if err != nil {
			return err
		}
		made, withTokens := slices.Concat(u.Tokens, u.JoinTokens), c.Tokens
		if !c.Tokens && !c.KeepTokens {
			if len(made) == 0 {
				return api.DeleteUser(ctx, name, w) // refused if the user has just made one
			}
			if withTokens, err = askAboutTokens(ctx, g, name, made); err != nil {
				return err
			}
		}
		err = api.Send(ctx, http.MethodDelete, "/v1/users/"+url.PathEscape(name)+"?tokens="+strconv.FormatBool(withTokens), nil, w, nil)
		if err == nil {
			printLeft(g, &u, withTokens)
		}
		return err
	}, "deleted %s\n")
}

// askAboutTokens reports whether the tokens that a user made are to be deleted. It has no default: the user may still know a token's
// secret, but billing may depend on that token.
func askAboutTokens(ctx context.Context, g *cli.Globals, user string, tokens []string) (deleteThem bool, _ error) {
	made := fmt.Sprintf("%s has made tokens that still work: %s", cli.Cell(user), cli.Cell(strings.Join(tokens, " ")))
	if !g.IsInteractive() {
		return false, cli.Usagef("%s. Give --tokens to delete them too, or --keep-tokens; the user was not deleted", made)
	}
	switch answer, err := g.Prompt(ctx, made+"\nDelete them too, or keep them? [delete/keep]"); {
	case err != nil:
		return false, err
	case answer == "delete", answer == "keep":
		return answer == "delete", nil
	}
	return false, cli.ErrNotConfirmed
}

// printLeft names the tokens that a deleted user made.
func printLeft(t console.Terminal, u *client.User, deleted bool) {
	for _, kind := range []struct {
		what, remove string
		ids          []string
	}{{"API tokens", "token", u.Tokens}, {"join tokens", "join-token", u.JoinTokens}} {
		switch list := strings.Join(kind.ids, " "); {
		case list == "":
		case deleted:
			t.Note("the %s that %s made are deleted, too: %s\n", kind.what, u.Name, list)
		default:
			t.Note("warning: %s that %s made keep working: %s; to delete them: palisade %s rm %s\n", kind.what, u.Name, list, kind.remove, list)
		}
	}
}
