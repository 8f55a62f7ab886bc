package lists

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const putDescription = "The body has an address, a CIDR or a range on each line, with comments after #. It can also be a table, the output of a " +
	"firewall, or JSON, see docs/guides/lists.md, and can be packed with gzip. Repeated entries, and entries inside others, are " +
	"merged. The new content replaces the old one at one log index. The same content again changes nothing, so a retry needs " +
	"no Idempotency-Key. The response names the first 100 bad lines."

type putListInput struct {
	api.ChangeInput
	api.CreateInput
	ListInput
	DryRun      bool `query:"dry_run" doc:"true: change nothing and answer with what would happen"`
	SkipInvalid bool `query:"skip_invalid" doc:"true: leave out invalid entries, and report them. Otherwise one of them is enough to refuse the request"`
	ForceInput
	Column      string `query:"column" maxLength:"255" doc:"Column of a table with the addresses: its name or number. Or two columns, of which the second has the last address, the netmask or the prefix length. If it is missing, the column is found by its content" example:"network"`
	Origin      string `query:"origin" maxLength:"2048" doc:"Where the content comes from, for people" example:"drop.txt"`
	ContentType string `header:"Content-Type" doc:"text/plain or application/json"`
}

// ForceInput lets an admin make a change of a list that would be refused otherwise.
type ForceInput struct {
	Force bool `query:"force" doc:"true: accept content for a blocked list that looks like a broken file (empty, mostly unreadable, or much smaller than before), or that blocks more than the settings allow. Needs the role admin"`
}

// check returns an error if the caller sets force without having the scope admin.
func (in *ForceInput) check(ctx context.Context, f api.Fleet) error {
	if !in.Force {
		return nil
	}
	p := f.Needs(ctx, fsm.ScopeAdmin, "force")
	if p == nil {
		return nil
	}
	p.Errors = []wire.FieldError{{Location: "query.force", Message: "needs the role admin", Value: true}}
	return p
}

func putList(ctx context.Context, f api.Fleet, in *putListInput, w http.ResponseWriter, r *http.Request) error {
	out, err := replaceList(ctx, f, in, r)
	if err != nil {
		return err
	}
	b, err := json.Marshal(out.result)
	if err != nil {
		return api.Refuse(wire.CodeInternal, "the response could not be encoded")
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("ETag", api.ETag(out.result.List.Revision))
	h.Set("Palisade-Index", strconv.FormatUint(out.index, 10))
	w.WriteHeader(out.status())
	_, _ = w.Write(append(b, '\n'))
	return nil
}

// replaceList makes the body of a request the content of a list.
func replaceList(ctx context.Context, f api.Fleet, in *putListInput, r *http.Request) (*written, error) {
	wait, rev, err := in.Change()
	if err != nil {
		return nil, err
	}
	if err := in.check(ctx, f); err != nil {
		return nil, err
	}
	var p parser
	if err := read(&p, r.Body, in.ContentType, in.Column); err != nil {
		return nil, err
	}
	if p.Bad > 0 && !in.SkipInvalid {
		return nil, badLines(&p)
	}
	set, merged := p.Set()
	if set.Len() > fsm.MaxListPrefixes {
		return nil, api.RefuseField("body", nil, "has %d prefixes, a list has at most %d", set.Len(), fsm.MaxListPrefixes)
	}
	v := f.View()
	if !in.DryRun {
		// The present content decides what has to be written, so it must not be older than what other nodes have.
		if v, err = f.ReadStrong(ctx); err != nil {
			return nil, err
		}
	}
	if err := mayChange(ctx, f, v, in.Name); err != nil {
		return nil, err
	}
	l, old, known := v.List(in.Name)
	if err := f.MayCreate(ctx, in.CreateInput, "", known, "a list "+in.Name); err != nil {
		return nil, err
	}
	if !known && in.DryRun { // only the state machine knows which names it takes, and whether it has room
		if res, _ := v.Try(fsm.Command{Actor: api.CallerOf(ctx).Actor, Time: v.Time(), Op: fsm.DescribeList{Name: in.Name}}); res.Err != nil {
			return nil, api.Refusal(res.Err, fields(in.Name, in.IfMatch))
		}
	}
	stale := rev != 0 && (!known || rev != l.Revision)
	out := &written{result: compare(v, old, set), index: v.Index()}
	out.result.Merged, out.result.Skipped, out.result.Problems = merged, p.Bad, append(out.result.Problems, problemsOf(&p)...)
	out.result.Guarded += p.Reserved
	out.result.List.Name = in.Name
	if known {
		out.result.List = api.ShowList(v, l)
	}
	same := known && l.Hash == set.Hash() && (in.Origin == "" || in.Origin == l.Origin)
	switch {
	case same && !in.DryRun:
		return out, out.await(ctx, f, wait)
	case stale:
		return nil, changedMeanwhile()
	case in.DryRun:
		c := change{in.Name, set, &p}
		out.preview(v, c, admit(ctx, f, v, c, in.Force))
		return out, nil
	}
	if refused := admit(ctx, f, v, change{in.Name, set, &p}, in.Force); refused != nil {
		return nil, api.Refusal(refused, fields(in.Name, in.IfMatch))
	}
	res, err := commitContent(ctx, f, in, v, set, &p)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, api.Refusal(res.Err, fields(in.Name, in.IfMatch))
	}
	return out, out.done(ctx, f, res, wait)
}

// commitContent makes set the content of the list. v is the state for which the change was checked.
func commitContent(ctx context.Context, f api.Fleet, in *putListInput, v *fsm.View, set fsm.PrefixSet,
	text *parser) (fsm.Result, error) {
	l, old, known := v.List(in.Name)
	origin := in.Origin
	if origin == "" && known {
		origin = l.Origin
	}
	if known && origin == l.Origin {
		if op, small := fsm.PatchFrom(l, old, set); small {
			op.Force = in.Force
			res, err := f.Commit(ctx, op)
			if err != nil || res.Err == nil || res.Err.Code != fsm.CodeRevision || in.IfMatch != "" {
				return res, err
			}
			// Another writer was faster, so the patch would not lead to this content.
		}
	}
	// The content goes to all nodes in parts, one after the other, so that heartbeats and other writes need not wait for the whole.
	upload := rand.Text()
	for op := range fsm.UploadOps(upload, in.Name, origin, set) {
		if res, err := f.Repeat(ctx, op); err != nil || res.Err != nil {
			abort(ctx, f, upload)
			return res, err
		}
	}
	res, err := commitUpload(ctx, f, in, upload, set, text)
	if err != nil || res.Err != nil {
		abort(ctx, f, upload)
	}
	return res, err
}

// abort deletes an unfinished upload. If that fails, a newer upload deletes it.
func abort(ctx context.Context, f api.Fleet, upload string) {
	_, _ = f.Commit(context.WithoutCancel(ctx), fsm.AbortList{Upload: upload})
}

// commitUpload commits an upload on the condition that the list has not changed since the new content was compared with it: content that is
// much smaller must not replace what a faster writer has just put there. If the list changes, it compares again.
func commitUpload(ctx context.Context, f api.Fleet, in *putListInput, upload string, set fsm.PrefixSet,
	text *parser) (fsm.Result, error) {
	rev, err := in.Revision()
	if err != nil {
		return fsm.Result{}, err
	}
	op := fsm.CommitList{Upload: upload, IfRevision: rev, Force: in.Force}
	for {
		v, err := f.ReadStrong(ctx)
		if err == nil {
			err = mayChange(ctx, f, v, in.Name) // the list may have got a block during the upload
		}
		if err != nil {
			return fsm.Result{}, err
		}
		if rev != 0 || in.Force {
			return f.Commit(ctx, op)
		}
		if refused := checkContent(ctx, f, v, change{in.Name, set, text}).refusal(); refused != nil {
			return fsm.Result{Err: refused}, nil //nolint:nilerr // a refusal is part of the result, as from the state machine
		}
		l, _, known := v.List(in.Name)
		if !known {
			// A commit can't demand that there is no list yet, and would replace one that another writer creates meanwhile. So create an
			// empty list, whose revision the next commit can demand.
			if res, err := f.Commit(ctx, fsm.DescribeList{Name: in.Name}); err != nil || res.Err != nil {
				return res, err
			}
			continue
		}
		op.IfRevision = l.Revision
		res, err := f.Commit(ctx, op)
		if err != nil || res.Err == nil || res.Err.Code != fsm.CodeRevision {
			return res, err
		}
	}
}

// written is the outcome of a write.
type written struct {
	result wire.ListResult
	index  uint64
}

func (w *written) status() int {
	if len(w.result.Unconfirmed) > 0 {
		return http.StatusAccepted
	}
	return http.StatusOK
}

// done completes the answer to a write that was committed.
func (w *written) done(ctx context.Context, f api.Fleet, res fsm.Result, wait time.Duration) error {
	if res.List == nil {
		return lost(res)
	}
	w.index, w.result.List = res.Index, api.ShowList(f.View(), res.List)
	return w.await(ctx, f, wait)
}

// await waits until the live nodes have the list in their kernels, if the list is blocked.
func (w *written) await(ctx context.Context, f api.Fleet, wait time.Duration) error {
	if wait == 0 {
		return nil
	}
	var ids []string
	for _, b := range f.View().BlocksUsingList(w.result.List.Name) {
		if b.State == fsm.BlockActive && len(ids) < fsm.MaxQueryBlocks {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) > 0 {
		w.result.Unconfirmed = f.Unconfirmed(ctx, ids, w.index, wait)
	}
	return nil
}
