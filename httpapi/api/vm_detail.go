package api

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// VMDetail adds the document of a feature to the answers of GET /v1/vms/{id} and GET /v1/explain, as details.NAME.
type VMDetail struct {
	document reflect.Type
	add      func(ctx context.Context, f Fleet, vm *fsm.VM, out *wire.VM) (document any)
}

// Detail returns a VMDetail whose document comes from describe, which returns nil if the feature has nothing to say about a VM. The
// functions in copies put parts of the document into top-level fields of the answer, which the API documents too.
func Detail[T any](describe func(ctx context.Context, f Fleet, vm *fsm.VM) *T, copies ...func(out *wire.VM, document *T)) *VMDetail {
	return &VMDetail{reflect.TypeFor[T](), func(ctx context.Context, f Fleet, vm *fsm.VM, out *wire.VM) any {
		document := describe(ctx, f, vm)
		if document == nil {
			return nil
		}
		for _, put := range copies {
			put(out, document)
		}
		return document
	}}
}

// Detail adds the documents of all features to the answer about a VM.
func (s *Shared) Detail(ctx context.Context, vm *fsm.VM, out *wire.VM) {
	for _, name := range slices.Sorted(maps.Keys(s.Opts.VMDetails)) {
		document := s.Opts.VMDetails[name].add(ctx, Fleet{s: s}, vm, out)
		if document == nil {
			continue
		}
		data, err := json.Marshal(ShownTo(CallerOf(ctx).Scope, document)) // before it is encoded: JSON does not show which fields to hide
		if err != nil {
			s.Log.Error("the details of a VM can't be encoded", "feature", name, "error", err)
			continue
		}
		if out.Details == nil {
			out.Details = wire.Details{}
		}
		out.Details[name] = data
	}
}

// VMDetail returns the document that a feature has about a VM, with all its fields, as JSON. It returns nil if there is none.
func (f Fleet) VMDetail(ctx context.Context, feature string, vm *fsm.VM) json.RawMessage {
	detail := f.s.Opts.VMDetails[feature]
	if detail == nil {
		return nil
	}
	document := detail.add(ctx, f, vm, &wire.VM{})
	if document == nil {
		return nil
	}
	data, _ := json.Marshal(document) // plain data can always be encoded
	return data
}

// describeDetails puts the types of the features' documents into the OpenAPI document. Package wire does not know them.
func describeDetails(schemas huma.Registry, details map[string]*VMDetail) {
	all := &huma.Schema{Type: huma.TypeObject, Description: "What features say about a VM, by the name of the feature",
		Properties: map[string]*huma.Schema{}}
	for name, d := range details {
		all.Properties[name] = schemas.Schema(d.document, true, d.document.Name())
	}
	schemas.Map()["Details"] = all
	for _, answer := range []string{"VM", "VMDetail", "Explanation"} {
		field := schemas.Map()[answer].Properties["details"]
		*field = huma.Schema{Ref: "#/components/schemas/Details", Description: field.Description}
	}
}
