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
	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const statementsPath = "/v1/traffic-statements"

func (a *handlers) statementRoutes() []api.Route {
	read := func(below, id, summary string, codes ...wire.Code) api.Operation {
		return api.Operation{
			Method: http.MethodGet, Path: statementsPath + below, ID: id, Summary: summary, Scope: fsm.ScopeViewer, Billing: true,
			Codes: append(codes, wire.CodeNotReady),
		}
	}
	return []api.Route{
		api.Handle(read("", "list-traffic-statements", "List the statements of ended periods and their corrections"), a.listStatements),
		api.Handle(read("/{number}", "get-traffic-statement", "Show a statement", wire.CodeNotFound), a.getStatement),
		api.Stream(api.Streaming{
			Operation:    read(".csv", "traffic-statements-csv", "Get statements as CSV"),
			Response:     api.Body{Description: "The statements", Types: map[string]any{"text/csv": nil}},
			WriteTimeout: time.Hour,
		}, a.statementsCSV),
	}
}

type statementFilter struct {
	Month   string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"Only for the periods that begin in it"`
	Account string `query:"account" maxLength:"255" doc:"Only those of this account"`
	After   uint64 `query:"after" doc:"Only those with a higher number"`
}

type statementsInput struct {
	api.PageInput
	Month   string `query:"month" pattern:"^[0-9]{4}-(0[1-9]|1[0-2])$" example:"2026-11" doc:"Only for the periods that begin in it"`
	Account string `query:"account" maxLength:"255" doc:"Only those of this account"`
	After   uint64 `query:"after" doc:"Only those with a higher number"`
}

// statements iterates by number. It ends with an error at a batch that can't be read, so that a billing system never skips a statement.
func (a *handlers) statements(ctx context.Context, view *fsm.View, filter statementFilter) iter.Seq2[*statements.TrafficStatement, error] {
	return func(yield func(*statements.TrafficStatement, error) bool) {
		reader, accounts := a.archive.Reader(), statements.AccountRange{First: filter.Account, Last: filter.Account}
		for _, b := range archive.Batches(view, filter.Month) {
			if b.Last() <= filter.After || !accounts.Overlaps(b.FirstAccount, b.LastAccount) {
				continue
			}
			content, err := reader.Read(ctx, &b)
			if err != nil {
				yield(nil, api.Refuse(wire.CodeNotReady, "%v; start the nodes that are down, or list those after %d", err, b.Last()))
				return
			}
			for i := range content.Statements {
				s := &content.Statements[i].TrafficStatement
				s.Key = s.Line().Hash()
				if s.Number > filter.After && accounts.Overlaps(s.Account, s.Account) && !yield(s, nil) {
					return
				}
			}
		}
	}
}

func (a *handlers) listStatements(ctx context.Context, f api.Fleet, in *statementsInput) (*statementsOutput, error) {
	var failed error
	list := func(cursor string) iter.Seq[*statements.TrafficStatement] {
		after, _ := strconv.ParseUint(cursor, 10, 64) // it is empty for the first page
		return func(yield func(*statements.TrafficStatement) bool) {
			for s, err := range a.statements(ctx, f.View(), statementFilter{in.Month, in.Account, max(in.After, after)}) {
				failed = err
				if err != nil || !yield(s) {
					return
				}
			}
		}
	}
	number := func(s *statements.TrafficStatement) string { return strconv.FormatUint(s.Number, 10) }
	page, err := api.Paginate(in.PageInput, "statements", list, number,
		func(s *statements.TrafficStatement) statements.TrafficStatement { return *s })
	if failed != nil {
		return nil, failed
	}
	return &statementsOutput{Body: page}, err
}

type statementsOutput = feature.Output[wire.Page[statements.TrafficStatement]]

type statementInput struct {
	Number uint64 `path:"number" minimum:"1"`
}

func (a *handlers) getStatement(ctx context.Context, f api.Fleet, in *statementInput) (*feature.Output[statements.TrafficStatement],
	error) {
	for s, err := range a.statements(ctx, f.View(), statementFilter{After: in.Number - 1}) {
		if err != nil {
			return nil, err
		}
		if s.Number == in.Number {
			return &feature.Output[statements.TrafficStatement]{Body: *s}, nil
		}
		if s.Number > in.Number {
			break
		}
	}
	return nil, api.Refuse(wire.CodeNotFound, "there is no statement %d", in.Number)
}

// statementsCSV builds the whole answer first, because a file that ends early would look complete.
func (a *handlers) statementsCSV(ctx context.Context, f api.Fleet, in *statementFilter, w http.ResponseWriter, _ *http.Request) error {
	var file strings.Builder
	out := csv.NewWriter(&file)
	_ = out.Write(strings.Fields("number corrects closed_at used_change excess_change " + lineColumns + " key")) // a Builder takes all
	for s, err := range a.statements(ctx, f.View(), *in) {
		if err != nil {
			return err
		}
		_ = out.Write(slices.Concat([]string{
			numberText(s.Number), numberText(s.Corrects), s.ClosedAt.Format(time.RFC3339),
			strconv.FormatInt(s.UsedChange, 10), strconv.FormatInt(s.ExcessChange, 10),
		}, lineCells(&s.Figures), []string{s.Key}))
	}
	out.Flush()
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	fmt.Fprint(w, file.String())
	return nil
}

// numberText lists numbers of statements. 0 is no statement.
func numberText(numbers ...uint64) string {
	var texts []string
	for _, n := range numbers {
		if n > 0 {
			texts = append(texts, strconv.FormatUint(n, 10))
		}
	}
	return strings.Join(texts, " ")
}

type quotaChanges struct {
	Items []state.JournalEntry `json:"items" nullable:"false" doc:"The oldest first"`
}

// changes also answers for a deleted VM, by its id.
func (a *handlers) changes(_ context.Context, f api.Fleet, in *idInput) (*feature.Output[quotaChanges], error) {
	js, id := state.NewJournals(f.View(), a.tenancy, a.now()), string(in.ID)
	if state.VMOf(id) == "" || js.Recorded(id).Stored == 0 {
		q, err := in.ID.find(f, js.View)
		if err != nil {
			return nil, err
		}
		id = q.ID
	}
	entries := js.UpToDate(id).Entries
	if len(entries) == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "%s has never had a quota", api.Echo(string(in.ID)))
	}
	return &feature.Output[quotaChanges]{Body: quotaChanges{entries}}, nil
}
