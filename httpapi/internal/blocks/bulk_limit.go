package blocks

import (
	"bufio"
	"encoding/json"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// checkVMLimit reads a copy of the body before anything is committed. If its blocks together exceed the limit of VMs, the reader then
// refuses all elements except lifts. earlier has the results of earlier attempts.
func (r *bulkReader) checkVMLimit(v *fsm.View, in *bulkInput, body *parts, earlier []fsm.Result) {
	if uint64(v.CountVMs()) <= v.Settings().MaxVMs { //nolint:gosec // a count is not negative
		return
	}
	count := api.NewVMCount(r.caller, v, v)
	for _, result := range earlier {
		count.Repeats(result)
	}
	hasLifts := false
	copied := bulkReader{lines: bufio.NewReaderSize(body.clone(), MaxBulkLine)}
	for line, long, found := copied.readLine(); found; line, long, found = copied.readLine() {
		if line = text.TrimBytes(line); long {
			continue
		}
		target, lifts := skimLine(line)
		if hasLifts = hasLifts || lifts; !count.Matters(target) {
			continue
		}
		e := r.decode.element(r.caller, r.view, line)
		if add, adds := e.op.(fsm.AddBlock); adds && e.problem == nil && api.Permit(r.caller, add, nil) == nil {
			count.Add(add)
		}
	}
	r.overLimit, r.laterOverLimit = count.Refusals()
	if r.overLimit != nil && hasLifts && in.Key != "" && !in.Atomic && !in.DryRun {
		r.overLimit.Detail += ". The lifts apply, so the next request needs a new Idempotency-Key"
	}
}

// skimLine returns the target of a line that adds a block, and whether the line is a lift. It is much faster than the validation, which
// lines without VMs don't need.
func skimLine(line []byte) (_ fsm.Target, lifts bool) {
	type request struct {
		Target wire.Target `json:"target"`
	}
	var in struct {
		request
		Add  *request  `json:"add"`
		Lift *struct{} `json:"lift"`
	}
	_ = json.Unmarshal(line, &in) // an invalid line is refused later
	if in.Add != nil {
		in.request = *in.Add
	}
	if t, p := api.ParseTarget("body.target", in.Target); p == nil {
		return t, false
	}
	return fsm.Target{AllVMs: true}, in.Lift != nil // which names no VM
}

// limitRefusal returns the problem of an element in a request that exceeds the limit of VMs.
func (r *bulkReader) limitRefusal(op fsm.Op) (p *wire.Problem) {
	switch op.(type) {
	case fsm.LiftBlock, fsm.LiftReason:
		return nil
	}
	p, r.overLimit = r.overLimit, r.laterOverLimit
	return p
}
