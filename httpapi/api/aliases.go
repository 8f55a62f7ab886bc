package api

import (
	"bytes"
	"encoding/json"
	"io"
	"path"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

// pathAlias returns the second path of a route, in standard terms, or "" if it has none. docs/reference/glossary.md lists all aliases.
func pathAlias(route string) string {
	for original, standard := range map[string]string{
		"/v1/answers":         "/v1/responses",
		"/v1/guards":          "/v1/protected",
		"/v1/ceilings":        "/v1/thresholds",
		"/v1/notify/gateways": "/v1/notify/channels",
		"/v1/notify/messages": "/v1/notify/notifications",
		"/v1/traffic/sums":    "/v1/traffic/totals",
	} {
		if strings.HasPrefix(route+"/", original+"/") {
			return standard + route[len(original):]
		}
	}
	return ""
}

// fieldAliases maps the standard names of top-level fields to their original names, for each schema of a request body.
func fieldAliases() map[string]map[string]string {
	return map[string]map[string]string{
		"TokenRequest":    {"role": "scope"},
		"UserRequest":     {"role": "scope"},
		"VMRequest":       {"anti_spoofing": "source_guard"},
		"VMPatchRequest":  {"anti_spoofing": "source_guard"},
		"SettingsRequest": {"anti_spoofing": "source_guard"},
		"AppRequest":      {"entry_hosts": "fronts", "app_hosts": "backs", "connect": "link", "disconnect": "unlink"},
	}
}

// describeAliases names the aliases of a schema's fields in their descriptions.
func describeAliases(name string, schema *huma.Schema) {
	for standard, original := range fieldAliases()[name] {
		if p := schema.Properties[original]; p != nil {
			p.Description = strings.TrimPrefix(p.Description+". Alias: `"+standard+"`", ". ")
		}
	}
}

// withFieldAliases returns a handler that accepts the aliases in the operation's request body, if that has any.
func withFieldAliases(op *huma.Operation, next func(huma.Context)) func(huma.Context) {
	if op.RequestBody == nil {
		return next
	}
	for _, media := range op.RequestBody.Content {
		if media.Schema == nil {
			continue
		}
		if aliases := fieldAliases()[path.Base(media.Schema.Ref)]; aliases != nil {
			return func(c huma.Context) { next(aliasContext{humaContext: c, aliases: aliases}) }
		}
	}
	return next
}

// aliasContext renames fields when huma reads the body: after it has set the read deadline, and before it validates.
type aliasContext struct {
	humaContext
	aliases map[string]string
}

// Unwrap lets humachi reach the request and the response.
func (c aliasContext) Unwrap() huma.Context { return c.humaContext }

// BodyReader implements huma.Context.
func (c aliasContext) BodyReader() io.Reader {
	limit := c.Operation().MaxBodyBytes
	body, err := io.ReadAll(io.LimitReader(c.humaContext.BodyReader(), limit))
	switch {
	case err != nil:
		return failedReader{err}
	case int64(len(body)) == limit: // shorter names must not hide that it is too large
		return bytes.NewReader(body)
	}
	return bytes.NewReader(renameFields(body, c.aliases))
}

type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }

// renameFields replaces aliases among the top-level names of a JSON object, and keeps all other bytes. So UnmarshalJSON still refuses a
// malformed document, and one that has a field under both names.
func renameFields(body []byte, aliases map[string]string) []byte {
	start := bytes.IndexByte(body, '{') // a byte order mark may precede it
	if start < 0 {
		return body
	}
	dec := json.NewDecoder(bytes.NewReader(body[start:]))
	if _, err := dec.Token(); err != nil {
		return body
	}
	var out []byte
	copied := 0
	for dec.More() {
		token, err := dec.Token()
		closingQuote := start + int(dec.InputOffset()) - 1
		if err != nil || dec.Decode(new(json.RawMessage)) != nil {
			return body
		}
		if name, _ := token.(string); aliases[name] != "" {
			openingQuote := bytes.LastIndexByte(body[:closingQuote], '"')
			out = append(append(out, body[copied:openingQuote+1]...), aliases[name]...)
			copied = closingQuote
		}
	}
	return append(out, body[copied:]...)
}
