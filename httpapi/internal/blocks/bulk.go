package blocks

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
	"github.com/klauspost/compress/s2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	bulkWriteTimeout = 2 * time.Minute // until the answer is sent
	// ChunkOps limits a chunk, which is one entry of the log. Chunks are small, so that other writes get a turn between them.
	ChunkOps   = 2_500
	chunkBytes = 4 << 20
	// An atomic request is one entry, whatever its size.
	atomicBytes = 8_000_000
	// MaxElements limits a request, whose answer is kept in memory until the end.
	MaxElements = 100_000
	// MaxBulkKey limits the idempotency key, which needs room for the number of a chunk.
	MaxBulkKey = 240

	answerBlockBytes = 64 << 10 // the answer is compressed in blocks of this size
)

type bulkInput struct {
	api.WriteInput
	Atomic      bool   `query:"atomic" doc:"true: all elements or none, in one commit; at most 10,000 elements and 8 MB"`
	Force       bool   `query:"force" doc:"true: the new blocks may together be on more VMs than the setting max_vms. Only for admins"`
	ContentType string `header:"Content-Type" doc:"application/jsonl, application/x-ndjson or application/json"`
}

func (s *Resource) bulkRoute() api.Route {
	const decoderKey = "decoder" // in huma.Operation.Metadata
	describe := func(schemas huma.Registry, op *huma.Operation) {
		result := schemas.Schema(reflect.TypeFor[wire.BulkResult](), true, "BulkResult")
		op.Responses["200"] = &huma.Response{Description: "One BulkResult for each element",
			Content: map[string]*huma.MediaType{api.JSONLines: {Schema: result}}}
		aborted := op.Responses["409"]
		aborted.Description += "; with atomic=true as a BulkResult for each element"
		aborted.Content[api.JSONLines] = &huma.MediaType{Schema: result}
		op.Metadata[decoderKey] = newBulkDecoder(op, schemas)
	}
	body := func(schemas huma.Registry) *huma.RequestBody {
		element := schemas.Schema(reflect.TypeFor[wire.BulkOp](), true, "BulkOp")
		return &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{api.JSONLines: {Schema: element}}}
	}
	answer := func(ctx context.Context, in *bulkInput) (*api.Raw, error) {
		if err := in.check(); err != nil {
			return nil, err
		}
		if p := api.CheckForce(api.CallerOf(ctx), in.Force); p != nil {
			return nil, p
		}
		return &api.Raw{Body: func(c huma.Context) {
			r, w := humachi.Unwrap(c)
			s.bulk(ctx, w, r, in, c.Operation().Metadata[decoderKey].(*bulkDecoder))
		}}, nil
	}
	return api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/blocks/bulk", ID: "bulk-blocks", Scope: fsm.ScopeOperator,
		Summary: "Add, lift and change thousands of blocks",
		Codes:   []wire.Code{wire.CodeAborted}, MaxBody: s.Opts.MaxBulkBytes,
		Description: "The body is one JSON object on each line: {\"add\":{…}} or just the body of POST /v1/blocks, {\"lift\":{\"id\":…}}, " +
			"{\"lift\":{\"target\":{…},\"reason\":…}} or {\"patch\":{\"id\":…,…}}. The response has a BulkResult on each line, in the same order: " +
			"every element is done or refused by itself, in commits of up to 2,500. With atomic=true all are done, or none and the response is 409. " +
			"If the new blocks together are on more VMs than the setting max_vms, all elements except lifts are refused. " +
			"If a commit fails, the elements after it are not tried; the same request with the same Idempotency-Key goes on where it stopped."},
		answer, api.BillingInPart, api.Documented(describe), api.ReadsItself(body))
}

func checkBulkKey(key string) error {
	if len(key) > MaxBulkKey {
		return api.RefuseField("header.Idempotency-Key", key, "has %d bytes; of a bulk request at most %d are allowed", len(key), MaxBulkKey)
	}
	if p := api.CheckKey(key); p != nil {
		return p
	}
	return nil
}

func (in *bulkInput) check() error {
	if err := checkBulkKey(in.Key); err != nil {
		return err
	}
	media, _, err := mime.ParseMediaType(in.ContentType)
	if in.ContentType != "" && (err != nil || !slices.Contains([]string{api.JSONLines, "application/x-ndjson", "application/json"}, media)) {
		return api.Refuse(wire.CodeMediaType, "Content-Type %q is not supported; send application/jsonl", api.Echo(in.ContentType))
	}
	return nil
}

// bulk commits elements in chunks once it has the whole body, and sends the answer at the end.
func (s *Resource) bulk(ctx context.Context, w http.ResponseWriter, r *http.Request, in *bulkInput, d *bulkDecoder) {
	rc, now := http.NewResponseController(w), time.Now()
	// This fails only in tests, whose httptest.ResponseRecorder has no deadlines.
	_ = errors.Join(rc.SetReadDeadline(now.Add(api.BulkReadTimeout)), rc.SetWriteDeadline(now.Add(bulkWriteTimeout)))
	limit := s.Opts.MaxBulkBytes
	if in.Atomic {
		limit = min(limit, atomicBytes)
	}
	if r.ContentLength > limit {
		api.WriteError(w, api.ReadFault(&http.MaxBytesError{Limit: limit}))
		return
	}
	b := &bulkRun{s: s, ctx: ctx, in: in, key: in.Key, status: http.StatusOK, replayed: true}
	if b.key == "" {
		b.key = api.NewKey()
	}
	// The answer is kept compressed until it is sent: the results of 100,000 blocks have 30 MB, and their lines are nearly the same.
	var answer parts
	packer := s2.NewWriter(&answer, s2.WriterConcurrency(1), s2.WriterBlockSize(answerBlockBytes))
	// api.Filled needs a whole line in each call of Write, which an Encoder provides.
	b.lines = json.NewEncoder(api.Filled{Writer: packer, Times: s.Times})
	b.lines.SetEscapeHTML(false)
	body := bulkBody{limit: MaxElements}
	if in.Atomic {
		body.limit = fsm.MaxBatchOps
	}
	sent, done := s.LargeBody(ctx, r.Body)
	defer done()
	if _, err := io.Copy(&body, text.NewLenientReader(http.MaxBytesReader(w, sent, limit))); err != nil {
		api.WriteError(w, api.ReadFault(err))
		return
	}
	if p := body.refusal(in.Atomic); p != nil {
		api.WriteError(w, p)
		return
	}
	view := s.Opts.Backend.View()
	earlier := s.earlierResults(ctx, view, in.Key)
	reader := bulkReader{
		lines: bufio.NewReaderSize(&body.text, MaxBulkLine), decode: d, caller: api.CallerOf(ctx), find: s.Finder(ctx),
		view: view, mistakes: s.NewMistakeCheck(ctx, view),
	}
	for _, result := range earlier {
		reader.mistakes.Repeats(result)
	}
	if !in.Force {
		reader.checkVMLimit(view, in, &body.text, earlier)
	}
	if err := b.read(&reader); err != nil {
		api.WriteError(w, err)
		return
	}
	h := w.Header()
	h.Set("Content-Type", api.JSONLines)
	h.Set("Palisade-Index", strconv.FormatUint(b.index, 10))
	if b.replayed && b.index != 0 {
		h.Set("Idempotency-Replayed", "true")
	}
	w.WriteHeader(b.status)
	_ = packer.Close() // writing to parts can't fail
	_, _ = io.Copy(w, s2.NewReader(&answer, s2.ReaderMaxBlockSize(answerBlockBytes)))
}

// earlierResults returns what earlier attempts with a key have done. A retry must refuse the same elements, or its chunks differ.
func (s *Resource) earlierResults(ctx context.Context, v *fsm.View, key string) (results []fsm.Result) {
	if actor := api.CallerOf(ctx).Actor; key != "" {
		for _, earlier := range v.RememberedUnder(actor, api.PresentKey(v, s.Clock(), actor, key, "#0")+"#") {
			results = append(results, earlier)
		}
	}
	return results
}

// bulkRun is one bulk request.
type bulkRun struct {
	s   *Resource
	ctx context.Context
	in  *bulkInput
	key string // of the request
	// present is the key of the chunks in the log. It differs from the request's key if that has expired, see PresentKey.
	present string

	pending []element // read but not yet answered
	size    int       // of pending, in bytes
	chunks  int       // committed or tried
	stopped bool      // a commit failed, so the rest is not tried

	lines    *json.Encoder // appends to the answer
	status   int
	index    uint64 // of the last commit
	replayed bool   // every commit was a replay
}

// read reads and commits all elements. An error is the answer to the whole request.
func (b *bulkRun) read(r *bulkReader) error {
	empty := true
	for e := range r.elements() {
		empty = false
		if (e.actor != "" || e.note != "") && e.problem == nil {
			if !b.in.Atomic {
				if err := b.liftAsked(e); err != nil {
					return err
				}
				continue
			}
			field, value := "body.actor", e.actor
			if e.actor == "" {
				field, value = "body.note", e.note
			}
			e.problem = api.RefuseField(field, value, "does not go with atomic=true; lift the blocks by id")
		}
		b.pending, b.size = append(b.pending, e), b.size+e.size
		if !b.in.Atomic && (len(b.pending) == ChunkOps || b.size >= chunkBytes) {
			if err := b.flush(); err != nil {
				return err
			}
		}
	}
	if empty {
		return api.Refuse(wire.CodeInvalid, "the body has no element; send one JSON object on each line")
	}
	return b.flush()
}

// liftAsked lifts by target with an actor or a note. This needs a commit of its own after the previous elements, because the blocks must
// be looked up first. An error is the answer to the whole request.
func (b *bulkRun) liftAsked(e element) error {
	if err := b.flush(); err != nil {
		return err
	}
	if b.stopped {
		b.answer(e, wire.Outcome{Status: http.StatusConflict, Problem: b.notTried()}, nil)
		return nil
	}
	in := b.in.WriteInput
	in.Key = b.key + "#lift" + strconv.Itoa(e.index)
	res, err := b.s.liftAsked(b.ctx, in, &lift{LiftReason: e.op.(fsm.LiftReason), actor: e.actor, note: e.note})
	if dry, ok := errors.AsType[*preview](err); ok {
		b.answer(e, dry.Would, nil)
		return nil
	}
	if err != nil {
		p := b.failure(err)
		if b.index == 0 {
			return err
		}
		b.stopped = true
		b.answer(e, wire.Outcome{Status: p.Status, Problem: p}, nil)
		return nil
	}
	if res.Err == nil {
		b.index, b.replayed = res.Index, b.replayed && res.Replayed
	}
	b.answer(e, b.s.outcome(b.ctx, b.s.Opts.Backend.View(), e.op, res, e.fields, b.s.Tracker.Unasked()), nil)
	return nil
}

// notTried returns the problem for elements after a commit that failed.
func (b *bulkRun) notTried() *wire.Problem {
	p := api.Refuse(wire.CodeAborted, "not tried, because an earlier commit of this request failed; send the same request again with the Idempotency-Key %s", b.key)
	p.Instance = b.key
	return p
}

// failure returns the problem in the error of a commit, with a text about the whole request. The original text knows only this commit: it
// can say that nothing was changed although earlier commits of the request were made, and does not always name the request's key.
func (b *bulkRun) failure(err error) *wire.Problem {
	p := api.ProblemIn(err)
	outcome := "this commit changed nothing"
	switch p.Code {
	case wire.CodeNoQuorum, wire.CodeInternal:
	case wire.CodeUnknownOutcome:
		outcome = "this commit may have taken effect"
	default: // a refusal
		return p
	}
	if b.in.DryRun {
		return p
	}
	if b.index != 0 {
		outcome += "; earlier ones of the same request are done"
	}
	p.Detail = fmt.Sprintf("%s: %s. Send the same request again with the Idempotency-Key %s: it goes on where it stopped, and does nothing twice",
		p.Title, outcome, b.key)
	p.Instance = b.key
	return p
}

// flush commits the pending elements and writes their results. An error is the answer to the whole request, because its first commit
// failed.
func (b *bulkRun) flush() error {
	ops := b.pendingOps()
	defer func() { b.pending, b.size = b.pending[:0], 0 }()
	refused := len(ops) < len(b.pending)
	switch {
	case b.in.Atomic && refused:
		b.status = http.StatusConflict
		b.refuse(api.Refuse(wire.CodeAborted, "another element of this atomic request is not valid; nothing was changed"))
		return nil
	case b.stopped:
		b.refuse(b.notTried())
		return nil
	case len(ops) == 0:
		b.refuse(nil)
		return nil
	}
	view := b.s.Opts.Backend.View()
	res, err := b.commit(view, fsm.Batch{Ops: ops, Atomic: b.in.Atomic})
	if err != nil {
		if b.index == 0 {
			return err
		}
		b.stopped = true
		b.refuse(b.failure(err))
		return nil
	}
	if !b.in.DryRun {
		view = b.s.Opts.Backend.View()
	}
	if res.Replayed {
		res = b.s.RefreshResult(b.ctx, res)
	}
	b.results(view, res)
	return nil
}

// pendingOps returns the ops of the pending elements that are not refused, with their defaults.
func (b *bulkRun) pendingOps() (ops []fsm.Op) {
	v, actor := b.s.Opts.Backend.View(), api.CallerOf(b.ctx).Actor
	var first fsm.Result // of an earlier attempt at this chunk
	if b.chunks == 0 {
		first = firstResult(v, actor, b.in.Key, "#0")
	} else {
		first, _ = v.Remembered(actor, b.present+"#"+strconv.Itoa(b.chunks))
	}
	for _, e := range b.pending {
		if e.problem != nil {
			continue
		}
		if e.defaultHolder {
			var item fsm.Result
			if len(ops) < len(first.Items) {
				item = first.Items[len(ops)]
			}
			e.op = withDefaultHolder(v, e.op.(fsm.AddBlock), item)
		}
		ops = append(ops, e.op)
	}
	return ops
}

// commit commits one chunk, or only tries it in a dry run. An error has the wire.Problem to answer with, also if the
// chunk is refused as a whole.
func (b *bulkRun) commit(v *fsm.View, batch fsm.Batch) (fsm.Result, error) {
	part := "#" + strconv.Itoa(b.chunks)
	b.chunks++
	var res fsm.Result
	if b.in.DryRun {
		c := b.s.Command(b.ctx, "", batch)
		c.Time = b.s.Now()
		res, _ = v.Try(c)
	} else {
		var err error
		if part == "#0" { // the first chunk decides for all whether the key has expired
			res, b.present, err = b.s.SendKeyed(b.ctx, b.key, part, batch)
		} else {
			res, err = b.s.Send(b.ctx, b.present+part, batch)
		}
		if err != nil {
			return res, b.s.OutcomeProblem(err, b.key, b.in.Key != "")
		}
	}
	if res.Err != nil {
		return res, api.Refusal(res.Err, api.Fields{"key": api.At("header.Idempotency-Key", b.in.Key)})
	}
	if !b.in.DryRun {
		b.index = res.Index
		b.replayed = b.replayed && res.Replayed
	}
	return res, nil
}

// results writes the results of the pending elements.
func (b *bulkRun) results(v *fsm.View, res fsm.Result) {
	next, replies := 0, b.s.Tracker.Unasked()
	check := b.s.NewMistakeCheck(b.ctx, v)
	for _, e := range b.pending {
		if e.problem != nil {
			b.answer(e, wire.Outcome{Status: e.problem.Status, Problem: e.problem}, nil)
			continue
		}
		item := res.Items[next]
		next++
		item.Err = check.WithAllReasons(e.op, item.Err)
		out := b.s.outcome(b.ctx, v, e.op, item, e.fields, replies)
		if out.Block != nil {
			for _, reason := range check.Overridden(e.op, false) { // a header could not say which line is meant
				out.Block.Warning = strings.TrimPrefix(out.Block.Warning+"; overridden: "+reason, "; ")
			}
		}
		if b.in.Atomic && item.Err != nil {
			b.status = http.StatusConflict
		}
		var impact *wire.Impact
		if op, ok := e.op.(fsm.AddBlock); ok && b.in.DryRun {
			impact = b.s.impactOf(v, op.Target, "")
			if impact != nil && item.Block != nil {
				impact.ChangedHands = b.s.Opts.Past.ChangedHands(v, item.Block.Target)
			}
			hideUnreadable(api.CallerOf(b.ctx), impact)
			shorten(impact)
		}
		b.answer(e, out, impact)
	}
}

// shorten limits the lists in the impact of one element, because an answer can have thousands of elements.
func shorten(i *wire.Impact) {
	const limit = 10
	if i != nil {
		i.VMs, i.Names, i.Overlaps = i.VMs[:min(len(i.VMs), limit)], i.Names[:min(len(i.Names), limit)], i.Overlaps[:min(len(i.Overlaps), limit)]
	}
}

// refuse writes the results of the pending elements without a commit: their own problems, or else p.
func (b *bulkRun) refuse(p *wire.Problem) {
	for _, e := range b.pending {
		own := e.problem
		if own == nil {
			own = p
		}
		b.answer(e, wire.Outcome{Status: own.Status, Problem: own}, nil)
	}
}

func (b *bulkRun) answer(e element, out wire.Outcome, impact *wire.Impact) {
	line := api.ShownTo(api.CallerOf(b.ctx).Scope, wire.BulkResult{Index: e.index, Line: e.line, Impact: impact, Outcome: out})
	// Encoding can fail only for a value of the request that a problem quotes. Then the problem is sent without such values.
	if b.lines.Encode(line) != nil {
		line.Problem.Errors = nil
		_ = b.lines.Encode(line)
	}
}
