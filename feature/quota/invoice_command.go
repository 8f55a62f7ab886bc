package quota

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

type invoiceCmd struct {
	Month   string `placeholder:"2026-11" help:"The periods that begin in this month. By default, the present periods."`
	Account string `help:"Only this account."`
	CSV     bool   `name:"csv" help:"Print CSV, with exact numbers."`
}

func (c *invoiceCmd) Run(ctx context.Context, t feature.Terminal) error {
	query := url.Values{}
	if c.Month != "" {
		if _, err := time.Parse(monthLayout, c.Month); err != nil {
			return fmt.Errorf("--month %q: want a year and a month, such as 2026-11", c.Month)
		}
		query.Set("month", c.Month)
	}
	if c.Account != "" {
		query.Set("account", c.Account)
	}
	if c.CSV {
		var file bytes.Buffer
		if err := t.Download(ctx, invoicePath+".csv?"+query.Encode(), &file); err != nil {
			return err
		}
		return t.PrintText(file.String())
	}
	lines, err := allLines(ctx, t, query)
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
		rows = append(rows, lines[i].columns())
	}
	head := []string{"ACCOUNT", "VM", "FROM", "UNTIL", "ALLOWANCE", "ADDED", "USED", "EXCESS", "95TH IN/OUT", "INCOMPLETE"}
	return t.PrintTable(head, rows)
}

func allLines(ctx context.Context, t feature.Terminal, query url.Values) ([]invoiceLine, error) {
	lines := []invoiceLine{}
	query.Set("limit", strconv.Itoa(ratedAtOnce))
	for {
		var page wire.Page[invoiceLine]
		if err := t.Get(ctx, invoicePath, query, &page); err != nil {
			return nil, err
		}
		lines = append(lines, page.Items...)
		if page.Next == nil {
			return lines, nil
		}
		query.Set("cursor", *page.Next)
	}
}

func (l *invoiceLine) columns() []string {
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
		unlessZero(l.Added), size(l.Used).String(), unlessZero(l.Excess), percentiles, text.FirstFew(l.Incomplete, 1, "; "),
	}
}
