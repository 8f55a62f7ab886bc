package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

// catalog is what huma derives from the types of a list of routes: the schemas of requests, and code that decodes and validates them. It
// calls no handler of its own: each request brings one in its context, see Route.intercept.
type catalog struct {
	operations []operation // in the order of the routes
	times      TimeFields

	documented sync.Once // see document
	openAPI    []byte
	openAPIErr error
}

// operation is a route that huma has registered.
type operation struct {
	*huma.Operation
	handle func(huma.Context)
}

// collector is a huma.Adapter that serves nothing, and passes each registered operation to a function.
type collector func(operation)

func (collect collector) Handle(op *huma.Operation, h func(huma.Context)) {
	collect(operation{op, withFieldAliases(op, h)})
}

func (collector) ServeHTTP(w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) }

// catalogs has the catalogs of this process, by catalogKey. Building one takes far longer than the rest of a server's start. An agent has
// one server, but a test program has hundreds with the same routes.
var catalogs sync.Map //nolint:gochecknoglobals // a cache of values that servers can share

func catalogOf(routes []Route, o *Options) *catalog {
	key := catalogKey(routes, o)
	known, ok := catalogs.Load(key)
	if !ok {
		known, _ = catalogs.LoadOrStore(key, newCatalog(routes, o))
	}
	return known.(*catalog)
}

// catalogKey describes what newCatalog depends on. A type is identified by its address, because two types can have the same name. The
// functions that document a route can't be compared, so they must be the same for equal operations.
func catalogKey(routes []Route, o *Options) string {
	var key strings.Builder
	fmt.Fprintln(&key, o.ReadTimeout)
	for _, name := range slices.Sorted(maps.Keys(o.VMDetails)) {
		fmt.Fprintf(&key, "%q %p\n", name, o.VMDetails[name].document)
	}
	for _, rt := range routes {
		fmt.Fprintf(&key, "%v %p %t %t\n", rt.o, reflect.TypeOf(rt.handler), rt.billingInPart, rt.stream)
		if rt.keyed != nil {
			fmt.Fprintln(&key, rt.keyed.Kind)
		}
	}
	return key.String()
}

// newCatalog keeps only what serving needs. The descriptions of answers would be a quarter of an idle agent's heap.
func newCatalog(routes []Route, o *Options) *catalog {
	c := &catalog{times: TimeFields{}}
	spec := c.register(routes, o)
	schemas, needed := spec.Components.Schemas, map[*huma.Schema]bool{}
	for _, op := range c.operations {
		op.Responses = nil
		for _, p := range op.Parameters {
			markSchemas(schemas, needed, p.Schema)
		}
		if op.RequestBody != nil {
			for _, media := range op.RequestBody.Content {
				markSchemas(schemas, needed, media.Schema)
			}
		}
	}
	maps.DeleteFunc(schemas.Map(), func(_ string, s *huma.Schema) bool { return !needed[s] })
	return c
}

// markSchemas marks a schema and all that it contains or refers to. s may be nil.
func markSchemas(schemas huma.Registry, marked map[*huma.Schema]bool, s *huma.Schema) {
	if s == nil || marked[s] {
		return
	}
	marked[s] = true
	values, _ := s.AdditionalProperties.(*huma.Schema)
	parts := []*huma.Schema{schemas.SchemaFromRef(s.Ref), s.Items, values, s.Not}
	for _, part := range slices.Concat(parts, s.OneOf, s.AnyOf, s.AllOf, slices.Collect(maps.Values(s.Properties))) {
		markSchemas(schemas, marked, part)
	}
}

// register fills an empty catalog, and returns the whole OpenAPI document of its routes.
func (c *catalog) register(routes []Route, o *Options) *huma.OpenAPI {
	api := huma.NewAPI(humaConfig(c.times), collector(func(op operation) { c.operations = append(c.operations, op) }))
	for _, rt := range routes {
		rt.register(api, o.ReadTimeout)
	}
	schemas := api.OpenAPI().Components.Schemas
	describeDetails(schemas, o.VMDetails)
	maps.Copy(c.times, timeFieldsOf(schemas))
	finishDocument(api.OpenAPI())
	return api.OpenAPI()
}

// document returns the encoded OpenAPI document, which its first call builds. It takes the catalog's routes again, because a catalog that
// kept them would keep its first server in memory.
func (c *catalog) document(routes []Route, o *Options) ([]byte, error) {
	c.documented.Do(func() {
		whole := catalog{times: TimeFields{}}
		c.openAPI, c.openAPIErr = json.MarshalIndent(whole.register(routes, o), "", "  ")
		c.openAPI = append(c.openAPI, '\n')
	})
	return c.openAPI, c.openAPIErr
}
