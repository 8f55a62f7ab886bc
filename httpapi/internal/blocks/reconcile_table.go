package blocks

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// readLines takes the report's services from JSON lines.
func (r *reconcileRun) readLines(raw []byte) (err error) {
	body := string(raw)
	first, _, _ := strings.Cut(body, "\n")
	if !strings.Contains(first, "{") && services.IsHeader(filledCells(first)) {
		return api.RefuseField("body", nil, "line 1 is the header of a table, which needs format=table; nothing was changed")
	}
	if r.report.Services, err = services.Parse(body); err != nil {
		return api.RefuseField("body", nil, "%s", err)
	}
	return nil
}

// readTable takes the report's services from a table. The refusal of a complete one is stored, so that status shows a broken export.
func (r *reconcileRun) readTable(body []byte) error {
	refusal := withEncodingHint(r.parseTable(body), body)
	if refusal == nil {
		return nil
	}
	if r.report.Complete && !r.in.DryRun {
		_, _ = r.run(func(plan *syncPlan) error { return r.record(plan.state, nil, refusal.Detail) }) // the refusal matters more to the caller
	}
	return refusal
}

func (r *reconcileRun) parseTable(raw []byte) *wire.Problem {
	// mysql -B escapes only the LF of a cell's CR LF. The CR would end the row.
	raw = bytes.ReplaceAll(raw, []byte("\r\\n"), []byte(` \n`))
	// Other columns have customers' names, whose encoding must not keep payments from applying.
	body, p := readSyncBody(text.NewLenientReader(bytes.NewReader(raw)))
	if p != nil {
		return p
	}
	if body, r.out.Titles, p = fromHeader(body); p != nil {
		return p
	}
	t := table.Read(body, func(string) bool { return false })
	if t.Header == nil {
		t.TakeHeader()
	}
	unterminated := false
	for _, row := range t.Rows {
		if line := text.Trim(row.Text); isErrorMessage(line) && len(t.Cells(nil, row)) < len(t.Cells(nil, *t.Header)) {
			return errorMessageIn(row.Line, line)
		}
		unterminated = strings.HasSuffix(body, row.Text) && !strings.HasSuffix(body, "\n")
	}
	parsed, err := services.ParseTable(t, unterminated)
	switch {
	case err != nil:
		return api.RefuseField("body", nil, "%s; nothing was changed", err)
	case r.report.SetOwners && !parsed.HasAccounts:
		return api.RefuseField("query.set_owners", true, "needs a column that is called account; nothing was changed")
	}
	r.report.Table, r.report.Services = parsed, parsed.Services
	return nil
}

// fromHeader empties the lines above the header of a table of services, and returns those with text as its titles.
func fromHeader(body string) (rest string, titles []string, p *wire.Problem) {
	offset, number := 0, 0
	for line := range strings.Lines(body) {
		trimmed := text.Trim(line)
		cells := filledCells(trimmed)
		switch {
		case len(cells) == 0, !table.IsRow(trimmed):
		case isErrorMessage(trimmed):
			return "", nil, errorMessageIn(number+1, trimmed)
		case services.IsHeader(cells):
			return strings.Repeat("\n", number) + body[offset:], titles, nil // the rows keep their numbers
		case len(titles) == maxTitles:
			return "", nil, noHeader(titles[0])
		default:
			titles = append(titles, fmt.Sprint(api.Echo(trimmed)))
		}
		offset, number = offset+len(line), number+1
	}
	if titles == nil {
		return "", nil, api.RefuseField("body", nil, "the table is empty, so its query may have failed; nothing was changed")
	}
	return "", nil, noHeader(titles[0])
}

func noHeader(first string) *wire.Problem {
	return api.RefuseField("body", nil, "the table must begin with a header like service,account,vm,state,addresses, and begins with %q; "+
		"nothing was changed", first)
}
