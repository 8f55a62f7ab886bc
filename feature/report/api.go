package report

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const settingsPath = "/v1/report-settings"

func (d *desk) routes() []api.Route {
	post := func(path, id, summary string) api.Operation {
		return api.Operation{
			Method: http.MethodPost, Path: path, ID: id, Summary: summary, Scope: fsm.ScopeOperator,
			Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade},
		}
	}
	return []api.Route{
		api.Stream(api.Streaming{
			Operation: api.Operation{
				Method: http.MethodPost, Path: "/v1/reports", ID: "add-report", Summary: "Submit an abuse report", Scope: fsm.ScopeReporter,
				MaxBody: parse.MaxBytes, Codes: []wire.Code{wire.CodeTooManyReports, wire.CodeUpgrade},
			},
			Request: api.Body{Description: "A mail, XARF, or lines of a log", Types: map[string]any{"application/octet-stream": nil}},
			Response: api.Body{
				Description: "The report is stored. The role reporter gets only its id", Types: map[string]any{"application/json": takenReport{}},
			},
			ReadTimeout: addTimeout, WriteTimeout: addTimeout, // both include the wait for other mails
		}, d.add),
		api.Get("/v1/reports", "list-reports", "List abuse reports, the newest first", fsm.ScopeOperator, list),
		api.Get("/v1/reports/{id}", "get-report", "Show an abuse report with its text", fsm.ScopeOperator, show, wire.CodeNotFound),
		originalRoute(),
		api.Handle(post("/v1/reports/{id}/assign", "assign-report", "Say which address and time a report is about, and check it"), assign),
		api.Handle(post("/v1/reports/{id}/dismiss", "dismiss-report", "Say that nothing has to be done about a report"), dismiss),
		api.Handle(post("/v1/incidents/{id}/confirm", "confirm-case", "Confirm a case that no measurement has confirmed: its policy follows"),
			confirmCase),
		api.Handle(post("/v1/incidents/{id}/close", "close-case", "Close a case; the blocks of its policy end by themselves"),
			d.closeCase),
		api.Get("/v1/incidents/{id}/urls", "get-case-urls", "List the URLs that the customer is shown once a case is confirmed",
			fsm.ScopeOperator, showURLs, wire.CodeNotFound),
		api.Get(settingsPath, "report-settings", "Show how long reports are kept, and when their cases are closed", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[reportSettings], error) {
				return &feature.Output[reportSettings]{Body: settingsOf(f.View())}, nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodPatch, Path: settingsPath, ID: "patch-report-settings", Scope: fsm.ScopeAdmin,
			Summary: "Set how long reports are kept, and when their cases are closed", Codes: []wire.Code{wire.CodeUpgrade},
		}, putSettings),
	}
}

// takenReport is the answer to a new report.
type takenReport struct {
	ID     string              `json:"id"`
	Report *record.AbuseReport `json:"report,omitempty" doc:"Of a table, the report about its first address. Missing for the role reporter, which must not learn who has an address"`
}

// leaderOf returns the leader, if the fleet can take reports now.
func leaderOf(ctx context.Context, f api.Fleet) (string, error) {
	if _, err := f.ReadStrong(ctx); err != nil { // an old state may not know that a VM was sold
		return "", err
	}
	return f.Leader(), nil
}

func (d *desk) add(ctx context.Context, f api.Fleet, _ *struct{}, w http.ResponseWriter, r *http.Request) (err error) {
	id, empty := unknownMail, false
	defer func() {
		if err == nil {
			d.store.overflow.recordAccepted(id)
		} else if !empty {
			d.store.overflow.recordDeferred(id)
		}
	}()
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	data, err := readBody(w, r)
	if problem := api.BodyFault(err); problem != nil {
		return problem
	} else if err != nil {
		return err
	}
	id, empty = idOf(parse.WithoutEnvelope(data)), len(bytes.TrimSpace(data)) == 0
	leader, err := leaderOf(ctx, f)
	if err != nil {
		return err
	}
	audit := sync.OnceValue(func() error { return f.Record(ctx, "") })
	byStaff := f.Needs(ctx, fsm.ScopeOperator, "") == nil
	report, err := d.take(ctx, data, submission{id: id, leader: leader, byStaff: byStaff, audit: audit})
	if err != nil {
		return err
	}
	out := takenReport{ID: report.ID}
	if byStaff {
		out.Report = &report
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out) // the report is stored, even if the caller has gone
	return nil
}

type idInput struct {
	ID string `path:"id" maxLength:"255"`
}

// assignment is the body of POST /v1/reports/{id}/assign.
type assignment struct {
	Address string    `json:"address" maxLength:"64" example:"192.0.2.7"`
	At      time.Time `json:"at" doc:"When the abuse happened"`
	Kind    string    `json:"kind,omitempty" enum:"guessing,mail,scan,flood,phishing,malware,copyright,child_abuse,other" doc:"By default as the report was read"`
}

type assignInput struct {
	ID   string `path:"id" maxLength:"255"`
	Body assignment
}

func assign(ctx context.Context, f api.Fleet, in *assignInput) (*feature.Output[record.AbuseReport], error) {
	address, err := netip.ParseAddr(in.Body.Address)
	if err != nil {
		return nil, api.RefuseField("body.address", in.Body.Address, "is not one IPv4 or IPv6 address")
	}
	return decide(ctx, f, decision{ID: in.ID, Address: address.Unmap(), At: in.Body.At, Kind: in.Body.Kind})
}

func dismiss(ctx context.Context, f api.Fleet, in *idInput) (*feature.Output[record.AbuseReport], error) {
	return decide(ctx, f, decision{ID: in.ID})
}

// decide passes a decision to each node that has the report. A mail server may have handed it to two.
func decide(ctx context.Context, f api.Fleet, q decision) (out *feature.Output[record.AbuseReport], err error) {
	if q.Leader, err = leaderOf(ctx, f); err != nil {
		return nil, err
	}
	copies, err := find(ctx, f, q.ID)
	q.By = f.Caller(ctx)
	for _, r := range copies {
		if refused := adminsOnly(ctx, f, kindOfCase(r.Kind)); refused != nil {
			return nil, refused
		}
		if err := f.Record(ctx, "report of the kind "+r.Kind); err != nil {
			return nil, err
		}
		q.Origin = r.origin
		answer, err := api.AskOneFor(ctx, f, askTimeout+fileTimeout, askDecide, q, r.holder)
		switch {
		case err != nil || answer == nil || answer.Report == nil && answer.Problem == nil:
			return nil, api.Refuse(wire.CodeNotReady, "%s, which keeps the report, did not answer; try again", r.holder)
		case answer.Problem != nil:
			return nil, answer.Problem
		}
		out = &feature.Output[record.AbuseReport]{Body: *answer.Report}
	}
	return out, err
}

// adminsOnly refuses a decision about child abuse by somebody who can't read the notice.
func adminsOnly(ctx context.Context, f api.Fleet, kind string) *wire.Problem {
	if !isUrgentCase(kind) {
		return nil
	}
	return f.Needs(ctx, fsm.ScopeAdmin, "to decide about a notice of child abuse")
}
