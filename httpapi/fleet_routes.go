package httpapi

import (
	"net/http"

	"github.com/palisade/palisade/httpapi/wire"
)

// fleetResource answers the routes of nodes, settings, the status, certificates and backups. It is safe for concurrent use.
type fleetResource struct {
	*Shared
	bundling chan struct{} // holds one token while a debug bundle is made
}

// newFleetResource returns the resource of a server.
func newFleetResource(shared *Shared) *fleetResource {
	return &fleetResource{Shared: shared, bundling: make(chan struct{}, 1)}
}

// Routes returns the routes, with the scope that each needs.
func (s *fleetResource) Routes() []Route {
	return []Route{
		handle(Operation{Method: http.MethodGet, Path: "/v1/nodes", ID: "list-nodes", Scope: ScopeViewer,
			Summary: "List nodes"},
			s.listNodes),
		handle(Operation{Method: http.MethodGet, Path: "/v1/nodes/{id}", ID: "get-node", Scope: ScopeViewer,
			Summary: "Show a node",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getNode),
		handle(Operation{Method: http.MethodGet, Path: "/v1/settings", ID: "get-settings", Scope: ScopeViewer,
			Summary: "Show the fleet's settings"},
			s.getSettings),
		handle(Operation{Method: http.MethodPut, Path: "/v1/settings", ID: "put-settings", Scope: ScopeAdmin,
			Summary: "Replace the fleet's settings",
			Codes:   []wire.Code{wire.CodeRevision}},
			s.putSettings),
		handle(Operation{Method: http.MethodGet, Path: "/v1/status", ID: "status", Scope: ScopeViewer,
			Summary: "Show the status of this node, and of the fleet as it sees it"},
			s.status, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/healthz", ID: "healthz", Scope: scopeOpen,
			Summary: "Says that the process is alive"},
			s.healthz),
		handle(Operation{Method: http.MethodGet, Path: "/readyz", ID: "readyz", Scope: scopeOpen,
			Summary: "Says that this node has contact with a quorum, has the current state and enforces it",
			Codes:   []wire.Code{wire.CodeNotReady}},
			s.readyz),
		s.debugBundleRoute(),
		handle(Operation{Method: http.MethodGet, Path: "/v1/join-tokens", ID: "list-join-tokens", Scope: ScopeAuditor,
			Summary: "List the join tokens"},
			s.listJoinTokens),
		handle(Operation{Method: http.MethodPost, Path: "/v1/join-tokens", ID: "create-join-token", Scope: ScopeAdmin,
			Summary: "Create a join token; its text is shown once",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeConflict, wire.CodeTooMany}},
			s.createJoinToken),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/join-tokens/{id}", ID: "delete-join-token", Scope: ScopeAdmin,
			Summary: "Delete a join token",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound}},
			s.deleteJoinToken),
		handle(Operation{Method: http.MethodGet, Path: "/v1/ca", ID: "get-ca", Scope: ScopeAuditor,
			Summary: "Show the fleet's certificate authorities and gossip keys, and the progress of a rotation",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getFleet),
		handle(Operation{Method: http.MethodPost, Path: "/v1/ca/rotate", ID: "rotate-ca", Scope: ScopeAdmin,
			Summary: "Begin the rotation of the fleet's certificate authority",
			Codes:   []wire.Code{wire.CodeConflict}},
			s.rotate(Rotations.RotateCA)),
		handle(Operation{Method: http.MethodPost, Path: "/v1/gossip-key/rotate", ID: "rotate-gossip-key", Scope: ScopeAdmin,
			Summary: "Begin the rotation of the gossip key",
			Codes:   []wire.Code{wire.CodeConflict}},
			s.rotate(Rotations.RotateGossipKey)),
		handle(Operation{Method: http.MethodPost, Path: "/v1/nodes/{id}/drain", ID: "drain-node", Scope: ScopeAdmin,
			Summary: "Take a node out of the voters; its VMs stay",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.drainNode),
		handle(Operation{Method: http.MethodPost, Path: "/v1/nodes/{id}/undrain", ID: "undrain-node", Scope: ScopeAdmin,
			Summary: "Let a node be a voter again",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.undrainNode),
		handle(Operation{Method: http.MethodPost, Path: "/v1/nodes/{id}/retire", ID: "retire-node", Scope: ScopeAdmin,
			Summary: "Remove a node from the fleet for ever; VMs that are still there are marked as lost",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.retireNode),
		handle(Operation{Method: http.MethodPost, Path: "/v1/fleet/settle", ID: "settle-epoch", Scope: ScopeAdmin,
			Summary: "After a recovery: allow nodes to remove blocks that only their kernels still have",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.settleEpoch),
		s.backupRoute(),
	}
}
