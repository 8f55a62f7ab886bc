package vms

import (
	"context"
	"encoding/json"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// VMPatchRequest is the body of PATCH /v1/vms/{id}, a JSON merge patch.
type VMPatchRequest struct {
	Name            string             `json:"name,omitempty" maxLength:"255" doc:"Empty keeps the name"`
	Owner           patched[string]    `json:"owner,omitzero" maxLength:"255" doc:"Account; null or empty removes it"`
	SameCustomer    bool               `json:"same_customer,omitempty" doc:"The new owner is the same customer, so the VM keeps its exemptions and settings"`
	NewCustomer     bool               `json:"new_customer,omitempty" doc:"Confirms that the owner is another customer than the former ones, which ends what is in kept_blocks"`
	Addresses       patched[[]string]  `json:"addresses,omitzero" doc:"Replaces the declared addresses and prefixes; at most 1024"`
	DoNotBlockUntil patched[time.Time] `json:"do_not_block_until,omitzero" doc:"As in PUT; null removes it. Only the role admin can change it"`
	SourceGuard     string             `json:"source_guard,omitempty" enum:"on,off,inherit,report" doc:"Anti-spoofing, as in PUT. Only the role admin can change it"`
}

// patched is a field that a request can leave out. null sets the zero value.
type patched[T any] struct {
	value T
	given bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *patched[T]) UnmarshalJSON(data []byte) error {
	p.given = true
	return json.Unmarshal(data, &p.value)
}

// Schema implements huma.SchemaProvider.
func (*patched[T]) Schema(r huma.Registry) *huma.Schema {
	schema := huma.SchemaFromType(r, reflect.TypeFor[T]())
	schema.Nullable = true
	return schema
}

type patchVMInput struct {
	api.WriteInput
	api.ForceInput
	api.MatchInput
	ID   string `path:"id" maxLength:"255" doc:"VM id, or a name that only one VM has"`
	Body VMPatchRequest
}

func (s *Resource) patchVM(ctx context.Context, in *patchVMInput) (*api.ObjectOutput[wire.VM], error) {
	vm, refused := s.Opts.Backend.View().ResolveVM("id", text.Trim(in.ID))
	if refused != nil {
		return nil, api.Refusal(refused, api.Fields{"id": api.At("path.id", in.ID)})
	}
	b := &in.Body
	if c := api.CallerOf(ctx); c.Scope == fsm.ScopeBilling && (b.Addresses.given || b.DoNotBlockUntil.given) {
		return nil, api.NotBillable(c, fsm.ScopeOperator, "body", nil)
	}
	put := &putVMInput{WriteInput: in.WriteInput, ForceInput: in.ForceInput, MatchInput: in.MatchInput, ID: vm.ID, Body: wire.VMRequest{
		Name: b.Name, Owner: b.Owner.value, SameCustomer: b.SameCustomer, NewCustomer: b.NewCustomer, Addresses: b.Addresses.value,
		DoNotBlockUntil: b.DoNotBlockUntil.value, SourceGuard: b.SourceGuard,
	}}
	kept := fsm.DeclareVM{KeepOwner: !b.Owner.given, KeepAddresses: !b.Addresses.given, KeepDoNotBlock: !b.DoNotBlockUntil.given}
	return s.declare(ctx, put, kept)
}
