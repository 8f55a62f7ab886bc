package blocks

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"iter"
	"reflect"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/util/text"
)

// MaxBulkLine limits a line of a bulk request.
const MaxBulkLine = 64 << 10 // bytes; a request with the longest note has some 30 KiB at most

// bulkBody collects the body of a bulk request. It counts the elements as they arrive, and discards the text once there are too many.
type bulkBody struct {
	limit int
	text  parts
	n     int
	begun bool // the last line has an element
}

func (b *bulkBody) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		if !b.begun && len(text.TrimBytes(line)) > 0 {
			b.begun = true
			b.n++
		}
		if line[len(line)-1] == '\n' {
			b.begun = false
		}
	}
	if b.n <= b.limit {
		return b.text.Write(p)
	}
	b.text = parts{} // the request will be refused
	return len(p), nil
}

// refusal returns the problem with a request that has too many elements. None of them has taken effect.
func (b *bulkBody) refusal(atomic bool) *wire.Problem {
	switch {
	case b.n <= b.limit:
		return nil
	case atomic:
		return api.Refuse(wire.CodeTooLarge,
			"the body has %d elements, an atomic request at most %d; nothing was changed; send it in parts, or without atomic", b.n, b.limit)
	}
	return api.Refuse(wire.CodeTooLarge, "the body has %d elements, a request at most %d; nothing was changed; send it in parts", b.n, b.limit)
}

// element is one line of a bulk request: an op, or the problem with the line.
type element struct {
	index, line, size int
	op                fsm.Op
	actor             string            // of a LiftReason: only blocks that this caller created are lifted; "": all
	note              string            // of a lift by target, because LiftReason has none
	defaultHolder     bool              // of an AddBlock: see wantsDefaultHolder
	fields            func() api.Fields // of op, for its refusal
	problem           *wire.Problem
}

// bulkReader reads the elements of a bulk request one by one.
type bulkReader struct {
	lines    *bufio.Reader
	decode   *bulkDecoder
	caller   *api.Caller
	view     *fsm.View
	find     func(id string) (*fsm.Block, error)
	mistakes *api.MistakeCheck

	overLimit, laterOverLimit *wire.Problem // for the next element and for those after it; see checkVMLimit
}

// elements iterates over the lines of the request. Lines are decoded in advance, while the previous chunk is being committed. Permissions
// are checked only after that commit, because a line may refer to a block that the previous chunk adds.
func (r *bulkReader) elements() iter.Seq[element] {
	return func(yield func(element) bool) {
		for e := range ahead(r.decoded, ChunkOps) {
			if e.problem == nil {
				e.problem = r.refusal(&e)
			}
			if !yield(e) {
				return
			}
		}
	}
}

// decoded yields an element for each line that is not empty. It does not check permissions.
func (r *bulkReader) decoded(yield func(element) bool) {
	for number, index := 1, 0; ; number++ {
		line, long, found := r.readLine()
		if !found {
			return
		}
		var e element
		switch line = text.TrimBytes(line); {
		case long:
			e.problem = api.Refuse(wire.CodeTooLarge, "line %d has more than the %d bytes allowed", number, MaxBulkLine)
		case len(line) == 0:
			continue
		default:
			e = r.decode.element(r.caller, r.view, line)
		}
		e.index, e.line, e.size = index, number, len(line)
		if index++; !yield(e) {
			return
		}
	}
}

// refusal returns why the caller may not do what an element asks for, nil if it may.
func (r *bulkReader) refusal(e *element) *wire.Problem {
	if err := api.Permit(r.caller, e.op, r.find); err != nil {
		return api.ProblemIn(err)
	}
	if p := r.limitRefusal(e.op); p != nil {
		return p
	}
	p := r.mistakes.Refusal(e.op, false, e.fields)
	if p == nil {
		r.mistakes.Accept(e.op)
	}
	return p
}

// readLine returns the next line, which is valid until the next call. If the line is too long, it is skipped, and long is true.
func (r *bulkReader) readLine() (line []byte, long, found bool) {
	for {
		part, err := r.lines.ReadSlice('\n')
		if !errors.Is(err, bufio.ErrBufferFull) { // the body is in memory, so any other error is its end
			return part, long, len(part) > 0 || long
		}
		long = true
	}
}

// bulkDecoder decodes lines by the same schemas as the bodies of single writes.
type bulkDecoder struct {
	op       *huma.Operation
	schemas  huma.Registry
	add      *huma.Schema
	lift     *huma.Schema
	patch    *huma.Schema
	validate sync.Pool // of *check
}

type check struct {
	path   *huma.PathBuffer
	result huma.ValidateResult
}

func newBulkDecoder(op *huma.Operation, schemas huma.Registry) *bulkDecoder {
	d := &bulkDecoder{op: op, schemas: schemas}
	d.add = schemas.Schema(reflect.TypeFor[wire.BlockRequest](), true, "BlockRequest")
	d.lift = schemas.Schema(reflect.TypeFor[wire.BulkLift](), true, "BulkLift")
	d.patch = schemas.Schema(reflect.TypeFor[wire.BulkPatch](), true, "BulkPatch")
	d.validate.New = func() any { return &check{path: huma.NewPathBuffer([]byte{}, 0)} }
	return d
}

// element decodes one line.
func (d *bulkDecoder) element(c *api.Caller, v *fsm.View, line []byte) element {
	var fields map[string]any
	err := api.UnmarshalJSON(line, &fields)
	if _, wrong := errors.AsType[*text.EncodingError](err); wrong {
		return element{problem: api.Refuse(wire.CodeMalformedJSON, "the line is not UTF-8; send the body in UTF-8")}
	}
	if err != nil || fields == nil {
		return element{problem: api.Refuse(wire.CodeMalformedJSON, "the line is not one JSON object")}
	}
	verb, body := "add", lineBody{fields, line} // a line without a verb adds a block
	for _, known := range []string{"add", "lift", "patch"} {
		if inner, ok := fields[known]; ok {
			if len(fields) != 1 {
				return element{problem: api.RefuseField("body", nil, "want exactly one of add, lift and patch, and nothing beside it")}
			}
			var text map[string]json.RawMessage
			_ = json.Unmarshal(line, &text) // can't fail: the line was decoded above
			verb, body = known, lineBody{inner, text[known]}
		}
	}
	switch verb {
	case "lift":
		var in wire.BulkLift
		if p := d.into(d.lift, body, &in); p != nil {
			return element{problem: p}
		}
		actor, err := actors.ResolveCaller(v, c.Named(in.Actor))
		if err != nil {
			return element{problem: api.RefuseField("body.actor", in.Actor, "%s", err)}
		}
		in.Actor = actor
		return liftElement(&in)
	case "patch":
		var in wire.BulkPatch
		if p := d.into(d.patch, body, &in); p != nil {
			return element{problem: p}
		}
		op, p := patchOp(c, in.ID, in.Revision, &in.BlockPatch)
		return element{op: op, problem: p, fields: func() api.Fields {
			f := patchFields(in.ID, &in.BlockPatch)
			f["id"], f["if_revision"] = api.At("body.id", in.ID), api.At("body.revision", in.Revision)
			return f
		}}
	}
	var in wire.BlockRequest
	if p := d.into(d.add, body, &in); p != nil {
		return element{problem: p}
	}
	if in.Upstream {
		return element{problem: api.RefuseField("body.upstream", true, "is only possible for one block at a time, by POST /v1/blocks")}
	}
	op, p := api.AddOp(c, &in)
	return element{op: op, problem: p, defaultHolder: wantsDefaultHolder(&in), fields: func() api.Fields { return api.AddFields(&in) }}
}

func liftElement(in *wire.BulkLift) element {
	hasID, hasTarget := in.ID != "", in.Target != nil
	switch {
	case hasID == hasTarget:
		return element{problem: api.RefuseField("body", nil, "want either id, or target and reason")}
	case hasID && in.Reason != "":
		return element{problem: api.RefuseField("body.reason", in.Reason, "belongs to a target, not to an id")}
	case hasID && in.Actor != "":
		return element{problem: api.RefuseField("body.actor", in.Actor, "belongs to a target, not to an id")}
	case hasID:
		return element{op: fsm.LiftBlock{ID: in.ID, IfRevision: in.Revision, Note: in.Note}, fields: func() api.Fields {
			return api.Fields{"id": api.At("body.id", in.ID), "if_revision": api.At("body.revision", in.Revision), "note": api.At("body.note", nil)}
		}}
	case in.Revision != 0:
		return element{problem: api.RefuseField("body.revision", in.Revision, "belongs to an id, not to a target")}
	}
	t, p := api.ParseTarget("body.target", *in.Target)
	if p != nil {
		return element{problem: p}
	}
	return element{op: fsm.LiftReason{Target: t, Reason: in.Reason}, actor: in.Actor, note: in.Note, fields: func() api.Fields {
		f := api.TargetFields("body.target", *in.Target)
		f["reason"], f["actor"] = api.At("body.reason", in.Reason), api.At("body.actor", in.Actor)
		f["note"] = api.At("body.note", nil)
		return f
	}}
}

// lineBody is a JSON document, decoded and as text.
type lineBody struct {
	value any
	text  []byte
}

// into decodes a document into a struct after validating it.
func (d *bulkDecoder) into(schema *huma.Schema, doc lineBody, out any) *wire.Problem {
	v := d.validate.Get().(*check)
	defer d.validate.Put(v)
	v.path.Reset()
	v.path.Push("body")
	v.result.Reset()
	huma.Validate(d.schemas, schema, v.path, huma.ModeWriteToServer, doc.value, &v.result)
	if len(v.result.Errors) > 0 {
		details := make([]*huma.ErrorDetail, 0, len(v.result.Errors))
		for _, err := range v.result.Errors {
			if detail, ok := errors.AsType[*huma.ErrorDetail](err); ok {
				details = append(details, detail)
			}
		}
		return api.InvalidProblem(d.op, details)
	}
	if err := json.Unmarshal(doc.text, out); err != nil {
		return api.InvalidProblem(d.op, []*huma.ErrorDetail{{Location: "body", Message: err.Error()}})
	}
	return nil
}
