package test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// appsLab is a lab in which "palisade app" runs as a customer's does: from the internet, over TLS, with the token of an account. Other
// commands are those of staff.
type appsLab struct {
	*lab
	tokenFile string
}

// newAppsLab starts a fleet of one node for the customer ann.
func newAppsLab(t *testing.T) *appsLab {
	t.Helper()
	return newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, Config: appsConfig + "[customer]\nlisten = \":8443\"\n"}).asCustomer(t, "ann")
}

func (l *lab) asCustomer(t *testing.T, account string) *appsLab {
	t.Helper()
	l.palisade(t, "app", "quota", account, "--apps", "9", "--cpu", "9", "--memory", "999GiB", "--disk", "99GiB")
	c := &appsLab{l, filepath.Join(t.TempDir(), "token")}
	if err := os.WriteFile(c.tokenFile, []byte(l.palisade(t, "account", "token", "create", account)), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// argv returns the customer's command line.
func (c *appsLab) argv(args ...string) []string {
	server := "https://" + c.Nodes()[0].Addresses[0] + ":8443"
	return append([]string{c.Binary("node-1"), "--server", server, "--ca", c.CAFile(), "--token-file", c.tokenFile}, args...)
}

// pipe runs a command of the customer with a standard input, which may be nil. The error has its standard error.
func (c *appsLab) pipe(ctx context.Context, stdin io.Reader, args ...string) (string, error) {
	cmd, err := c.Command(ctx, fleet.Outside, c.argv(args...)...)
	if err != nil {
		return "", err
	}
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = stdin, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", args[0], args[1], err, &stderr)
	}
	return string(out), err
}

func (c *appsLab) Palisade(ctx context.Context, args ...string) (string, error) {
	if args[0] != "app" {
		return c.lab.Palisade(ctx, args...)
	}
	return c.pipe(ctx, nil, args...)
}

func (c *appsLab) palisade(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.Palisade(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
