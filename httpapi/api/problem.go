package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/errtext"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/when"
)

const maxEcho = 256 // bytes of a wrong value that are sent back

// KindOf returns the HTTP status and the title of a code; status 0 for an unknown code.
func KindOf(code wire.Code) (status int, title string) {
	for _, kind := range [...]struct {
		code   wire.Code
		status int
		title  string
	}{
		{wire.CodeInvalid, http.StatusUnprocessableEntity, "The request is not valid"},
		{wire.CodeTooWide, http.StatusUnprocessableEntity, "The prefix is too wide"},
		{wire.CodeKeyUsed, http.StatusUnprocessableEntity, "The Idempotency-Key was used for another request"},
		{wire.CodeUnsupported, http.StatusUnprocessableEntity, "The value is not supported by this version"},
		{wire.CodeMalformedJSON, http.StatusBadRequest, "The body is not JSON"},
		{wire.CodeUnauthorized, http.StatusUnauthorized, "A valid token is needed"},
		{wire.CodeLoginRefused, http.StatusUnauthorized, "The login was refused"},
		{wire.CodeCodeRequired, http.StatusUnauthorized, "A one-time code is needed"},
		{wire.CodeSetupRequired, http.StatusForbidden, "Something else must be done first"},
		{wire.CodeCrossOrigin, http.StatusForbidden, "The request may come from another site"},
		{wire.CodeTooManyLogins, http.StatusTooManyRequests, "Too many logins"},
		{wire.CodeTooManyReports, http.StatusTooManyRequests, "Too many reports"},
		{wire.CodeForbidden, http.StatusForbidden, "The caller may not do this"},
		{wire.CodeNotFound, http.StatusNotFound, "Not found"},
		{wire.CodeVMNotFound, http.StatusNotFound, "The VM does not exist"},
		{wire.CodeMethod, http.StatusMethodNotAllowed, "Method not allowed"},
		{wire.CodeRequestTimeout, http.StatusRequestTimeout, "The body did not arrive in time"},
		{wire.CodeAmbiguous, http.StatusConflict, "The name is ambiguous"},
		{wire.CodeGuardConflict, http.StatusConflict, "The target must never be blocked"},
		{wire.CodeConflict, http.StatusConflict, "The state does not allow this"},
		{wire.CodeTooMany, http.StatusConflict, "This would touch too much without a confirmation"},
		{wire.CodeDoNotBlock, http.StatusConflict, "The account or VM must not be blocked yet"},
		{wire.CodeUpgrade, http.StatusConflict, "This has to wait until the fleet's upgrade is finished"},
		{wire.CodeAborted, http.StatusConflict, "Another element of the request was refused"},
		{wire.CodePrecondition, http.StatusPreconditionRequired, "If-Match is missing"},
		{wire.CodeRevision, http.StatusPreconditionFailed, "The revision does not match"},
		{wire.CodeTooLarge, http.StatusRequestEntityTooLarge, "The body is too large"},
		{wire.CodeMediaType, http.StatusUnsupportedMediaType, "The media type is not supported"},
		{wire.CodeInternal, http.StatusInternalServerError, "Internal error"},
		{wire.CodeProvider, http.StatusBadGateway, "The identity provider can't be asked"},
		{wire.CodeNoQuorum, http.StatusServiceUnavailable, "No quorum"},
		{wire.CodeNotReady, http.StatusServiceUnavailable, "Not ready"},
		{wire.CodeTooManyStreams, http.StatusServiceUnavailable, "Too many event streams"},
		{wire.CodeShuttingDown, http.StatusServiceUnavailable, "Shutting down"},
		{wire.CodeUnknownOutcome, http.StatusGatewayTimeout, "Outcome unknown"},
	} {
		if kind.code == code {
			return kind.status, kind.title
		}
	}
	return 0, ""
}

// CodeOf returns the API's code for a code of the state machine. Most have the same text, but for some conflicts the API has only one code.
// It returns false for a code that this build does not know.
func CodeOf(code fsm.Code) (wire.Code, bool) {
	switch code {
	case fsm.CodeStale, fsm.CodeNodeExists, fsm.CodeNodeRetired, fsm.CodeTokenUnknown, fsm.CodeTokenExpired,
		fsm.CodeTokenUsed, fsm.CodeTokenBound:
		return wire.CodeConflict, true
	default:
		status, _ := KindOf(wire.Code(code))
		return wire.Code(code), status != 0
	}
}

// Refuse returns the problem with this code and text, for a handler to return as its error.
func Refuse(code wire.Code, format string, args ...any) *wire.Problem {
	status, title := KindOf(code)
	return &wire.Problem{
		Type:   "urn:palisade:problem:" + string(code),
		Title:  title,
		Status: status,
		Detail: Readable(fmt.Sprintf(format, args...)),
		Code:   code,
	}
}

// RefuseField returns the problem for an invalid field.
func RefuseField(location string, value any, format string, args ...any) *wire.Problem {
	msg := fmt.Sprintf(format, args...)
	return ProblemAt(wire.CodeInvalid, wire.FieldError{Location: location, Message: msg, Value: value}, "%s: %s", location, msg)
}

// ProblemAt returns a problem about one field.
func ProblemAt(code wire.Code, field wire.FieldError, format string, args ...any) *wire.Problem {
	p := Refuse(code, format, args...)
	field.Message, field.Value = Readable(field.Message), Echo(field.Value)
	p.Errors = []wire.FieldError{field}
	return p
}

// Fields maps the fields that the state machine may name in a refusal to their location and value in the request.
type Fields map[string]wire.FieldError

// LiftsTarget is a key in Fields that marks a write whose target is in the query.
const LiftsTarget = "lifts target"

// isWrittenVM reports whether the field is the VM that a write is about. A missing VM then has its own code, so that a caller who lifts a
// block can tell a missing VM from a missing block.
func (f Fields) isWrittenVM(field string) bool {
	_, lifts := f[LiftsTarget]
	location := f[field].Location
	return strings.HasSuffix(location, ".vm") && (lifts || strings.HasPrefix(location, "body."))
}

// At names a value of the request by its location.
func At(location string, value any) wire.FieldError {
	return wire.FieldError{Location: location, Value: value}
}

// Refusal returns the problem for a refusal of the state machine.
func Refusal(e *fsm.Error, fields Fields) *wire.Problem {
	code, ok := CodeOf(e.Code)
	if !ok {
		code = wire.CodeInvalid // still a refusal: nothing changed
	}
	if code == wire.CodeNotFound && fields.isWrittenVM(e.Field) {
		code = wire.CodeVMNotFound
	}
	if e.Code == fsm.CodeRevision && strings.HasPrefix(e.Detail, "revision ") { // the numbers are log indexes, which tell people nothing
		e = &fsm.Error{Code: e.Code, Field: e.Field, Detail: "it has changed since you read it; read it again"}
	}
	p := Refuse(code, "%s", e.Error())
	if e.UnknownVM() {
		p.Cause = wire.CodeVMNotFound
	}
	if e.Field != "" {
		f, ok := fields[e.Field]
		if !ok {
			f.Location = "body." + e.Field
		}
		p.Errors = []wire.FieldError{{Location: f.Location, Message: Readable(e.Detail), Value: Echo(f.Value)}}
	}
	return p
}

// escaped matches a character that the state machine has escaped in a name. It also matches an escaped backslash, so that a "u" after that
// backslash is not mistaken for an escape.
var escaped = regexp.MustCompile(`\\\\|\\u[0-9a-f]{4}|\\U[0-9a-f]{8}`)

// Readable removes the escapes from names in a refusal, writes its durations as people do, and rewords the errors of Go's libraries. The
// state machine can't do that itself, because its refusals are a part of the state, which must be the same on nodes of all builds.
func Readable(detail string) string {
	return escaped.ReplaceAllStringFunc(when.Brief(errtext.Plain(detail)), func(s string) string {
		if c, _, _, err := strconv.UnquoteChar(s, 0); err == nil && unicode.IsPrint(c) {
			return string(c)
		}
		return s
	})
}

// OutcomeProblem returns the problem for an error of Propose or ReadIndex, in some cases with headers. given reports that the caller sent
// the key, so there may have been an earlier attempt with it.
func (s *Shared) OutcomeProblem(err error, key string, given bool) error {
	switch {
	case errors.Is(err, fsm.ErrUnavailable):
		p := Refuse(wire.CodeNoQuorum, "%s; nothing was changed and reads still answer", err)
		if given {
			p = Refuse(wire.CodeNoQuorum, "%s; this try changed nothing and reads still answer. If an earlier try with the same Idempotency-Key (%s) was "+
				"not answered, or with 504, it can still take effect: a retry with that key tells", err, key)
			p.Instance = key
		}
		return huma.ErrorWithHeaders(p, http.Header{"Retry-After": {"1"}})
	case errors.Is(err, fsm.ErrUnknown), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		p := Refuse(wire.CodeUnknownOutcome, "%s"+retryAdvice+" (%s) is safe: it has at most one effect and tells the outcome", err, key)
		p.Instance = key
		return huma.ErrorWithHeaders(p, http.Header{"Retry-After": {"1"}})
	}
	if refused, ok := errors.AsType[*fsm.Error](err); ok { // the write can't be encoded, for example because it is too large
		return Refusal(refused, Fields{})
	}
	s.Log.Error("write was refused by this node", "error", err)
	return Refuse(wire.CodeInternal, "this node could not send the write to the fleet; nothing was changed")
}

const retryAdvice = "; a retry with the same Idempotency-Key"

// withoutKeyAdvice returns a problem without its advice to repeat a key, if the route takes no key: a retry would then take effect twice.
func withoutKeyAdvice(op *huma.Operation, p *wire.Problem) *wire.Problem {
	cause, _, advises := strings.Cut(p.Detail, retryAdvice)
	if !advises || slices.ContainsFunc(op.Parameters, func(in *huma.Param) bool { return in.Name == "Idempotency-Key" }) {
		return p
	}
	return Refuse(p.Code, "%s; look at the present state before you send it again", cause)
}

// Echo shortens a wrong value for the answer. It never returns a whole document.
func Echo(v any) any {
	if s, ok := v.(string); ok {
		if len(s) <= maxEcho {
			return s
		}
		cut := maxEcho
		for cut > 0 && !utf8.RuneStart(s[cut]) {
			cut--
		}
		return s[:cut] + "…"
	}
	switch v.(type) {
	case bool, float64, int, int64, uint64, nil:
		return v
	}
	b, err := json.Marshal(v)
	if err != nil || len(b) > maxEcho {
		return nil
	}
	return v
}

// writeProblem writes a problem without huma.
func writeProblem(w http.ResponseWriter, p *wire.Problem) {
	b, err := json.Marshal(p)
	if err != nil { // an Errors value that does not encode
		p.Errors = nil
		b, _ = json.Marshal(p)
	}
	w.Header().Set("Content-Type", p.ContentType(""))
	w.WriteHeader(p.Status)
	_, _ = w.Write(append(b, '\n'))
}

// rewriteErrors is a huma transformer that converts huma's own errors (decoding and validation) into problems with a code, without
// repeating whole bodies. It also fits the advice of an unknown outcome to the route.
func rewriteErrors(ctx huma.Context, _ string, v any) (any, error) {
	if p, ok := v.(*wire.Problem); ok && p.Code == wire.CodeUnknownOutcome {
		return withoutKeyAdvice(ctx.Operation(), p), nil
	}
	m, ok := v.(*huma.ErrorModel)
	if !ok {
		return v, nil
	}
	switch m.Status {
	case http.StatusBadRequest:
		detail := "a JSON body is required"
		if len(m.Errors) > 0 {
			detail = "the body is not one JSON document: " + m.Errors[0].Message
		}
		return Refuse(wire.CodeMalformedJSON, "%s", detail), nil
	case http.StatusRequestEntityTooLarge:
		return Refuse(wire.CodeTooLarge, "the body has more than the %d bytes allowed", ctx.Operation().MaxBodyBytes-1), nil
	case http.StatusUnsupportedMediaType:
		return Refuse(wire.CodeMediaType, "Content-Type %q is not supported; send application/json", Echo(ctx.Header("Content-Type"))), nil
	case http.StatusRequestTimeout:
		return Refuse(wire.CodeRequestTimeout, "the body did not arrive within %s", ctx.Operation().BodyReadTimeout), nil
	case http.StatusUnprocessableEntity:
		return InvalidProblem(ctx.Operation(), m.Errors), nil
	}
	log := FleetOf(ctx.Context()).s.Log
	log.Error("request failed", "operation", ctx.Operation().OperationID, "detail", m.Detail, "errors", m.Errors)
	p := Refuse(wire.CodeInternal, "the request could not be answered")
	p.Status = m.Status // chosen by huma
	return p, nil
}

// WriteError writes a problem and its headers without huma.
func WriteError(w http.ResponseWriter, err error) {
	if he, ok := errors.AsType[huma.HeadersError](err); ok {
		for name, values := range he.GetHeaders() {
			w.Header()[name] = values
		}
	}
	writeProblem(w, ProblemIn(err))
}

// ReadFault returns the problem for a body that could not be read to its end.
func ReadFault(err error) *wire.Problem {
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return Refuse(wire.CodeTooLarge, "the body has more than the %d bytes allowed; send it in parts", tooLarge.Limit)
	}
	if kind := (*text.KindError)(nil); errors.As(err, &kind) {
		return Refuse(wire.CodeMediaType, "the body is not JSON lines: %s", kind)
	}
	if wrong, ok := errors.AsType[*text.EncodingError](err); ok {
		return Refuse(wire.CodeMediaType, "the body is not text in UTF-8: %s", wrong)
	}
	return Refuse(wire.CodeRequestTimeout, "the body did not arrive whole within %s", BulkReadTimeout)
}

// ProblemIn returns the problem that an error wraps, or an internal error if it wraps none.
func ProblemIn(err error) *wire.Problem {
	if p, ok := errors.AsType[*wire.Problem](err); ok {
		return p
	}
	return Refuse(wire.CodeInternal, "the write failed")
}
