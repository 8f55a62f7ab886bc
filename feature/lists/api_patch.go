package lists

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type patchListInput struct {
	api.WriteInput
	api.ChangeInput
	ListInput
	ForceInput
	SkipInvalid bool `query:"skip_invalid" doc:"true: leave out invalid entries, and report them. Otherwise one of them is enough to refuse the request"`
	Body        wire.ListPatchRequest
}

type patchListOutput struct {
	Status int
	api.WriteHeaders
	Body wire.ListResult
}

func patchList(ctx context.Context, f api.Fleet, in *patchListInput) (*patchListOutput, error) {
	wait, rev, err := in.Change()
	if err != nil {
		return nil, err
	}
	if err := in.check(ctx, f); err != nil {
		return nil, err
	}
	v := f.View()
	if !in.DryRun && !in.Force {
		// What the caller may change depends on how the list is used, and this node may have an older state than the others.
		if v, err = f.ReadStrong(ctx); err != nil {
			return nil, err
		}
	}
	answered := !in.DryRun && f.Answered(ctx, in.Key) // a retry gets the first answer, even if the list was deleted since
	l, old, err := find(v, in.Name)
	if err = cmp.Or(err, mayChange(ctx, f, v, in.Name)); err != nil && !answered {
		return nil, err
	}
	add, remove, skipped, err := in.entries()
	if err != nil {
		return nil, err
	}
	set := old.Patch(add.set, remove.set)
	out := &written{result: compare(v, old, set), index: v.Index()}
	out.result.Merged = add.merged + remove.merged
	out.result.Skipped, out.result.Problems = add.Bad+remove.Bad, skipped
	if in.DryRun {
		out.result.List = api.ShowList(v, l)
		if rev != 0 && rev != l.Revision {
			return nil, changedMeanwhile()
		}
		c := change{in.Name, set, nil}
		out.preview(v, c, admit(ctx, f, v, c, in.Force))
		return &patchListOutput{http.StatusOK, api.Wrote(fsm.Result{Index: v.Index()}, l.Revision), out.result}, nil
	}
	// No second check is needed if another writer changes the list before the commit: a patch removes only what it names.
	if !answered {
		if refused := admit(ctx, f, v, change{in.Name, set, nil}, in.Force); refused != nil {
			return nil, api.Refusal(refused, fields(in.Name, in.IfMatch))
		}
	}
	op, err := in.op(rev, add.set, remove.set)
	if err != nil {
		return nil, err
	}
	res, err := f.Propose(ctx, in.WriteInput, op, fields(in.Name, in.IfMatch))
	if err != nil {
		return nil, err
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return nil, api.Refusal(item.Err, fields(in.Name, in.IfMatch))
		}
		res.List = item.List
	}
	if err := out.done(ctx, f, res, wait); err != nil {
		return nil, err
	}
	return &patchListOutput{out.status(), api.Wrote(res, out.result.List.Revision), out.result}, nil
}

// op returns the op that carries out the patch: a change of the entries, of the description, or both at once.
func (in *patchListInput) op(rev uint64, add, remove fsm.PrefixSet) (fsm.Op, error) {
	var ops []fsm.Op
	if add.Len()+remove.Len() > 0 {
		ops = append(ops, fsm.PatchList{Name: in.Name, IfRevision: rev, Add: add.Pack(), Remove: remove.Pack(), Force: in.Force})
	}
	if in.Body.Owner != nil || in.Body.Note != nil {
		describe := fsm.DescribeList{Name: in.Name, Owner: in.Body.Owner, Note: in.Body.Note}
		if len(ops) == 0 {
			describe.IfRevision = rev
		}
		ops = append(ops, describe)
	}
	switch len(ops) {
	case 0:
		return nil, api.RefuseField("body", nil, "changes nothing; give add, remove, owner or note")
	case 1:
		return ops[0], nil
	}
	return fsm.Batch{Ops: ops, Atomic: true}, nil
}

// parsed has the entries of one part of a patch.
type parsed struct {
	parser

	set    fsm.PrefixSet
	merged int
}

// entries reads the addresses of a patch. skipped has the invalid ones.
func (in *patchListInput) entries() (add, remove parsed, skipped []wire.ListProblem, err error) {
	skipped = []wire.ListProblem{}
	var bad []wire.FieldError
	for _, part := range []struct {
		name string
		from []string
		to   *parsed
	}{{"add", in.Body.Add, &add}, {"remove", in.Body.Remove, &remove}} {
		for i, text := range part.from {
			if err := part.to.Add(i+1, strings.TrimSpace(text), nil); err != nil {
				return add, remove, skipped, api.RefuseField("body."+part.name, nil, "%s", firstLine(err))
			}
		}
		part.to.set, part.to.merged = part.to.Set()
		for _, p := range part.to.Problems {
			bad = append(bad, wire.FieldError{Location: fmt.Sprintf("body.%s[%d]", part.name, p.Line-1), Message: p.Detail,
				Value: api.Echo(p.Text)})
		}
		skipped = append(skipped, problemsOf(&part.to.parser)...)
	}
	if len(bad) > 0 && !in.SkipInvalid {
		p := noPrefixes(add.Bad+remove.Bad, "entry", "entries")
		p.Errors = bad
		return add, remove, skipped, p
	}
	return add, remove, skipped, nil
}
