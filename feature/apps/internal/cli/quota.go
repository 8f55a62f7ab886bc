package cli

import (
	"context"
	"errors"
	"net/url"
	"strconv"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
)

type quotaCmd struct {
	Account string     `arg:"" optional:"" help:"Account; a customer leaves it out."`
	Apps    *int       `help:"How many apps it may have."`
	CPU     *float64   `name:"cpu" placeholder:"CORES" help:"Cores of all replicas."`
	Memory  *host.Size `placeholder:"SIZE" help:"Memory of all replicas."`
	Disk    *host.Size `placeholder:"SIZE" help:"Disk of all replicas, each with its image."`
}

func (c *quotaCmd) Run(ctx context.Context, t console.Terminal) error {
	if c.Apps != nil || c.CPU != nil || c.Memory != nil || c.Disk != nil {
		if err := c.set(ctx, t); err != nil {
			return err
		}
	}
	return console.Show(ctx, t, "/v1/app-quota", map[string]string{"account": c.Account}, func(q *apitypes.AppQuotaStatus) error {
		row := func(name string, q state.AppQuota) []string {
			return []string{name, strconv.Itoa(q.Apps), strconv.FormatFloat(q.CPU, 'f', -1, 32),
				host.Size(q.Memory).String(), host.Size(q.Disk).String()}
		}
		return t.PrintTable([]string{"", "APPS", "CORES", "MEMORY", "DISK"}, [][]string{row("quota", q.Limit), row("taken", q.Taken)})
	})
}

// set changes the figures that were given, and keeps the others.
func (c *quotaCmd) set(ctx context.Context, t console.Terminal) error {
	if c.Account == "" {
		return errors.New("give the account whose quota is to change")
	}
	var now apitypes.AppQuotaStatus
	if err := t.Get(ctx, "/v1/app-quota", url.Values{"account": {c.Account}}, &now); err != nil {
		return err
	}
	q := now.Limit
	q.Apps, q.CPU = orElse(c.Apps, q.Apps), orElse(c.CPU, q.CPU)
	q.Memory, q.Disk = int64(orElse(c.Memory, host.Size(q.Memory))), int64(orElse(c.Disk, host.Size(q.Disk)))
	return t.Put(ctx, "/v1/accounts/"+url.PathEscape(c.Account)+"/app-quota", q, nil)
}

func orElse[T any](given *T, otherwise T) T {
	if given == nil {
		return otherwise
	}
	return *given
}
