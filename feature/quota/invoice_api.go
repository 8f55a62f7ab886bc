package quota

import (
	"context"
	"encoding/csv"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

const invoicePath = "/v1/traffic-invoice"

func (a *handlers) invoiceRoutes() []api.Route {
	read := func(path, id, summary string) api.Operation {
		return api.Operation{Method: http.MethodGet, Path: path, ID: id, Summary: summary, Scope: fsm.ScopeViewer, Billing: true}
	}
	return []api.Route{
		api.Handle(read(invoicePath, "traffic-invoice", "List each customer's allowance, traffic and excess, in their own period"), a.invoice),
		api.Stream(api.Streaming{
			Operation:    read(invoicePath+".csv", "traffic-invoice-csv", "Get all lines of the invoice as CSV"),
			Response:     api.Body{Description: "The lines", Types: map[string]any{"text/csv": nil}},
			WriteTimeout: time.Hour,
		}, a.invoiceCSV),
		api.Handle(read("/v1/traffic-usage", "traffic-usage", "List the public traffic of all VMs in a month, for bills"), a.monthUsage),
		a.daysRoute(),
		api.Handle(read(countingPath, "traffic-counting", "Show whether public traffic is counted"), showCounting),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: countingPath, ID: "put-traffic-counting", Summary: "Count public traffic also without a quota",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
		}, putCounting),
	}
}

type invoiceCSVInput struct {
	Month   string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"The periods that begin in it; the present periods if empty"`
	Account string `query:"account" maxLength:"255" doc:"Only the lines of this account"`
}

type invoiceInput struct {
	api.PageInput
	Month   string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"The periods that begin in it; the present periods if empty"`
	Account string `query:"account" maxLength:"255" doc:"Only the lines of this account"`
}

// askForLines returns the chosen lines, sorted. Closed ones have the figures of their statements, the others have no percentiles yet.
func (a *handlers) askForLines(ctx context.Context, f api.Fleet, chosen statements.Selection) []statements.InvoiceLine {
	return a.linesFrom(ctx, f.View(), chosen, stored.Ask(ctx, f, statements.SlowTimeout, statements.AskLines, chosen))
}

func (a *handlers) linesFrom(
	ctx context.Context, view *fsm.View, chosen statements.Selection, answers *stored.Answers[statements.LinesAnswer],
) []statements.InvoiceLine {
	lines := statements.NewLineIndex(view, a.tenancy, chosen).SumLines(answers)
	if chosen.Month == "" {
		return lines
	}
	return statements.ReadClosed(ctx, a.archive, view, chosen).Overlay(lines, chosen.Now)
}

// withPercentiles iterates over the lines, and gives them their percentiles on the way.
func withPercentiles(
	ctx context.Context, f api.Fleet, chosen statements.Selection, lines []statements.InvoiceLine,
) iter.Seq[statements.InvoiceLine] {
	return func(yield func(statements.InvoiceLine) bool) {
		for some := range slices.Chunk(lines, statements.RatedAtOnce) {
			nodes := statements.NodesOf(slices.DeleteFunc(slices.Clone(some), func(l statements.InvoiceLine) bool { return l.Statement > 0 }))
			rates := stored.Ask(ctx, f.Only(nodes), statements.SlowTimeout, statements.AskRates, statements.RatesQuestionFor(chosen, some))
			statements.AddPercentiles(some, rates.Of, chosen.Now)
			for _, line := range some {
				if !yield(line) {
					return
				}
			}
		}
	}
}

func (a *handlers) invoice(ctx context.Context, f api.Fleet, in *invoiceInput) (*feature.Output[wire.Page[statements.InvoiceLine]], error) {
	chosen := statements.Selection{Month: in.Month, Account: in.Account, Now: a.now()}
	cursor := func(l statements.InvoiceLine) string {
		return fmt.Sprintf("%s\x00%s\x00%015d", l.Account, l.VM, l.Start.UnixMilli())
	}
	key := remainderKey{f.Caller(ctx), in.Month, in.Account, in.Cursor}
	if in.Cursor == "" {
		a.remainders.forget(key)
	}
	rest := a.remainders.take(key)
	page, err := api.Paginate(in.PageInput, "invoice", func(after string) iter.Seq[statements.InvoiceLine] {
		if rest == nil {
			answers := stored.Ask(ctx, f, statements.SlowTimeout, statements.AskLines, chosen)
			chosen.Page.First, _, _ = strings.Cut(after, "\x00")
			if after == "" || !a.remainders.hasRoom() { // most callers want only the first page
				chosen.Page = statements.PageRange(answers, chosen.Page.First, in.Limit)
			}
			lines := a.linesFrom(ctx, f.View(), chosen, answers)
			rest = &remainder{chosen, slices.DeleteFunc(lines, func(l statements.InvoiceLine) bool { return cursor(l) <= after })}
		}
		return slices.Values(rest.lines)
	}, cursor, func(l statements.InvoiceLine) statements.InvoiceLine { return l })
	if err != nil {
		return nil, err
	}
	if chosen = rest.chosen; page.Next != nil && chosen.Page.Last == "" {
		key.cursor = *page.Next
		a.remainders.keep(key, &remainder{chosen, rest.lines[len(page.Items):]})
	}
	page.Items = slices.AppendSeq([]statements.InvoiceLine{}, withPercentiles(ctx, f, chosen, page.Items))
	return &feature.Output[wire.Page[statements.InvoiceLine]]{Body: page}, nil
}

func (a *handlers) invoiceCSV(ctx context.Context, f api.Fleet, in *invoiceCSVInput, w http.ResponseWriter, _ *http.Request) error {
	chosen := statements.Selection{Month: in.Month, Account: in.Account, Now: a.now()}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	out := csv.NewWriter(w)
	defer out.Flush()
	_ = out.Write(strings.Fields(lineColumns + " statement corrected_by")) // the next write fails too
	for line := range withPercentiles(ctx, f, chosen, a.askForLines(ctx, f, chosen)) {
		if out.Write(append(lineCells(&line.Figures), numberText(line.Statement), numberText(line.CorrectedBy...))) != nil {
			break // the caller has gone
		}
	}
	return nil
}

// lineColumns names the cells of a line in CSV.
const lineColumns = "account vm name period_start period_end counts allowance added used excess bytes_in bytes_out p95_in p95_out " +
	"incomplete also_in_account waived_in waived_out also_in_account_in also_in_account_out " + statements.PercentileColumns

func lineCells(l *bill.Figures) []string {
	cells := []string{
		text.SpreadsheetCell(l.Account), text.SpreadsheetCell(l.VM), text.SpreadsheetCell(l.Name),
		l.Start.Format(time.RFC3339), l.End.Format(time.RFC3339), l.Counts,
	}
	for _, number := range []*uint64{&l.Allowance, &l.Added, &l.Used, &l.Excess, &l.In, &l.Out, l.In95, l.Out95} {
		cell := ""
		if number != nil {
			cell = strconv.FormatUint(*number, 10)
		}
		cells = append(cells, cell)
	}
	cells = append(cells, strconv.FormatBool(len(l.Incomplete) > 0), strconv.FormatBool(l.AlsoInAccount))
	for _, bytes := range []uint64{l.WaivedIn, l.WaivedOut, l.AlsoIn, l.AlsoOut} {
		cells = append(cells, strconv.FormatUint(bytes, 10))
	}
	return append(cells, statements.Percentiles(l.Percentiles).Cells()...)
}
