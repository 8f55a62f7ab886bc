// Package blocks is the resource of the HTTP API for blocks, bulk requests, syncs, protection and explanations.
package blocks

import (
	"net/http"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
)

// Resource answers the routes of blocks, bulk requests, syncs, protection and explanations. It is safe for concurrent use.
type Resource struct {
	*api.Shared
	index    *lookup.Index
	searches lookup.Listings[lookup.BlockSearch]
	totals   lookup.Listings[int]
}

// New returns the resource of a server.
func New(shared *api.Shared, index *lookup.Index) *Resource {
	s := &Resource{Shared: shared, index: index}
	shared.Preview = s.tryOp
	return s
}

// Routes returns the routes, with the scope that each needs.
func (s *Resource) Routes() []api.Route {
	return slices.Concat([]api.Route{
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/blocks", ID: "list-blocks", Scope: fsm.ScopeViewer,
			Summary: "List blocks",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.ListBlocks, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/blocks", ID: "add-block", Scope: fsm.ScopeSupport,
			Summary: "Block a VM, a prefix, an account or a list, now or later",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeNotFound, wire.CodeVMNotFound, wire.CodeAmbiguous, wire.CodeGuardConflict,
				wire.CodeTooWide, wire.CodeTooMany, wire.CodeDoNotBlock, wire.CodeConflict}},
			s.addBlock, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: "/v1/blocks", ID: "lift-reason", Scope: fsm.ScopeOperator,
			Summary: "Lift the blocks on one target for one reason",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.liftReason, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: "/v1/bans", ID: "lift-bans", Scope: fsm.ScopeOperator,
			NoSideEffects: true,
			Summary:       "Lift all bans inside a prefix, whoever has made them; other blocks stay"},
			s.liftBans),
		s.bulkRoute(),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/blocks/{id}", ID: "get-block", Scope: fsm.ScopeViewer,
			Summary: "Show a block, where it is in force and what it dropped",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.GetBlock, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodPatch, Path: "/v1/blocks/{id}", ID: "patch-block", Scope: fsm.ScopeSupport,
			Summary: "Change the times or the note of a block, or confirm it (JSON merge patch)",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodePrecondition, wire.CodeDoNotBlock}},
			s.patchBlock, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/blocks/{id}/confirm", ID: "confirm-block", Scope: fsm.ScopeOperator,
			Summary: "Confirm a block, so that it stays",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}},
			s.confirmBlock, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: "/v1/blocks/{id}", ID: "lift-block", Scope: fsm.ScopeSupport,
			Summary: "Lift a block, or cancel one that is pending",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}},
			s.liftBlock, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/blocks/{id}/receipts", ID: "block-receipts", Scope: fsm.ScopeViewer,
			Summary: "Show where a block is in force, and wait for it",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.blockReceipts, api.BillingInPart),
		s.syncRoute(),
		s.reconcileRoute(),
		s.admitRoute(),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/schedule", ID: "schedule", Scope: fsm.ScopeViewer,
			Summary: "List the blocks that will start or end by themselves, soonest first"},
			s.schedule),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/guards", ID: "list-guards", Scope: api.ScopeInfrastructure,
			Summary: "List protected prefixes and VMs, which can never be blocked"},
			s.ListProtected),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/guards", ID: "add-guard", Scope: fsm.ScopeAdmin,
			Summary: "Protect a prefix or a VM against blocks",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeConflict, wire.CodeVMNotFound, wire.CodeAmbiguous}},
			s.addProtected),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: "/v1/guards/vm/{vm}", ID: "remove-vm-guard", Scope: fsm.ScopeAdmin,
			Summary: "End the protection of a VM",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeTooMany}},
			s.removeProtectedVM),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: "/v1/guards/{prefix}", ID: "remove-guard", Scope: fsm.ScopeAdmin,
			Summary: "End the protection of a prefix; the path has the prefix with its slash",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeTooMany}},
			s.removeProtected),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/explain", ID: "explain", Scope: fsm.ScopeViewer,
			Summary: "Say what each node does with a packet and why, or which blocks apply to a VM",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.Explain),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/drops", ID: "drops", Scope: fsm.ScopeViewer,
			Summary: "Show how much the nodes have dropped lately, by reason",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.drops),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/blocks/{id}/drops", ID: "block-drops", Scope: fsm.ScopeViewer,
			Summary: "Show how much the nodes have dropped lately for a block",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.blockDrops, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/vms/{id}/drops", ID: "vm-drops", Scope: fsm.ScopeViewer,
			Summary: "Show how much the nodes have dropped lately for the blocks that apply to a VM",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.vmDrops, api.BillingInPart),
	}, s.unblockRoutes(), s.banRoutes(), s.exemptionRoutes())
}
