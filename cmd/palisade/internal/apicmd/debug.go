package apicmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// DebugCmd has the commands for finding out what is wrong with a node.
type DebugCmd struct {
	Bundle DebugBundleCmd `cmd:"" help:"Write a bundle with data about a node for troubleshooting, without secrets."`
}

// DebugBundleCmd writes a debug bundle.
type DebugBundleCmd struct {
	Profile time.Duration `placeholder:"TIME" help:"Length of the CPU profile of the agent, up to 30s; else 2s."`
	Trace   time.Duration `placeholder:"TIME" help:"Add an execution trace of the agent of this length, up to 30s, for developers."`
	Out     string        `placeholder:"FILE" positional:"" help:"File to write, which must not exist; else palisade-debug-TIME.tar.gz in this directory."`
}

// Run implements the command.
func (c *DebugBundleCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) (err error) {
	if c.Trace < 0 || c.Trace > 30*time.Second {
		return cli.Usagef("--trace: %v; up to 30s are possible", c.Trace)
	}
	if c.Profile < 0 || c.Profile > 30*time.Second {
		return cli.Usagef("--profile: %v; up to 30s are possible", c.Profile)
	}
	if c.Out == "" {
		c.Out = "palisade-debug-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
	}
	f, err := os.OpenFile(c.Out, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return cli.Usagef("--out: %s exists already", c.Out)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil { // a part of a bundle is useless
			err = errors.Join(err, os.Remove(c.Out))
		}
	}()
	if err := errors.Join(api.DebugBundleWith(ctx, f, client.DebugOptions{Trace: c.Trace, Profile: c.Profile}), f.Close()); err != nil {
		return err
	}
	st, err := os.Stat(c.Out)
	if err != nil {
		return fmt.Errorf("the bundle: %w", err)
	}
	if t.JSON() {
		return t.PrintJSON(map[string]any{"file": c.Out, "bytes": st.Size()})
	}
	cli.Printf(t, "%s: %d bytes; look through it before you give it to somebody\n", c.Out, st.Size())
	return nil
}
