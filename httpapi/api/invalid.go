package api

import (
	"fmt"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/errtext"
)

// InvalidProblem converts the errors of huma's validation.
func InvalidProblem(op *huma.Operation, errs []*huma.ErrorDetail) *wire.Problem {
	const limit = 20
	p := Refuse(wire.CodeInvalid, "the request is not valid")
	secret, _ := op.Metadata[secretKey].(bool)
	var text []string
	for _, e := range errs[:min(len(errs), limit)] {
		f := fieldError(op, e)
		f.Value = Echo(f.Value)
		if secret {
			f.Value = nil
		}
		p.Errors = append(p.Errors, f)
		text = append(text, f.Location+": "+f.Message)
	}
	if len(text) > 0 {
		p.Detail = strings.Join(text[:min(len(text), 3)], "; ")
	}
	return p
}

// fieldError words an error of huma's validation or decoding like the API's own refusals, and locates it at its field.
func fieldError(op *huma.Operation, e *huma.ErrorDetail) wire.FieldError {
	f := wire.FieldError{Location: e.Location, Value: e.Value}
	if name, ok := between(e.Message, validation.MsgExpectedRequiredProperty); ok {
		return wire.FieldError{Location: e.Location + "." + name, Message: "is missing"}
	}
	if field, want, ok := errtext.WrongType(e.Message); ok { // the value of this error is the whole body
		return wire.FieldError{Location: strings.TrimSuffix(e.Location+"."+field, "."), Message: want}
	}
	switch e.Message {
	case validation.MsgUnexpectedProperty:
		f.Message = "unknown field"
		if m, ok := e.Value.(map[string]any); ok {
			f.Value = m[e.Location[strings.LastIndexByte(e.Location, '.')+1:]]
		}
	case validation.MsgExpectedMatchExactlyOneSchema:
		f.Message = oneOfMessage(e.Location)
	case "unknown query parameter":
		f.Message = "unknown query parameter; known are: " + knownQuery(op)
	default:
		f.Message = schemaMessage(e.Message)
	}
	return f
}

// schemaMessage rewords the message about a value that does not fit its schema.
func schemaMessage(message string) string {
	const empty, timestamp = "is empty: give a value, or leave it out", "want a time in RFC 3339, such as 2027-01-31T09:00:00Z"
	for _, m := range [...]struct{ of, want string }{
		{fmt.Sprintf(validation.MsgExpectedMinLength, 1), empty},
		{fmt.Sprintf(validation.MsgExpectedMinItems, 1), empty},
		{validation.MsgExpectedMinLength, "want at least %s characters"},
		{validation.MsgExpectedMaxLength, "want at most %s characters"},
		{validation.MsgExpectedMinItems, "want at least %s entries"},
		{validation.MsgExpectedMaxItems, "want at most %s entries"},
		{validation.MsgExpectedMinimumNumber, "want at least %s"},
		{validation.MsgExpectedMaximumNumber, "want at most %s"},
		{validation.MsgExpectedExclusiveMinimumNumber, "want more than %s"},
		{validation.MsgExpectedExclusiveMaximumNumber, "want less than %s"},
		{validation.MsgExpectedOneOf, "want one of %s"},
		{validation.MsgExpectedMatchPattern, "must match the pattern %s"},
		{validation.MsgExpectedArrayItemsUnique, "has an entry twice"},
		{validation.MsgExpectedRFC3339DateTime, timestamp},
		{"invalid date/time for format %s", timestamp},
		{validation.MsgExpectedInteger, "want a whole number"},
		{"invalid integer", "want a whole number"},
		{validation.MsgExpectedNumber, "want a number"},
		{"invalid float", "want a number"},
		{validation.MsgExpectedBoolean, "want true or false"},
		{"invalid boolean", "want true or false"},
		{validation.MsgExpectedString, "want a string"},
		{validation.MsgExpectedArray, "want an array"},
		{validation.MsgExpectedObject, "want an object"},
		{"required %s parameter is missing", "is missing"},
	} {
		if value, ok := between(message, m.of); ok {
			return strings.Replace(m.want, "%s", value, 1)
		}
	}
	return errtext.Plain(message)
}

// between reports whether a message was made from a format with at most one verb, and returns the text in place of the verb.
func between(message, format string) (value string, ok bool) {
	before, after, hasVerb := strings.Cut(format, "%")
	if !hasVerb {
		return "", message == format
	}
	value, begins := strings.CutPrefix(message, before)
	value, ends := strings.CutSuffix(value, after[1:])
	return value, begins && ends
}

// oneOfMessage returns the message for a value that matches no form of a schema. Only Port has two forms.
func oneOfMessage(location string) string {
	if strings.Contains(location, "ports[") {
		return `want for example "tcp/25", "udp/1000-2000", "icmp" or {"protocol":"tcp","from":25,"to":25}`
	}
	return validation.MsgExpectedMatchExactlyOneSchema
}

func knownQuery(op *huma.Operation) string {
	var names []string
	for _, p := range op.Parameters {
		if p.In == "query" {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
