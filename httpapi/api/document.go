package api

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// describe adds the scope and the problems of a route to the document. The types of its handler do not have them.
func (rt Route) describe(op *huma.Operation, schemas huma.Registry) {
	codes := slices.Clone(rt.o.Codes)
	if rt.keyed != nil {
		codes = append(codes, wire.CodeUnauthorized, wire.CodeTooManyLogins)
		op.Security = []map[string][]string{{"token": {}}}
		op.Description = strings.TrimSpace(op.Description +
			"\n\nOnly for a " + rt.keyed.Kind + " with its own key, which it sends as a token. No role allows it.")
	} else if rt.o.Scope != ScopeOpen {
		codes = append(codes, wire.CodeUnauthorized, wire.CodeForbidden)
		op.Security = []map[string][]string{{"token": {}}, {"session": {}}}
		op.Description = strings.TrimSpace(op.Description + "\n\nRole: " + strings.ReplaceAll(rt.scopeText(), `"`, "") + ".")
	}
	if alias := pathAlias(op.Path); alias != "" {
		op.Description += "\n\nAlias: `" + alias + "`"
	}
	codes = append(codes, wire.CodeInvalid, wire.CodeInternal)
	switch {
	case op.Method != http.MethodGet:
		codes = append(codes, wire.CodeKeyUsed, wire.CodeNoQuorum, wire.CodeUnknownOutcome)
	case rt.stream:
	case rt.o.Scope == fsm.ScopeViewer, rt.o.Scope == ScopeInfrastructure:
		// The caller can demand an answer with all earlier writes, which needs a quorum.
		codes = append(codes, wire.CodeNoQuorum)
	}
	if op.Method == http.MethodPost || op.Method == http.MethodPut || op.Method == http.MethodPatch {
		codes = append(codes, wire.CodeMalformedJSON, wire.CodeTooLarge, wire.CodeMediaType, wire.CodeRequestTimeout)
	}
	schema := schemas.Schema(reflect.TypeFor[wire.Problem](), true, "Problem")
	byStatus := map[int][]string{}
	for _, c := range codes {
		st, _ := KindOf(c)
		if !slices.Contains(byStatus[st], string(c)) {
			byStatus[st] = append(byStatus[st], string(c))
		}
	}
	op.Responses = map[string]*huma.Response{}
	for st, names := range byStatus {
		slices.Sort(names)
		op.Responses[strconv.Itoa(st)] = &huma.Response{
			Description: http.StatusText(st) + ": code " + strings.Join(names, ", "),
			Content:     map[string]*huma.MediaType{"application/problem+json": {Schema: schema}},
		}
	}
}

// scopeText describes who may use the route.
func (rt Route) scopeText() string {
	switch {
	case rt.o.Scope == ScopeAny:
		return "any"
	case rt.o.Scope == ScopeLocal:
		return "none; only root on the node itself, by the agent's Unix socket"
	case rt.billingInPart:
		return scopesThat(func(s fsm.Scope) bool { return Allows(s, rt.o.Scope) }) + "; billing for what concerns unpaid VMs and accounts"
	}
	return scopesThat(rt.admits)
}

// finishDocument adds what no single route knows to the OpenAPI document.
func finishDocument(o *huma.OpenAPI) {
	o.Info.Description = "The HTTP API of a Palisade node. Every node answers for the whole fleet. " +
		"Errors are RFC 9457 problems with a stable code."
	o.Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {
		Type: "http", Scheme: "bearer",
		Description: "An API token. Callers on the Unix socket need none.",
	}, "session": {
		Type: "apiKey", In: "cookie", Name: SessionCookie,
		Description: "Set by a login. With it, every request but GET needs the header " + CSRFHeader + ": 1.",
	}}
	// huma registers its own error model, which no answer uses.
	delete(o.Components.Schemas.Map(), "ErrorModel")
	delete(o.Components.Schemas.Map(), "ErrorDetail")
	o.Servers = []*huma.Server{{URL: "/", Description: "The node that serves this document. Every node answers for the whole fleet"}}
	refine(o.Components.Schemas)
	preview := o.Components.Schemas.Schema(reflect.TypeFor[wire.Preview](), true, "Preview")
	tags := map[string]bool{}
	for _, path := range o.Paths {
		for _, op := range []*huma.Operation{path.Get, path.Post, path.Put, path.Patch, path.Delete} {
			if op == nil {
				continue
			}
			if op.Method != http.MethodGet {
				describeWrite(op, preview, o.Components.Schemas)
			}
			op.Tags = []string{tagOf(op.Path)}
			tags[op.Tags[0]] = true
			if op.Security == nil { // an empty list says that no login is needed; a missing one looks like an oversight
				op.Security = []map[string][]string{}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		o.Tags = append(o.Tags, &huma.Tag{Name: name})
	}
}

// tagOf returns the tag by which generators group a route: the first part of its path after the version.
func tagOf(path string) string {
	name, versioned := strings.CutPrefix(path, "/v1/")
	if !versioned {
		return "node"
	}
	name, _, _ = strings.Cut(name, "/")
	return name
}

// describeWrite adds the answers to requests with wait and dry_run.
func describeWrite(op *huma.Operation, preview *huma.Schema, schemas huma.Registry) {
	has := func(name string) bool {
		return slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.In == "query" && p.Name == name })
	}
	if has("wait") {
		accepted := *op.Responses[strconv.Itoa(op.DefaultStatus)]
		accepted.Description = "Committed, but with wait=enforced some live node did not confirm in time"
		op.Responses["202"] = &accepted
	}
	if !has("dry_run") {
		return
	}
	done := op.Responses["200"]
	if done == nil {
		op.Responses["200"] = &huma.Response{
			Description: "With dry_run=true",
			Content:     map[string]*huma.MediaType{"application/json": {Schema: preview}},
		}
		return
	}
	media := done.Content["application/json"]
	if media != nil {
		if own := schemas.SchemaFromRef(media.Schema.Ref); own != nil && own.Properties["dry_run"] != nil {
			return // the answer has its own field for a dry run
		}
		done.Content = map[string]*huma.MediaType{"application/json": {Schema: &huma.Schema{OneOf: []*huma.Schema{media.Schema, preview}}}}
		done.Description += "; with dry_run=true a Preview"
	}
}

// refine adds what the types of package wire can't express: which documents refuse unknown fields, and the forms of types with their own
// decoder. Requests are validated by the same schemas.
func refine(schemas huma.Registry) {
	all := schemas.Map()
	strict := []string{"Target", "Rate", "Port", "RedirectPage", "BlockPatch", "BulkOp", "BulkLift", "BulkPatch"}
	for name, schema := range all {
		// Future answers may have more fields. Clients that are generated from the document must accept them.
		if !strings.HasSuffix(name, "Request") && !slices.Contains(strict, name) {
			schema.AdditionalProperties = nil
		}
	}
	for name, schema := range all {
		describeAliases(name, schema)
		describeHidden(schema, schemas.TypeFromRef("#/components/schemas/"+name))
	}
	allowShortPorts(schemas)
	acceptAnswer(all["SettingsRequest"], all["Settings"])
	acceptAnswer(all["PolicyRequest"], all["NamedPolicy"])
	acceptAnswer(all["AccountRequest"], all["Account"])
	for _, name := range []string{"BlockPatch", "BulkPatch"} {
		for field, format := range map[string]string{"starts_at": "date-time", "ends_at": "date-time", "note": "", "public_note": ""} {
			old := all[name].Properties[field]
			nullable := &huma.Schema{Type: huma.TypeString, Nullable: true, Format: format, Description: old.Description, MaxLength: old.MaxLength}
			nullable.PrecomputeMessages()
			all[name].Properties[field] = nullable
		}
	}
	for name := range all {
		if strings.HasPrefix(name, "Optional") {
			delete(all, name)
		}
	}
}

// acceptAnswer lets a request have the other fields of an answer, so that callers can send back what they have read. The schemas are nil
// if the server lacks their feature.
func acceptAnswer(request, answer *huma.Schema) {
	if request == nil || answer == nil {
		return
	}
	for name := range answer.Properties {
		if request.Properties[name] == nil {
			request.Properties[name] = &huma.Schema{ReadOnly: true, Description: "It is ignored in requests"}
		}
	}
	request.PrecomputeMessages()
}

// allowShortPorts lets requests have ports in their short form. It can be called again after more routes were registered.
func allowShortPorts(schemas huma.Registry) {
	short := &huma.Schema{Type: huma.TypeString, Pattern: wire.PortPattern, Description: "Short form, for example tcp/25"}
	short.PrecomputeMessages()
	for name, schema := range schemas.Map() {
		ports := schema.Properties["ports"]
		isRequest := strings.HasSuffix(name, "Request") || strings.HasSuffix(name, "Patch")
		if ports != nil && isRequest && (ports.Items == nil || ports.Items.OneOf == nil) {
			ports.Items = &huma.Schema{OneOf: []*huma.Schema{short, ports.Items}}
		}
	}
}

// describeHidden adds to the description of each hidden field for which scopes it is empty, see hidden.go.
func describeHidden(schema *huma.Schema, t reflect.Type) {
	if t == nil || t.Kind() != reflect.Struct {
		return
	}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if scopes := f.Tag.Get("hide"); scopes != "" && scopes != hiddenQuotes && schema.Properties[name] != nil {
			p := schema.Properties[name]
			p.Description = strings.TrimPrefix(p.Description+". Empty for callers with the role "+strings.ReplaceAll(scopes, ",", " or "), ". ")
		}
	}
}

// Raw is the output of a route that writes its answer itself, see AnswerWith.
type Raw struct{ Body func(huma.Context) }

// AnswerWith returns the output of a handler that writes its answer itself.
func AnswerWith(write http.HandlerFunc) *Raw {
	return &Raw{Body: func(c huma.Context) {
		r, w := humachi.Unwrap(c)
		write(w, r)
	}}
}

// ownRoutes returns the routes of the OpenAPI document and of the metrics.
func (s *Shared) ownRoutes() []Route {
	scrape := promhttp.HandlerFor(s.Opts.Registry, promhttp.HandlerOpts{})
	return []Route{
		NewRoute(Operation{Method: http.MethodGet, Path: "/openapi.json", ID: "openapi", Scope: ScopeOpen,
			Summary: "This document"},
			s.serveDocument, Answers(Body{Description: "OpenAPI 3.1", Types: map[string]any{"application/openapi+json": nil}})),
		NewRoute(Operation{Method: http.MethodGet, Path: "/metrics", ID: "metrics", Scope: fsm.ScopeMetrics,
			Summary: "Prometheus metrics"},
			func(context.Context, *struct{}) (*Raw, error) { return AnswerWith(scrape.ServeHTTP), nil },
			Answers(Body{Description: "Prometheus text format", Types: map[string]any{"text/plain": nil}})),
	}
}

func (s *Shared) serveDocument(context.Context, *struct{}) (*Raw, error) {
	doc, err := s.openapi()
	if err != nil {
		return nil, err
	}
	return AnswerWith(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/openapi+json")
		_, _ = w.Write(doc)
	}), nil
}
