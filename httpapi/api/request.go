package api

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// ReadInput has the parameters of every read.
type ReadInput struct {
	Consistency string `query:"consistency" enum:"local,strong" default:"local" doc:"strong: the response includes every write that was answered before; needs a quorum"`
}

// ReadHeaders say how old the state behind an answer is.
type ReadHeaders struct {
	Index uint64 `header:"Palisade-Index" doc:"Log index of the state that answered"`
	Age   int64  `header:"Palisade-Age-Ms" doc:"Greatest possible age of that state in milliseconds; -1 if unknown"`
}

// WriteInput has the parameters of every write.
type WriteInput struct {
	Key    string `header:"Idempotency-Key" maxLength:"255" doc:"For a day, or 65,536 writes of the fleet if that is sooner, repeated requests with the same key take effect only once; the response has the present state of the object. After that, the key can be used for another request"`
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
