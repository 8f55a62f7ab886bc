package quota

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type invoiceCmd struct {
	Month   string `placeholder:"2026-11" help:"The periods that begin in this month. By default, the present periods."`
	Account string `help:"Only this account."`
	CSV     bool   `name:"csv" help:"Print CSV, with exact numbers."`
}

func linesQuery(month, account string) (url.Values, error) {
	query := url.Values{}
	if month != "" {
		if _, err := time.Parse(statements.MonthLayout, month); err != nil {
			return nil, fmt.Errorf("--month %q: want a year and a month, such as 2026-11", month)
		}
		query.Set("month", month)
	}
	if account != "" {
		query.Set("account", account)
	}
	return query, nil
}

func printCSV(ctx context.Context, t console.Terminal, path string, query url.Values) error {
	var file bytes.Buffer
	if err := t.Download(ctx, path+".csv?"+query.Encode(), &file); err != nil {
		return err
	}
	return t.PrintText(file.String())
}

func (c *invoiceCmd) Run(ctx context.Context, t console.Terminal) error {
	query, err := linesQuery(c.Month, c.Account)
	if err != nil {
		return err
	}
	if c.CSV {
		return printCSV(ctx, t, invoicePath, query)
	}
	lines, err := allPages[statements.InvoiceLine](ctx, t, invoicePath, query)
	if err != nil {
		return err
	}
	var counting trafficCounting
	if t.Get(ctx, countingPath, nil, &counting) == nil && !counting.Now {
		t.Note("traffic is not counted now; to begin: palisade quota count on\n")
	}
	if t.JSON() {
		return t.PrintJSON(lines)
	}
	var rows [][]string
	for i := range lines {
		statement := numberText(lines[i].Statement)
		if len(lines[i].CorrectedBy) > 0 {
			statement += ", corrected by " + numberText(lines[i].CorrectedBy...)
		}
		rows = append(rows, append(tableRow(&lines[i].Figures), statement))
	}
	return t.PrintTable(append(lineHeadings(), "STATEMENT"), rows)
}

func lineHeadings() []string {
	return []string{"ACCOUNT", "VM", "FROM", "UNTIL", "ALLOWANCE", "ADDED", "USED", "EXCESS", "WAIVED", "95TH IN/OUT", "INCOMPLETE"}
}

func allPages[T any](ctx context.Context, t console.Terminal, path string, query url.Values) ([]T, error) {
	lines := []T{}
	query.Set("limit", strconv.Itoa(statements.RatedAtOnce))
	for {
		var page wire.Page[T]
		if err := t.Get(ctx, path, query, &page); err != nil {
			return nil, err
		}
		lines = append(lines, page.Items...)
		if page.Next == nil {
			return lines, nil
		}
		query.Set("cursor", *page.Next)
	}
}

func tableRow(l *bill.Figures) []string {
	unlessZero := func(bytes uint64) string {
		if bytes == 0 {
			return ""
		}
		return size(bytes).String()
	}
	percentiles := "unknown"
	if l.In95 != nil && l.Out95 != nil {
		percentiles = fmt.Sprintf("%.2f/%.2f Mbit/s", float64(*l.In95)/1e6, float64(*l.Out95)/1e6)
	}
	vm := cmp.Or(l.Name, l.VM)
	if l.AlsoInAccount {
		vm += " (also in its account)"
	}
	return []string{
		l.Account, vm, l.Start.Format(time.DateOnly), l.End.Format(time.DateOnly), unlessZero(l.Allowance),
		unlessZero(l.Added), size(l.Used).String(), unlessZero(l.Excess), unlessZero(l.WaivedIn + l.WaivedOut), percentiles,
		text.FirstFew(l.Incomplete, 1, "; "),
	}
}
