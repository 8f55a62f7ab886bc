package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/antispoof"
	"github.com/palisade/palisade/feature/apps"
	"github.com/palisade/palisade/feature/backups"
	"github.com/palisade/palisade/feature/billing"
	"github.com/palisade/palisade/feature/checklist"
	"github.com/palisade/palisade/feature/clock"
	"github.com/palisade/palisade/feature/customer"
	"github.com/palisade/palisade/feature/gate"
	"github.com/palisade/palisade/feature/harms"
	"github.com/palisade/palisade/feature/health"
	"github.com/palisade/palisade/feature/keys"
	"github.com/palisade/palisade/feature/lists"
	"github.com/palisade/palisade/feature/move"
	"github.com/palisade/palisade/feature/networks"
	"github.com/palisade/palisade/feature/neutron"
	"github.com/palisade/palisade/feature/notify"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/profiles"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/feature/recipes"
	"github.com/palisade/palisade/feature/record"
	"github.com/palisade/palisade/feature/report"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/feature/spread"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/feature/timeline"
	"github.com/palisade/palisade/feature/upgrade"
	"github.com/palisade/palisade/feature/upstream"
	"github.com/palisade/palisade/feature/watch"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// features returns all features of this build.
func features() []feature.Feature {
	return []feature.Feature{
		allvms.New(), response.New(), antispoof.New(), apps.New(), billing.New(), customer.New(), gate.New(), health.New(), lists.New(),
		move.New(), networks.New(), neutron.New(), notify.New(), owners.New(), quota.New(), recipes.New(), record.New(), report.New(),
		sense.New(), spread.New(), successor.New(), timeline.New(), upgrade.New(), upstream.New(), watch.New(), keys.New(),
		backups.New(), checklist.New(), clock.New(), profiles.New(), harms.New(),
	}
}

// groups returns the commands of this package to which features can add subcommands, by name.
func (c *rootCmd) groups() map[string]*kong.Plugins {
	return map[string]*kong.Plugins{
		"account": &c.Account.Plugins, "block": &c.Block.Plugins, "keys": &c.Keys.Plugins, "node": &c.Node.Plugins, "vm": &c.VM.Plugins,
	}
}

// addCommands adds the commands of features to the grammar.
func (c *rootCmd) addCommands(of []feature.Feature) error {
	groups := c.groups()
	for _, f := range of {
		if f.Commands != nil {
			c.Plugins = append(c.Plugins, f.Commands)
		}
		for name, commands := range f.Subcommands {
			group, known := groups[name]
			if !known {
				return fmt.Errorf("the feature %s has commands for the group %q; features can add some to %s", f.Name, name,
					strings.Join(slices.Sorted(maps.Keys(groups)), ", "))
			}
			*group = append(*group, commands)
		}
	}
	return nil
}

var _ console.Terminal = (*Globals)(nil)

// sharedClient returns one client for all requests of a feature's command. Each client has its own connections, and a node accepts only
// so many from a customer. The first call must not be concurrent with another.
func (g *Globals) sharedClient() (_ *client.Client, err error) {
	if g.sharedAPI == nil {
		g.sharedAPI, err = g.Client()
	}
	return g.sharedAPI, err
}

func (g *Globals) Get(ctx context.Context, path string, query url.Values, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	if err := api.Get(ctx, path, query, out); err != nil {
		return err
	}
	n, err := g.since.apply(out)
	if expectsAll := !g.since.from.IsZero() || g.Output == "csv"; expectsAll && query.Get("limit") == strconv.Itoa(n) {
		g.Note("note: the list ends after %d items; there may be more\n", n)
	}
	return err
}

func (g *Globals) Download(ctx context.Context, path string, w io.Writer) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Download(ctx, path, w)
}

func (g *Globals) Put(ctx context.Context, path string, body, out any) error {
	return g.Send(ctx, http.MethodPut, path, body, out)
}

func (g *Globals) Send(ctx context.Context, method, path string, body, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Send(ctx, method, path, body, client.Write{}, out)
}

func (g *Globals) Upload(ctx context.Context, path string, file io.Reader, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Upload(ctx, path, file, out)
}

func (g *Globals) PrintTable(head []string, rows [][]string) error {
	g.accountNames.addTo(head, rows)
	t := newTableWriter(g.Stdout, head...)
	for _, row := range rows {
		t.row(row...)
	}
	return t.flush()
}

func (g *Globals) PrintText(text string) error {
	_, err := io.WriteString(g.Stdout, clean(text))
	return err
}

func (g *Globals) Note(format string, args ...any) { fmt.Fprintf(g.Stderr, format, args...) }
