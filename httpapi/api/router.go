package api

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/go-chi/chi/v5"
	"github.com/klauspost/compress/gzhttp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

const secretKey = "secret" // has Operation.Secret in huma.Operation.Metadata

// newCompression returns a wrapper of handlers that compresses large JSON answers if the caller accepts it. The first page of 2,900 VMs has
// 630 KB, compressed 40 KB. It is only for reads, whose answers have no secrets. Nevertheless it randomizes their length, against the
// BREACH attack.
func newCompression() (func(http.Handler) http.HandlerFunc, error) {
	return gzhttp.NewWrapper(gzhttp.MinSize(4<<10), gzhttp.CompressionLevel(gzip.BestSpeed),
		gzhttp.ContentTypes([]string{"application/json"}), gzhttp.RandomJitter(32, 0, false))
}

// humaConfig disables everything that huma serves by itself, so that only our table adds routes.
func humaConfig(times TimeFields) huma.Config {
	cfg := huma.DefaultConfig("Palisade", "v1")
	cfg.OpenAPIPath, cfg.DocsPath, cfg.SchemasPath = "", "", ""
	cfg.CreateHooks = nil
	cfg.RejectUnknownQueryParameters = true
	cfg.Transformers = []huma.Transformer{rewriteErrors, hideFields}
	cfg.Formats = map[string]huma.Format{
		"application/json":         {Marshal: times.marshal, Unmarshal: UnmarshalJSON},
		"json":                     {Unmarshal: UnmarshalJSON}, // of application/merge-patch+json
		"application/problem+json": {Marshal: MarshalJSON},
	}
	return cfg
}

// marshal writes one document with nine decimals in its times.
func (f TimeFields) marshal(w io.Writer, v any) error {
	var b bytes.Buffer
	if err := MarshalJSON(&b, v); err != nil {
		return err
	}
	_, err := w.Write(f.Fill(b.Bytes()))
	return err
}

// MarshalJSON writes one document and a newline.
func MarshalJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// mounter adds routes to the router, with authorization.
type mounter struct {
	s         *Shared
	compress  func(http.Handler) http.HandlerFunc
	customers *keyed // nil if no feature serves customers
}

func (m *mounter) mount(rt Route, op operation) {
	path := op.Path
	tail := strings.HasSuffix(path, "/{prefix}") // a prefix has a slash in it
	if tail {
		path = strings.TrimSuffix(path, "{prefix}") + "*"
	}
	rm := m.s.Metrics.route(op.Path, op.Method, rt.stream)
	next := func(w http.ResponseWriter, r *http.Request) {
		if limit := op.MaxBodyBytes - 1; r.ContentLength > limit { // before any of the body is read
			writeProblem(w, Refuse(wire.CodeTooLarge, "the body has %d bytes, more than the %d bytes allowed; nothing was changed",
				r.ContentLength, limit))
			return
		}
		if tail {
			r.SetPathValue("prefix", chi.URLParam(r, "*"))
		}
		op.handle(newContext(op.Operation, w, r))
	}
	next = rt.intercept(next)
	if op.Method == http.MethodGet && !rt.stream {
		next = m.compress(http.HandlerFunc(next))
	}
	handler := m.s.authorized(&rt, rm, next)
	m.s.mux.MethodFunc(op.Method, path, handler)
	if alias := pathAlias(path); alias != "" {
		m.s.mux.MethodFunc(op.Method, alias, handler)
	}
	if rt.keyed != nil {
		rt.keyed.mux.MethodFunc(op.Method, path, handler)
	}
	if rt.o.Customers && m.customers != nil {
		theirs := rt
		theirs.keyed = m.customers
		m.customers.mux.MethodFunc(op.Method, path, m.s.authorized(&theirs, rm, next))
	}
}

// Mount adds the routes of all resources, and those of the features in the options. Call it once.
func (s *Shared) Mount(routes []Route) error {
	s.mux, s.Routes = chi.NewMux(), slices.Concat(routes, s.ownRoutes())
	s.mux.NotFound(s.plain(s.serveUI))
	s.mux.MethodNotAllowed(s.plain(methodNotAllowed(s.mux)))
	compress, err := newCompression()
	if err != nil {
		return fmt.Errorf("httpapi: %w", err)
	}
	router := &mounter{s: s, compress: compress}
	if s.Opts.Customers != nil {
		router.customers = s.newCustomers(s.Opts.Customers)
		s.callers = append(s.callers, router.customers)
	}
	all := slices.Concat(s.Routes, s.Opts.Routes)
	for _, c := range s.Opts.Callers {
		k, routes, err := s.newKeyed(c)
		if err != nil {
			return err
		}
		s.callers = append(s.callers, k)
		all = append(all, routes...)
	}
	catalog := catalogOf(all, &s.Opts)
	s.Times = catalog.times
	s.openapi = func() ([]byte, error) { return catalog.document(all, &s.Opts) }
	for i, rt := range all {
		router.mount(rt, catalog.operations[i])
	}
	return nil
}

// Handler returns the handler of all routes.
func (s *Shared) Handler() http.Handler { return viaProxies(s.Opts.Proxies, drain(s.mux)) }

// KeyedHandlers returns the listeners of Options.Callers and Options.Customers, each with a handler of only their routes.
func (s *Shared) KeyedHandlers() map[net.Listener]http.Handler {
	all := map[net.Listener]http.Handler{}
	for _, k := range s.callers {
		if k.Listener != nil {
			all[k.Listener] = viaProxies(s.Opts.Proxies, drain(k.mux))
		}
	}
	return all
}

// MayDo returns the operations that a scope allows.
func (s *Shared) MayDo(scope fsm.Scope) []string {
	ids := []string{}
	for _, rt := range s.Routes {
		if rt.o.Scope == ScopeOpen || rt.admits(scope) {
			ids = append(ids, rt.o.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
