package blocks

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/httpapi/wire"
)

type reconcileInput struct {
	api.WaitInput
	QueriedAt     time.Time `query:"queried_at" required:"true" doc:"The time just before the services were read, with fractions of a second. An older state never replaces a newer one"`
	By            string    `query:"by" required:"true" enum:"id,name,address" doc:"How the services name their VMs"`
	Format        string    `query:"format" enum:"jsonl,table" doc:"Of the body, whatever its Content-Type is. If it is missing, the body has JSON lines"`
	Complete      bool      `query:"complete" doc:"true: these are all active and suspended services"`
	Kind          string    `query:"kind" enum:"drop,reject,redirect" doc:"Kind of the blocks. If it is missing, new blocks drop, and existing ones keep their kind"`
	KeepDebtors   bool      `query:"keep_debtors_blocked" doc:"false: a blocked service that ends is unblocked. If it is missing, the block stays while the VM exists"`
	SetOwners     bool      `query:"set_owners" doc:"true: the client of a service becomes the owner of its VM, unless the platform or staff have named another. With by=name, only if an admin trusts the caller's names"`
	AllowLifting  int       `query:"allow_lifting" minimum:"0" doc:"How many blocks on VMs without a service may be lifted even if they are more than half of the caller's. For a table, how many blocks its missing rows may lift at all"`
	AssumedPrefix string    `query:"assumed_prefix" maxLength:"64" doc:"The prefix that the caller has put before VM numbers by default. If the fleet has several for that hypervisor, no service gets a new VM"`
	DryRun        bool      `query:"dry_run" doc:"true: change nothing and answer with what would happen"`

	request huma.Context
}

// Resolve keeps the request, so that its body can be read after its parameters were validated. It also fills in a default.
func (in *reconcileInput) Resolve(ctx huma.Context) []error {
	in.request = ctx
	in.KeepDebtors = in.KeepDebtors || ctx.Query("keep_debtors_blocked") == ""
	return nil
}

type reconcileOutput struct {
	Status int
	api.ReadHeaders
	Body services.ReconcileResult
}

func (s *Resource) reconcileRoute() api.Route {
	body := func(schemas huma.Registry) *huma.RequestBody {
		line := schemas.Schema(reflect.TypeFor[services.ReportedService](), true, "")
		return &huma.RequestBody{Content: map[string]*huma.MediaType{
			"application/x-ndjson": {Schema: line}, "text/csv": {Schema: &huma.Schema{Type: "string", Format: "binary"}},
		}}
	}
	return api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/billing/services", ID: "reconcile-services",
		Scope:   fsm.ScopeOperator,
		Summary: "Block the VMs of suspended services, and unblock those of active ones",
		Description: "The body has one service on each line, as JSON or as the row of a table; see docs/reference/billing-api.md. " +
			"A line with a problem affects no other. A retry needs no Idempotency-Key.",
		Codes: []wire.Code{wire.CodeConflict, wire.CodeUpgrade}, MaxBody: maxSyncBytes, NoSideEffects: true},
		s.reconcile, api.BillingInPart, api.ReadsItself(body))
}

// reconcile makes the caller's blocks for the reason unpaid agree with the states of its services.
func (s *Resource) reconcile(ctx context.Context, in *reconcileInput) (*reconcileOutput, error) {
	wait, err := api.WaitOf(in.WaitInput)
	if err != nil {
		return nil, err
	}
	options := &syncInput{Reason: fsm.ReasonUnpaid, By: in.By, Kind: in.Kind, DryRun: in.DryRun}
	like, p := options.block(api.CallerOf(ctx))
	if p = cmp.Or(p, api.CheckTime("query.queried_at", in.QueriedAt)); p != nil {
		return nil, p
	}
	_ = in.request.SetReadDeadline(time.Now().Add(api.BulkReadTimeout)) // fails only in tests, whose recorder has no deadlines
	sent, done := s.LargeBody(ctx, in.request.BodyReader())
	defer done()
	body, err := io.ReadAll(http.MaxBytesReader(nil, sent, maxSyncBytes))
	if err != nil {
		return nil, api.ReadFault(err)
	}
	run := &syncRun{s: s, ctx: ctx, in: options, like: like, out: wire.SyncResult{DryRun: in.DryRun, Results: []wire.BulkResult{}}}
	r := newReconcileRun(run, &services.Report{
		QueriedAt: in.QueriedAt, Complete: in.Complete, ByName: in.By == "name", SetOwners: in.SetOwners,
		KeepDebtors: in.KeepDebtors, AllowLifting: in.AllowLifting, AssumedPrefix: in.AssumedPrefix,
	})
	read := r.readLines
	if in.Format == "table" {
		read = r.readTable
	}
	if err := read(body); err != nil {
		return nil, err
	}
	changes, err := r.run(r.applyReport)
	if err != nil {
		return nil, err
	}
	status := http.StatusOK
	if !in.DryRun && !r.confirm(changes, cmp.Or(wait, syncWait)) && wait != 0 {
		status = http.StatusAccepted
	}
	return &reconcileOutput{status, api.ReadHeaders{Index: r.index}, r.result()}, nil
}
