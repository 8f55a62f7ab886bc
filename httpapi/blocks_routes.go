package httpapi

import (
	"net/http"

	"github.com/palisade/palisade/httpapi/wire"
)

// blocksResource answers the routes of blocks, bulk requests, syncs, protection and explanations. It is safe for concurrent use.
type blocksResource struct {
	*Shared
	index *vmIndex
}

// newBlocksResource returns the resource of a server.
func newBlocksResource(shared *Shared, index *vmIndex) *blocksResource {
	s := &blocksResource{Shared: shared, index: index}
	shared.preview = s.tryOp
	return s
}

// Routes returns the routes, with the scope that each needs.
func (s *blocksResource) Routes() []Route {
	return []Route{
		handle(Operation{Method: http.MethodGet, Path: "/v1/blocks", ID: "list-blocks", Scope: ScopeViewer,
			Summary: "List blocks",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.listBlocks, billingInPart),
		handle(Operation{Method: http.MethodPost, Path: "/v1/blocks", ID: "add-block", Scope: ScopeOperator,
			Summary: "Block a VM, a prefix, an account or a list, now or later",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeNotFound, wire.CodeVMNotFound, wire.CodeAmbiguous, wire.CodeGuardConflict,
				wire.CodeTooWide, wire.CodeTooMany, wire.CodeDoNotBlock}},
			s.addBlock, billingInPart),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/blocks", ID: "lift-reason", Scope: ScopeOperator,
			Summary: "Lift the blocks on one target for one reason",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.liftReason, billingInPart),
		s.bulkRoute(),
		handle(Operation{Method: http.MethodGet, Path: "/v1/blocks/{id}", ID: "get-block", Scope: ScopeViewer,
			Summary: "Show a block, where it is in force and what it dropped",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getBlock, billingInPart),
		handle(Operation{Method: http.MethodPatch, Path: "/v1/blocks/{id}", ID: "patch-block", Scope: ScopeOperator,
			Summary: "Change the times or the note of a block, or confirm it (JSON merge patch)",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodePrecondition, wire.CodeDoNotBlock}},
			s.patchBlock, billingInPart),
		handle(Operation{Method: http.MethodPost, Path: "/v1/blocks/{id}/confirm", ID: "confirm-block", Scope: ScopeOperator,
			Summary: "Confirm a block, so that it stays",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}},
			s.confirmBlock, billingInPart),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/blocks/{id}", ID: "lift-block", Scope: ScopeOperator,
			Summary: "Lift a block, or cancel one that is pending",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}},
			s.liftBlock, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/v1/blocks/{id}/receipts", ID: "block-receipts", Scope: ScopeViewer,
			Summary: "Show where a block is in force, and wait for it",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.blockReceipts, billingInPart),
		s.syncRoute(),
		handle(Operation{Method: http.MethodGet, Path: "/v1/schedule", ID: "schedule", Scope: ScopeViewer,
			Summary: "List the blocks that will start or end by themselves, soonest first"},
			s.schedule),
		handle(Operation{Method: http.MethodGet, Path: "/v1/guards", ID: "list-guards", Scope: ScopeViewer,
			Summary: "List protected prefixes and VMs, which can never be blocked"},
			s.listGuards),
		handle(Operation{Method: http.MethodPost, Path: "/v1/guards", ID: "add-guard", Scope: ScopeAdmin,
			Summary: "Protect a prefix or a VM against blocks",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeConflict, wire.CodeVMNotFound, wire.CodeAmbiguous}},
			s.addGuard),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/guards/vm/{vm}", ID: "remove-vm-guard", Scope: ScopeAdmin,
			Summary: "End the protection of a VM",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeTooMany}},
			s.removeVMGuard),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/guards/{prefix}", ID: "remove-guard", Scope: ScopeAdmin,
			Summary: "End the protection of a prefix; the path has the prefix with its slash",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeTooMany}},
			s.removeGuard),
		handle(Operation{Method: http.MethodGet, Path: "/v1/explain", ID: "explain", Scope: ScopeViewer,
			Summary: "Say what each node does with a packet and why, or which blocks apply to a VM",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.explain),
		handle(Operation{Method: http.MethodGet, Path: "/v1/drops", ID: "drops", Scope: ScopeViewer,
			Summary: "Show how much the nodes have dropped lately, by reason",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.drops),
		handle(Operation{Method: http.MethodGet, Path: "/v1/blocks/{id}/drops", ID: "block-drops", Scope: ScopeViewer,
			Summary: "Show how much the nodes have dropped lately for a block",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.blockDrops, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/v1/vms/{id}/drops", ID: "vm-drops", Scope: ScopeViewer,
			Summary: "Show how much the nodes have dropped lately for the blocks that apply to a VM",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.vmDrops, billingInPart),
	}
}
