package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
)

type usageCmd struct {
	Month   string `placeholder:"2026-12" help:"In UTC; the present month by default."`
	Account string `placeholder:"ID" help:"Only apps of this account."`
	Hosts   bool   `help:"Show what ran on each app host, for its owner."`
}

func (c *usageCmd) Run(ctx context.Context, t console.Terminal) error {
	query := map[string]string{"month": c.Month, "account": c.Account}
	return console.Show(ctx, t, "/v1/app-usage", query, func(all *apitypes.UsageList) error {
		head := []string{"ACCOUNT", "APP", "CORE-HOURS", "GIB-HOURS", "SENT"}
		row := func(u *apitypes.UsedThere) []string { return []string{u.Account, u.App} }
		if c.Hosts {
			head = append([]string{"OWNER", "HOST", "NAME"}, head[1:]...)
			row = func(u *apitypes.UsedThere) []string { return []string{u.Owner, u.Host, u.HostName, u.App} }
		}
		var rows [][]string
		var sums []hostapi.Usage
		for i := range all.Items {
			cells := row(&all.Items[i])
			n := slices.IndexFunc(rows, func(r []string) bool { return slices.Equal(r, cells) })
			if n < 0 {
				n = len(rows)
				rows, sums = append(rows, cells), append(sums, hostapi.Usage{})
			}
			sums[n].Add(all.Items[i].Usage)
		}
		for n, u := range sums {
			rows[n] = append(rows[n], host.UsageTexts(u)...)
		}
		if c.Hosts {
			slices.SortFunc(rows, slices.Compare)
		}
		t.Note("%s, in UTC\n", all.Month)
		return t.PrintTable(head, rows)
	})
}

// usageText returns usage as one line of text, "" if there is none.
func usageText(u *hostapi.Usage) string {
	if u == nil {
		return ""
	}
	texts := host.UsageTexts(*u)
	return fmt.Sprintf("%s core-hours, %s GiB-hours of memory, %s sent", texts[0], texts[1], texts[2])
}
