// Package fleet is the resource of the HTTP API for nodes, settings, the status, certificates and backups.
package fleet

import (
	"net/http"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Resource answers the routes of nodes, settings, the status, certificates and backups. It is safe for concurrent use.
type Resource struct {
	*api.Shared
	bundling chan struct{} // holds one token while a debug bundle is made
}

// New returns the resource of a server.
func New(shared *api.Shared) *Resource {
	return &Resource{Shared: shared, bundling: make(chan struct{}, 1)}
}

// Routes returns the routes, with the scope that each needs.
func (s *Resource) Routes() []api.Route {
	return []api.Route{
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/nodes", ID: "list-nodes", Scope: fsm.ScopeViewer,
			Summary: "List nodes"},
			s.listNodes),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/nodes/{id}", ID: "get-node", Scope: fsm.ScopeViewer,
			Summary: "Show a node",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getNode),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/settings", ID: "get-settings", Scope: api.ScopeInfrastructure,
			Summary: "Show the fleet's settings"},
			s.getSettings),
		api.NewRoute(api.Operation{Method: http.MethodPut, Path: "/v1/settings", ID: "put-settings", Scope: fsm.ScopeAdmin,
			Summary: "Replace the fleet's settings",
			Codes:   []wire.Code{wire.CodeRevision}},
			s.putSettings),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/status", ID: "status", Scope: fsm.ScopeViewer,
			Summary: "Show the status of this node, and of the fleet as it sees it"},
			s.Status, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/healthz", ID: "healthz", Scope: api.ScopeOpen,
			Summary: "Says that the process is alive"},
			s.healthz),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/readyz", ID: "readyz", Scope: api.ScopeOpen,
			Summary: "Says that this node has contact with a quorum, has the current state and enforces it",
			Codes:   []wire.Code{wire.CodeNotReady}},
			s.readyz),
		s.debugBundleRoute(),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/join-tokens", ID: "list-join-tokens", Scope: fsm.ScopeAuditor,
			Summary: "List the join tokens"},
			s.listJoinTokens),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/join-tokens", ID: "create-join-token", Scope: fsm.ScopeAdmin,
			Summary: "Create a join token; its text is shown once",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeConflict, wire.CodeTooMany}},
			s.createJoinToken),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: "/v1/join-tokens/{id}", ID: "delete-join-token", Scope: fsm.ScopeAdmin,
			Summary: "Delete a join token",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound}},
			s.deleteJoinToken),
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/ca", ID: "get-ca", Scope: fsm.ScopeAuditor,
			Summary: "Show the fleet's certificate authorities and gossip keys, and the progress of a rotation",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getFleet),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/ca/rotate", ID: "rotate-ca", Scope: fsm.ScopeAdmin,
			Summary: "Begin the rotation of the fleet's certificate authority",
			Codes:   []wire.Code{wire.CodeConflict}},
			s.rotate(api.Rotations.RotateCA)),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/gossip-key/rotate", ID: "rotate-gossip-key", Scope: fsm.ScopeAdmin,
			Summary: "Begin the rotation of the gossip key",
			Codes:   []wire.Code{wire.CodeConflict}},
			s.rotate(api.Rotations.RotateGossipKey)),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/nodes/{id}/drain", ID: "drain-node", Scope: fsm.ScopeAdmin,
			Summary: "Take a node out of the voters, unless it is needed for the quorum; its VMs stay",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.drainNode),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/nodes/{id}/undrain", ID: "undrain-node", Scope: fsm.ScopeAdmin,
			Summary: "Let a node be a voter again",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.undrainNode),
		api.NewRoute(api.Operation{Method: http.MethodPatch, Path: "/v1/nodes/{id}", ID: "patch-node", Scope: fsm.ScopeAdmin,
			Summary: "Mark a node as remote, or clear the mark",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.patchNode),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/nodes/{id}/retire", ID: "retire-node", Scope: fsm.ScopeAdmin,
			Summary: "Remove a node from the fleet permanently; VMs that are still there are marked as lost",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.retireNode),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: "/v1/fleet/settle", ID: "settle-epoch", Scope: fsm.ScopeAdmin,
			Summary: "After a recovery: allow nodes to remove blocks that only their kernels still have",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict}},
			s.settleEpoch),
		s.backupRoute(),
	}
}
