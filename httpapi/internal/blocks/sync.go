package blocks

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	maxSyncBytes = 16 << 20
	// syncWait is how long a sync waits for receipts if the request does not say. Many billing modules give up after 5 s.
	syncWait = 2 * time.Second
)

const syncDescription = "The body has the id, name or address of a VM, or an account, on each line. It can also be a table, see " +
	"docs/reference/billing-api.md. Afterwards exactly these are blocked by the sync for the reason. Blocks of other callers and for " +
	"other reasons stay as they are, and so do those that a person has made by hand. " +
	"Sending the same list again changes nothing, so a retry needs no Idempotency-Key."

type syncInput struct {
	api.WaitInput
	Reason       string    `path:"reason" maxLength:"64" example:"unpaid"`
	DryRun       bool      `query:"dry_run" doc:"true: change nothing and answer with what would happen"`
	Names        string    `query:"names" enum:"vm,prefix,account" doc:"What the lines name. If it is missing, each line can name any of them, and a line that can mean two things is refused"`
	By           string    `query:"by" enum:"id,name,address" doc:"The lines name VMs, and by nothing but this. An id has the hypervisor's prefix: pve-142"`
	Column       string    `query:"column" maxLength:"255" doc:"Column of a table with the names: its name or number. If it is missing, the column is found by its content" example:"vm"`
	OwnerColumn  string    `query:"owner_column" maxLength:"255" doc:"Column with the account of each VM: its name or number. A VM that has another owner is refused" example:"client"`
	Kind         string    `query:"kind" enum:"drop,reject,redirect" doc:"Kind of all these blocks. If it is missing, new blocks drop, and existing ones keep their kind"`
	Note         string    `query:"note" maxLength:"4096" doc:"Note of all these blocks, for people. If it is missing, existing blocks keep theirs"`
	EndsAt       time.Time `query:"ends_at" doc:"When all these blocks end by themselves. If it is missing, existing blocks keep their end"`
	Duration     string    `query:"duration" maxLength:"32" doc:"Instead of ends_at: how long after its start each new block ends" example:"30d"`
	AllowLifting int       `query:"allow_lifting" minimum:"0" doc:"How many blocks may be lifted even if that is more than half of the caller's blocks for the reason. More are refused, because the list may be empty or cut off by mistake"`
	Force        bool      `query:"force" doc:"true: the new blocks may together be on more VMs than the setting max_vms. Only for admins, and not for the reason unpaid"`

	request huma.Context
}

// Resolve keeps the request, so that its body can be read after its parameters were validated.
func (in *syncInput) Resolve(ctx huma.Context) []error {
	in.request = ctx
	return nil
}

type syncOutput struct {
	Status int
	api.ReadHeaders
	Body wire.SyncResult
}

func (s *Resource) syncRoute() api.Route {
	body := func(huma.Registry) *huma.RequestBody { // the list may be empty
		return &huma.RequestBody{Content: map[string]*huma.MediaType{"text/plain": {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}
	}
	return api.NewRoute(api.Operation{Method: http.MethodPut, Path: "/v1/sync/{reason}", ID: "sync-blocks", Scope: fsm.ScopeOperator,
		NoSideEffects: true,
		Summary:       "Block exactly what a list names, for one reason",
		Codes:         []wire.Code{wire.CodeTooMany, wire.CodeConflict},
		Description:   syncDescription, MaxBody: maxSyncBytes},
		s.sync, api.BillingInPart, api.ReadsItself(body))
}

// sync adds, changes and lifts blocks, so that the sync's open blocks for a reason are on exactly the targets that the lines name.
func (s *Resource) sync(ctx context.Context, in *syncInput) (*syncOutput, error) {
	wait, err := api.WaitOf(in.WaitInput)
	if err != nil {
		return nil, err
	}
	like, p := in.block(api.CallerOf(ctx))
	if p == nil {
		p = in.check(api.CallerOf(ctx))
	}
	if p != nil {
		return nil, p
	}
	_ = in.request.SetReadDeadline(time.Now().Add(api.BulkReadTimeout)) // fails only in tests, whose recorder has no deadlines
	sent, done := s.LargeBody(ctx, in.request.BodyReader())
	defer done()
	body, p := readSyncBody(text.NewReader(http.MaxBytesReader(nil, sent, maxSyncBytes)))
	if p != nil {
		return nil, p
	}
	r := &syncRun{s: s, ctx: ctx, in: in, body: body, like: like, out: wire.SyncResult{DryRun: in.DryRun, Results: []wire.BulkResult{}}}
	plan, err := r.run(r.applyList)
	if err != nil {
		return nil, err
	}
	status := http.StatusOK
	if !in.DryRun && !r.confirm(plan, cmp.Or(wait, syncWait)) && wait != 0 {
		status = http.StatusAccepted
	}
	return &syncOutput{status, api.ReadHeaders{Index: r.index}, r.out}, nil
}

// check refuses parameters that contradict each other, and a reason that the caller can't block for.
func (in *syncInput) check(c *api.Caller) *wire.Problem {
	ofVMs := in.Names == "" || in.Names == "vm"
	switch {
	case in.By != "" && !ofVMs:
		return api.RefuseField("query.by", in.By, "is for lists of VMs, and does not go with names=%s", in.Names)
	case in.OwnerColumn != "" && in.By == "" && in.Names != "vm":
		return api.RefuseField("query.owner_column", in.OwnerColumn, "is for lists of VMs; give by=id, by=name or by=address")
	case c.Scope == fsm.ScopeBilling && in.Reason != fsm.ReasonUnpaid:
		return api.NotBillable(c, fsm.ScopeOperator, "path.reason", in.Reason)
	case in.Force && in.Reason == fsm.ReasonUnpaid:
		return api.RefuseField("query.force", true, "does not lift the hourly limit for unpaid; use palisade billing admit after the run")
	case strings.Trim(in.Reason, "abcdefghijklmnopqrstuvwxyz0123456789_-") != "":
		return api.RefuseField("path.reason", in.Reason, "%q has characters other than a-z 0-9 _ -", in.Reason)
	}
	return api.CheckForce(c, in.Force)
}

// block returns the op for the new blocks of the request, without a target.
func (in *syncInput) block(c *api.Caller) (fsm.AddBlock, *wire.Problem) {
	op, p := api.AddOp(c, &wire.BlockRequest{
		Target: wire.Target{Account: "any"}, Kind: in.Kind, Reason: in.Reason, Note: in.Note, EndsAt: in.EndsAt, Duration: in.Duration,
	})
	if p == nil && in.Duration != "" && !in.EndsAt.IsZero() {
		p = api.RefuseField("body.duration", in.Duration, "is given together with ends_at; give one of them")
	}
	if p != nil { // the values are in the query
		for i := range p.Errors {
			p.Errors[i].Location = strings.Replace(p.Errors[i].Location, "body.", "query.", 1)
		}
		p.Detail = strings.ReplaceAll(p.Detail, "body.", "query.")
	}
	return op, p
}
