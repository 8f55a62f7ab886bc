package api

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

// catalog is what huma derives from the types of a list of routes: schemas, the OpenAPI document, and code that decodes and validates
// requests. It is immutable, and calls no handler of its own: each request brings one in its context, see Route.intercept.
type catalog struct {
	operations []operation // in the order of the routes
	times      TimeFields
	openapi    func() ([]byte, error) // see document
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
var catalogs sync.Map //nolint:gochecknoglobals // a cache of immutable values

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

func newCatalog(routes []Route, o *Options) *catalog {
	c := &catalog{times: TimeFields{}}
	api := huma.NewAPI(humaConfig(c.times), collector(func(op operation) { c.operations = append(c.operations, op) }))
	for _, rt := range routes {
		rt.register(api, o.ReadTimeout)
	}
	schemas := api.OpenAPI().Components.Schemas
	describeDetails(schemas, o.VMDetails)
	maps.Copy(c.times, timeFieldsOf(schemas))
	c.openapi = document(api.OpenAPI())
	return c
}
