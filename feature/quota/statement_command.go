package quota

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/internal/util/console"
)

type statementsCmd struct {
	Month   string `placeholder:"2026-11" help:"Only for the periods that begin in this month."`
	Account string `help:"Only this account."`
	After   uint64 `placeholder:"NUMBER" help:"Only statements with a higher number."`
	CSV     bool   `name:"csv" help:"Print CSV, with exact numbers."`
}

func (c *statementsCmd) Run(ctx context.Context, t console.Terminal) error {
	query, err := linesQuery(c.Month, c.Account)
	if err != nil {
		return err
	}
	if c.After > 0 {
		query.Set("after", numberText(c.After))
	}
	if c.CSV {
		return printCSV(ctx, t, statementsPath, query)
	}
	all, err := allPages[statements.TrafficStatement](ctx, t, statementsPath, query)
	if err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(all)
	}
	if len(all) == 0 {
		t.Note("a statement follows one to two hours after its period; for running periods: palisade invoice\n")
	}
	var rows [][]string
	for i := range all {
		rows = append(rows, slices.Concat([]string{numberText(all[i].Number), numberText(all[i].Corrects)}, tableRow(&all[i].Figures)))
	}
	return t.PrintTable(slices.Concat([]string{"NUMBER", "CORRECTS"}, lineHeadings()), rows)
}

type changesCmd struct{ whose }

func (c *changesCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, c.path()+"/changes", nil, func(changes *quotaChanges) error {
		var rows [][]string
		for _, e := range changes.Items {
			since := ""
			if e.Purchase != nil {
				e.Since = e.Purchase.At
			}
			if !e.Since.IsZero() {
				since = e.Since.Format(time.RFC3339)
			}
			rows = append(rows, []string{e.At.Format(time.RFC3339), e.Event, e.Account, since, entryDetails(&e)})
		}
		return t.PrintTable([]string{"TIME", "EVENT", "ACCOUNT", "EFFECTIVE", "DETAILS"}, rows)
	})
}

func entryDetails(e *state.JournalEntry) string {
	if t := e.Terms; t != nil {
		return fmt.Sprintf("%v, counts %s, day %d %s, then %s", size(t.Bytes), t.Counts, t.Day, cmp.Or(t.Zone, "UTC"), t.ThenText())
	}
	if e.Purchase != nil {
		return strings.TrimSpace(size(e.Purchase.Bytes).String() + " " + e.Purchase.Reference)
	}
	var vms []string
	for _, s := range e.Sources {
		vms = append(vms, "VM "+s.VM)
	}
	return strings.Join(slices.Compact(vms), ", ")
}
