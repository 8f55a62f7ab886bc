package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

const (
	maxSyncBytes = 16 << 20
	// syncOpBytes is an upper limit for the size of a sync's op in the log, without its note.
	syncOpBytes = 600
)

const syncDescription = "The body has the id, name or address of a VM, or an account, on each line. " +
	"Afterwards exactly these are blocked by the caller for the reason. Blocks of other callers and for other reasons stay as they are. " +
	"Sending the same list again changes nothing, so a retry needs no Idempotency-Key."

type syncInput struct {
	Reason       string    `path:"reason" maxLength:"64" example:"unpaid"`
	DryRun       bool      `query:"dry_run" doc:"true: change nothing and answer with what would happen"`
	Names        string    `query:"names" enum:"vm,prefix,account" doc:"What the lines name. If it is missing, each line can name any of them, and a line that is the name of both a VM and an account is refused"`
	Kind         string    `query:"kind" enum:"drop,reject,redirect" doc:"Kind of all these blocks. If it is missing, new blocks drop, and existing ones keep their kind"`
	Note         string    `query:"note" maxLength:"4096" doc:"Note of all these blocks, for people. If it is missing, existing blocks keep theirs"`
	EndsAt       time.Time `query:"ends_at" doc:"When all these blocks end by themselves. If it is missing, existing blocks keep their end"`
	Duration     string    `query:"duration" maxLength:"32" doc:"Instead of ends_at: how long after its start each new block ends" example:"30d"`
	AllowLifting int       `query:"allow_lifting" minimum:"0" doc:"How many blocks may be lifted even if that is more than half of the caller's blocks for the reason. More are refused, because the list may be empty or cut off by mistake"`
	RawBody      []byte    `contentType:"text/plain"`
}

func (s *Server) addSync(api huma.API, op huma.Operation) {
	op.Description = syncDescription + "\n\n" + op.Description
	op.MaxBodyBytes, op.BodyReadTimeout = maxSyncBytes+1, bulkReadTimeout
	huma.Register(api, op, func(ctx context.Context, in *syncInput) (*stateOutput[wire.SyncResult], error) {
		return s.sync(ctx, in)
	})
	api.OpenAPI().Paths[op.Path].Put.RequestBody.Required = false // the list may be empty
}

// sync adds, changes and lifts blocks, so that the caller's open blocks for a reason are on exactly the targets that the lines name.
func (s *Server) sync(ctx context.Context, in *syncInput) (*stateOutput[wire.SyncResult], error) {
	lines, err := syncLines(in.RawBody)
	if err != nil {
		return nil, err
	}
	like, p := in.block(callerOf(ctx))
	if p != nil {
		return nil, p
	}
	// The changes depend on the present blocks, so they must not be computed from an older state than other nodes have.
	read := ReadInput{Consistency: "strong"}
	if in.DryRun {
		read.Consistency = ""
	}
	v, _, err := s.knownView(ctx, read)
	if err != nil {
		return nil, err
	}
	plan := newSyncPlan(callerOf(ctx), v, in, like)
	for _, l := range lines {
		plan.add(l)
	}
	s.tryAdding(ctx, v, plan.elements)
	plan.lift()
	out := wire.SyncResult{DryRun: in.DryRun, Kept: plan.kept, Results: []wire.BulkResult{}}
	if p := plan.refusal(in.AllowLifting); p != nil {
		if !in.DryRun {
			return nil, p
		}
		out.Problem = p
	}
	index, err := s.syncChanges(ctx, v, in.DryRun, plan.elements, &out)
	if err != nil {
		return nil, err
	}
	return &stateOutput[wire.SyncResult]{ReadHeaders: ReadHeaders{Index: max(index, v.Index())}, Body: out}, nil
}

// syncLine is a line of the body that has text.
type syncLine struct {
	number int // from 1
	text   string
}

// syncLines reads the body. Comments begin with #. Quotation marks around a line are removed, because programs write them in tables with
// one column.
func syncLines(body []byte) (lines []syncLine, err error) {
	plain, err := io.ReadAll(text.NewReader(bytes.NewReader(body)))
	if err != nil {
		return nil, Refuse(wire.CodeMediaType, "the body is not text in UTF-8: %s", err)
	}
	number := 0
	for line := range strings.Lines(string(plain)) {
		number++
		line = text.Trim(line)
		if len(line) > 1 && line[0] == '"' && line[len(line)-1] == '"' {
			line = text.Trim(line[1 : len(line)-1])
		}
		if line != "" && line[0] != '#' {
			lines = append(lines, syncLine{number, line})
		}
	}
	if len(lines) > maxElements {
		return nil, Refuse(wire.CodeTooLarge, "the body has %d lines with text, a request at most %d; nothing was changed",
			len(lines), maxElements)
	}
	return lines, nil
}

// block returns the op for the new blocks of the request, without a target.
func (in *syncInput) block(c *caller) (fsm.AddBlock, *wire.Problem) {
	op, p := addOp(c, &wire.BlockRequest{
		Target: wire.Target{Account: "any"}, Kind: in.Kind, Reason: in.Reason, Note: in.Note, EndsAt: in.EndsAt, Duration: in.Duration,
	})
	if p == nil && in.Duration != "" && !in.EndsAt.IsZero() {
		p = RefuseField("body.duration", in.Duration, "is given together with ends_at; give one of them")
	}
	if p != nil { // the values are in the query
		for i := range p.Errors {
			p.Errors[i].Location = strings.Replace(p.Errors[i].Location, "body.", "query.", 1)
		}
		p.Detail = strings.ReplaceAll(p.Detail, "body.", "query.")
	}
	return op, p
}

// tryAdding finds out which new blocks would be refused, before anything that they replace is lifted.
func (s *Server) tryAdding(ctx context.Context, v *fsm.View, elements []element) {
	var adds []*element
	mistakes := s.newMistakeCheck(ctx, v)
	for i := range elements {
		e := &elements[i]
		op, adding := e.op.(fsm.AddBlock)
		if e.problem != nil || !adding {
			continue
		}
		if e.problem = mistakes.refusal(op, false, e.fields); e.problem != nil {
			continue
		}
		adds = append(adds, e)
	}
	for some := range slices.Chunk(adds, fsm.MaxBatchOps) {
		items, refused := s.tryBatch(ctx, v, each(some, func(e *element) fsm.Op { return e.op }))
		for i, e := range some {
			err := refused
			if err == nil {
				err = items[i].Err
			}
			if err != nil {
				e.problem = Refusal(err, e.fields())
			}
		}
	}
}

// tryBatch returns the results that ops would have.
func (s *Server) tryBatch(ctx context.Context, v *fsm.View, ops []fsm.Op) ([]fsm.Result, *fsm.Error) {
	c := s.command(ctx, "", fsm.Batch{Ops: ops})
	c.Time = s.now()
	res, _ := v.Try(c)
	return res.Items, res.Err
}

// syncChanges makes all changes, if possible in one entry of the log, and adds their results. It returns the log index of the last entry.
// In a dry run it only tries them.
func (s *Server) syncChanges(ctx context.Context, v *fsm.View, dry bool, elements []element, out *wire.SyncResult) (uint64, error) {
	index := uint64(0)
	var todo []*element
	longest := 0
	for i := range elements {
		e := &elements[i]
		e.index = i
		if e.problem != nil {
			out.Refused++
			refused := wire.Outcome{Status: e.problem.Status, Problem: e.problem}
			out.Results = append(out.Results, wire.BulkResult{Index: e.index, Line: e.line, Outcome: refused})
			continue
		}
		todo = append(todo, e)
		longest = max(longest, e.size)
	}
	for some := range slices.Chunk(todo, min(fsm.MaxBatchOps, chunkBytes/(syncOpBytes+longest))) {
		ops := each(some, func(e *element) fsm.Op { return e.op })
		var items []fsm.Result
		if dry {
			var refused *fsm.Error
			if items, refused = s.tryBatch(ctx, v, ops); refused != nil {
				return 0, Refusal(refused, sent{})
			}
		} else {
			res, err := s.commit(ctx, "", fsm.Batch{Ops: ops})
			if err != nil {
				return 0, unfinished(err, index)
			}
			if res.Err != nil {
				return 0, Refusal(res.Err, sent{})
			}
			items, index, v = res.Items, res.Index, s.opts.Backend.View()
		}
		members := s.silence()
		for i, e := range some {
			s.syncResult(ctx, v, e, items[i], members, out)
		}
	}
	return index, nil
}

// unfinished corrects the problem of a commit, which says that nothing was changed, if an earlier commit of the same request was made.
func unfinished(err error, earlier uint64) error {
	if p := problemIn(err); earlier != 0 {
		p.Detail = p.Title + ": a part of the changes is done; send the same request again for the others"
	}
	return err
}

func (s *Server) syncResult(ctx context.Context, v *fsm.View, e *element, item fsm.Result, members []*reply, out *wire.SyncResult) {
	_, lifts := e.op.(fsm.LiftBlock)
	if lifts && item.Err != nil {
		return // somebody else has lifted the block meanwhile
	}
	_, adds := e.op.(fsm.AddBlock)
	switch {
	case item.Err != nil:
		out.Refused++
	case adds:
		out.Blocked++
	case lifts:
		out.Lifted++
	default:
		out.Changed++
	}
	result := wire.BulkResult{Index: e.index, Line: e.line, Outcome: s.outcome(ctx, v, e.op, item, e.fields, members)}
	if result.Status == http.StatusCreated && out.DryRun {
		result.Status = http.StatusOK
	}
	out.Results = append(out.Results, result)
}
