package apicmd

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/internal/util/console"
)

// had lists which VMs had an address, and when.
func (c *VMLsCmd) had(ctx context.Context, t console.Terminal, list cli.Listing) error {
	if only := (VMLsCmd{Address: c.Address, At: c.At}); c.Address == "" || *c != only {
		return cli.Usagef("--at needs --address, and both exclude the other flags")
	}
	query := map[string]string{"address": c.Address, "limit": "1000"}
	if !c.At.IsZero() {
		query["at"] = c.At.UTC().Format(time.RFC3339)
		asked := "at " + cli.LocalTime(c.At.Time)
		if c.At.Precision > 0 {
			until := c.At.Add(c.At.Precision)
			query["until"] = until.UTC().Format(time.RFC3339)
			asked = "between " + cli.LocalTime(c.At.Time) + " and " + cli.LocalTime(until)
		}
		t.Note("who had %s %s\n", cli.Cell(c.Address), asked)
	}
	return console.Show(ctx, t, "/v1/owners", query, func(out *owners.Owners) error {
		var rows [][]string
		for _, tenancy := range out.Items {
			from, until := cli.LocalTime(tenancy.From), "now"
			if tenancy.Earlier {
				from = "before " + from
			}
			if !tenancy.Until.IsZero() {
				until = cli.LocalTime(tenancy.Until)
			}
			id, name := tenancy.VM, tenancy.Name
			if id == "" {
				id, name = "-", "(the account)"
			}
			rows = append(rows, []string{id, name, cmp.Or(tenancy.Owner, "-"), list.Some(tenancy.Addresses, 3), from, until})
		}
		if err := t.PrintTable([]string{"ID", "NAME", "OWNER", "ADDRESSES", "FROM", "UNTIL"}, rows); err != nil {
			return err
		}
		if len(rows) == 0 || c.At.Before(out.Since) && !c.At.IsZero() {
			t.Note("who had an address before %s, and no longer then, is not known\n", cli.LocalTime(out.Since))
		}
		return nil
	})
}
