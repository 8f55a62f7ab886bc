package api

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// ReadInput has the parameters of every read.
type ReadInput struct {
	Consistency string `query:"consistency" enum:"local,strong" default:"local" doc:"strong: the answer includes every write that was answered before; needs a quorum"`
}

// PageInput has the parameters of every list.
type PageInput struct {
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"Items on a page"`
	Cursor string `query:"cursor" maxLength:"1024" doc:"The value of next in the previous page"`
}

// ReadHeaders say how old the state behind an answer is.
type ReadHeaders struct {
	Index uint64 `header:"Palisade-Index" doc:"Log index of the state that answered"`
	Age   int64  `header:"Palisade-Age-Ms" doc:"Greatest possible age of that state in milliseconds; -1 if unknown"`
}

// WriteInput has the parameters of every write.
type WriteInput struct {
	Key    string `header:"Idempotency-Key" maxLength:"255" doc:"For a day, or 65,536 writes of the fleet if that is sooner, repeated requests with the same key take effect only once; the answer has the present state of the object. After that, the key can be used for another request"`
	DryRun bool   `query:"dry_run" doc:"true: change nothing, and answer 200 with a Preview of what would happen"`

	force bool // see ForceInput
}

// Resolve takes the quotes off a key: programs that follow the standard's draft send it as a quoted string, others do not, and both mean
// the same key.
func (in *WriteInput) Resolve(huma.Context) []error {
	if key, quoted := strings.CutPrefix(in.Key, `"`); quoted && strings.HasSuffix(key, `"`) {
		in.Key = strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(strings.TrimSuffix(key, `"`))
	}
	return nil
}

// MatchInput makes a write conditional.
type MatchInput struct {
	IfMatch string `header:"If-Match" maxLength:"64" doc:"ETag of the state that the write is meant for" example:"\"17\""`
}

// CreateInput lets a PUT request create an object without the risk of replacing one.
type CreateInput struct {
	IfNoneMatch string `header:"If-None-Match" enum:"*" doc:"Only create: refuse if the object exists"`
}

// MayCreate refuses a create-only request (If-None-Match) if the object exists. key is the request's idempotency key: a retry is not
// refused because of the object that its first attempt created. what names the object in the problem, for example "a policy floods".
func (f Fleet) MayCreate(ctx context.Context, in CreateInput, key string, exists bool, what string) error {
	if in.IfNoneMatch == "" || !exists || key != "" && f.Answered(ctx, key) {
		return nil
	}
	return Refuse(wire.CodeRevision, "there is %s already; choose another name, or change that one", Echo(what))
}

// WaitInput makes a write wait until it is in force.
type WaitInput struct {
	Wait    string `query:"wait" enum:"enforced" doc:"Answer, with receipts, when every live node has the change in its kernel; 202 if one has not confirmed it in time"`
	Timeout string `query:"timeout" maxLength:"32" default:"5s" doc:"How long to wait, 100ms to 60s"`
}

// ChangeInput has the parameters for changing an object that all nodes enforce.
type ChangeInput struct {
	WaitInput
	MatchInput
}

// Change returns how long to wait for receipts, and the revision that the object must have, 0 for any.
func (in *ChangeInput) Change() (wait time.Duration, revision uint64, err error) {
	if wait, err = WaitOf(in.WaitInput); err != nil {
		return 0, 0, err
	}
	revision, err = in.Revision()
	return wait, revision, err
}

// WriteHeaders describe the result of a write.
type WriteHeaders struct {
	ETag     string `header:"ETag" doc:"Revision of the object, for If-Match"`
	Index    uint64 `header:"Palisade-Index" doc:"Log index of the write"`
	Replayed string `header:"Idempotency-Replayed" doc:"true if a request with this key was answered before: nothing was done again, and the body has the present state of the object"`
}

// View returns the state for an answer, and the headers with its age.
func (s *Shared) View(ctx context.Context, in ReadInput) (*fsm.View, ReadHeaders, error) {
	b := s.Opts.Backend
	if in.Consistency == "strong" {
		v, err := s.StrongView(ctx)
		if err != nil {
			return nil, ReadHeaders{}, err
		}
		return v, ReadHeaders{Index: v.Index()}, nil
	}
	// The status is read first, so that the view is never older than the header says.
	age := s.Age(b.Status())
	v := b.View()
	return v, ReadHeaders{Index: v.Index(), Age: age}, nil
}

// KnownView is View for answers about VMs and blocks. A node without any state must not answer that there are none.
func (s *Shared) KnownView(ctx context.Context, in ReadInput) (*fsm.View, ReadHeaders, error) {
	v, h, err := s.View(ctx, in)
	if err == nil {
		err = StateMissing(v)
	}
	return v, h, err
}

// StateMissing returns an error if this node does not have the fleet's state yet.
func StateMissing(v *fsm.View) error {
	if v.Index() > 0 {
		return nil
	}
	return Refuse(wire.CodeNotReady,
		"this node does not have the fleet's state yet: what is blocked is unknown here. Its kernel continues to enforce the blocks that it has")
}

// StrongView returns a view with every write that was answered before the call.
func (s *Shared) StrongView(ctx context.Context) (*fsm.View, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Opts.ProposeTimeout)
	defer cancel()
	index, err := s.Opts.Backend.ReadIndex(ctx)
	if err == nil {
		v := s.Opts.Backend.View()
		w := s.Opts.Backend.Watch(v.Index())
		for v.Index() < index && ctx.Err() == nil {
			// ErrCompacted comes with a view too; any other error is that of ctx.
			if next, _, _ := w.Next(ctx); next != nil {
				v = next
			}
		}
		if v.Index() >= index {
			return v, nil
		}
		err = ctx.Err()
	}
	return nil, Refuse(wire.CodeNoQuorum,
		"a strong read could not be confirmed (%s); without consistency=strong this node answers from what it has", FirstLine(err))
}

// Age returns how old this node's state can be, in milliseconds; -1 if that is not known.
func (s *Shared) Age(st fsm.Status) int64 {
	if st.LastContact.IsZero() {
		return -1
	}
	return max(0, s.Now().Sub(st.LastContact).Milliseconds())
}

// Propose commits an op for the caller, or with DryRun only tries it. An error is the wire.Problem to answer with, or a *preview.
func (s *Shared) Propose(ctx context.Context, in WriteInput, op fsm.Op, fields Fields) (fsm.Result, error) {
	if err := Permit(CallerOf(ctx), op, s.Finder(ctx)); err != nil {
		return fsm.Result{}, err
	}
	if in.DryRun {
		return fsm.Result{}, s.Preview(ctx, op, in.force, fields)
	}
	if _, adds := op.(fsm.AddBlock); (adds || canWiden(op)) && !(Fleet{s: s}).Answered(ctx, in.Key) {
		if p := s.NewMistakeCheck(ctx, s.Opts.Backend.View()).Refusal(op, in.force, func() Fields { return fields }); p != nil {
			return fsm.Result{}, p
		}
	}
	res, err := s.Commit(ctx, in.Key, op)
	if err != nil {
		return fsm.Result{}, err
	}
	if res.Err != nil {
		fields["key"] = At("header.Idempotency-Key", in.Key)
		p := Refusal(res.Err, fields)
		p.Facts = FactsOf(s.Opts.Backend.View(), op, res.Err)
		return fsm.Result{}, answeredBefore(res, p)
	}
	if res.Replayed {
		res = s.AsItIsNow(ctx, res)
	}
	return res, nil
}

// answeredBefore returns a refusal as an error. If it is the stored answer to an earlier request with the same key, the text says so,
// because the reason may no longer exist.
func answeredBefore(res fsm.Result, p *wire.Problem) error {
	if !res.Replayed {
		return p
	}
	p.Detail += "; this was the answer to the first request with this Idempotency-Key, and nothing was tried again: use a new key (--key)"
	return huma.ErrorWithHeaders(p, http.Header{"Idempotency-Replayed": {"true"}})
}

// Remove answers a write that deletes an object. op gets the revision that the object must have, 0 for any.
func (s *Shared) Remove(ctx context.Context, in WriteInput, match MatchInput, fields Fields,
	op func(revision uint64) fsm.Op) (*DeletedOutput, error) {
	rev, err := match.Revision()
	if err != nil {
		return nil, err
	}
	fields["if_revision"] = At("header.If-Match", match.IfMatch)
	res, err := s.Propose(ctx, in, op(rev), fields)
	if err != nil {
		return nil, err
	}
	return &DeletedOutput{Wrote(res, 0)}, nil
}

// Command returns an op as a command of the caller. It names VMs as View.CommandVM says: by id where Apply would not find the VM by its
// name.
func (s *Shared) Command(ctx context.Context, key string, op fsm.Op) fsm.Command {
	c := CallerOf(ctx)
	return fsm.Command{Actor: c.Actor, From: c.From, Key: key, Op: withVMs(op, s.Opts.Backend.View().CommandVM)}
}

// Commit proposes an op and returns its result, which may be a refusal. An error is the wire.Problem to answer with.
func (s *Shared) Commit(ctx context.Context, key string, op fsm.Op) (fsm.Result, error) {
	if p := CheckKey(key); p != nil {
		return fsm.Result{}, p
	}
	var res fsm.Result
	var err error
	given := key != ""
	if !given {
		// The command needs a key even if the caller never retries, because this node may have to send it to the leader twice.
		key = NewKey()
		res, err = s.Send(ctx, key, op)
	} else {
		res, _, err = s.SendKeyed(ctx, key, "", op)
	}
	if err != nil {
		return fsm.Result{}, s.OutcomeProblem(err, key, given)
	}
	return res, nil
}

// Send proposes an op. The error is that of the backend.
func (s *Shared) Send(ctx context.Context, key string, op fsm.Op) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Opts.ProposeTimeout)
	defer cancel()
	c := s.Command(ctx, key, op)
	res, err := s.Opts.Backend.Propose(ctx, c)
	if err != nil || !KeyReused(res) || reflect.DeepEqual(c.Op, op) {
		return res, err
	}
	// This can be a retry of a request that was made while only one VM had the name. Then the command in the log has the name instead of
	// the id.
	c.Op = op
	if first, err := s.Opts.Backend.Propose(ctx, c); err == nil && first.Replayed {
		return first, nil
	}
	return res, nil
}

// NewKey returns an idempotency key for a request without one.
func NewKey() string { return "auto-" + rand.Text() }

// CheckKey refuses an idempotency key that is not printable ASCII.
func CheckKey(key string) *wire.Problem {
	if i := strings.IndexFunc(key, func(r rune) bool { return r < ' ' || r > '~' }); i >= 0 {
		return RefuseField("header.Idempotency-Key", key, "byte %d is not printable ASCII", i)
	}
	return nil
}

// ETag returns the ETag of a revision, "" for revision 0, which an object has while nothing is set.
func ETag(revision uint64) string {
	if revision == 0 {
		return ""
	}
	return `"` + strconv.FormatUint(revision, 10) + `"`
}

// Revision returns the revision that the write is meant for, 0 for any.
func (in MatchInput) Revision() (uint64, error) {
	if in.IfMatch == "" {
		return 0, nil
	}
	n := len(in.IfMatch)
	if n > 2 && in.IfMatch[0] == '"' && in.IfMatch[n-1] == '"' {
		if rev, err := strconv.ParseUint(in.IfMatch[1:n-1], 10, 64); err == nil && rev > 0 {
			return rev, nil
		}
	}
	return 0, RefuseField("header.If-Match", in.IfMatch, `not an ETag of this API; send the ETag of a read, for example "17" with its quotes`)
}

// WaitOf returns how long to wait for receipts, 0 for not at all.
func WaitOf(in WaitInput) (time.Duration, error) {
	if in.Wait == "" {
		return 0, nil
	}
	return ParseWait("query.timeout", in.Timeout)
}

// MaxWait is the longest time that a request can wait for receipts.
const MaxWait = time.Minute

// ParseWait parses how long a request waits for receipts.
func ParseWait(location, text string) (time.Duration, error) {
	d, err := wire.ParseDuration(text)
	if err != nil || d < 100*time.Millisecond || d > MaxWait {
		return 0, RefuseField(location, text, "want a duration from 100ms to 60s, for example 5s")
	}
	return d, nil
}

func replayed(r fsm.Result) string {
	if r.Replayed {
		return "true"
	}
	return ""
}

// EncodeCursor returns the cursor for the page after an id. Callers must not interpret it.
func EncodeCursor(kind, after string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(kind + ":" + after))
}

// maxCursor limits the content of a cursor: two names and their lengths.
const maxCursor = 2*fsm.MaxNameBytes + 32

// DecodeCursor returns the id in a cursor for this kind of list, "" for an empty cursor, which means the first page.
func DecodeCursor(kind, cursor string) (after string, err error) {
	if cursor == "" {
		return "", nil
	}
	b, derr := base64.RawURLEncoding.Strict().DecodeString(cursor)
	if derr == nil && !strings.ContainsAny(cursor, "\r\n") { // even a strict decoder skips line breaks
		if after, ok := strings.CutPrefix(string(b), kind+":"); ok && after != "" && len(after) <= maxCursor {
			return after, nil
		}
	}
	return "", NotACursor(cursor)
}

// NotACursor returns the problem for a cursor that belongs to no page of this list.
func NotACursor(cursor string) error {
	return RefuseField("query.cursor", cursor, "not a cursor of this list; send the next of the page before, or none")
}

// Page collects up to limit items of a sequence and the cursor of the next page.
type Page[T any] struct {
	Kind  string
	Limit int
	Items []T
	last  string // id of the last item
	Next  *string
}

// Add appends an item, and reports whether there is room for more.
func (p *Page[T]) Add(id string, item func() T) bool {
	if len(p.Items) == p.Limit {
		p.Next = new(EncodeCursor(p.Kind, p.last))
		return false
	}
	p.Items = append(p.Items, item())
	p.last = id
	return true
}

// Wire converts the page for the API.
func (p *Page[T]) Wire() wire.Page[T] {
	if p.Items == nil {
		p.Items = []T{}
	}
	return wire.Page[T]{Items: p.Items, Next: p.Next}
}

// Requests and answers that several routes share.

// ListInput is the request of a list without filters.
type ListInput struct {
	ReadInput
	PageInput
}

// BodyOutput is an answer that does not depend on the replicated state alone.
type BodyOutput[T any] struct{ Body T }

// StateOutput answers a read from the replicated state.
type StateOutput[T any] struct {
	ReadHeaders
	Body T
}

// RevisionOutput answers a read of one object.
type RevisionOutput[T any] struct {
	ReadHeaders
	ETag string `header:"ETag"`
	Body T
}

// ObjectOutput answers a write with the object that it created or changed.
type ObjectOutput[T any] struct {
	WriteHeaders
	Body T
}

// DeletedOutput answers a write that deleted an object.
type DeletedOutput struct{ WriteHeaders }

// NotFound returns the problem for a parameter whose object does not exist. why is the message about the parameter; format and args are the
// text about the whole request.
func NotFound(location, value, why, format string, args ...any) *wire.Problem {
	return ProblemAt(wire.CodeNotFound, wire.FieldError{Location: location, Message: why, Value: value}, format, args...)
}
