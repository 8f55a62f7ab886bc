package httpapi

import (
	"net/http"

	"github.com/palisade/palisade/httpapi/wire"
)

// vmsResource answers the routes of VMs, accounts and the search. It is safe for concurrent use.
type vmsResource struct {
	*Shared
	index     *vmIndex
	overviews fleetOverview
}

// newVmsResource returns the resource of a server.
func newVmsResource(shared *Shared, index *vmIndex) *vmsResource {
	return &vmsResource{Shared: shared, index: index}
}

// Routes returns the routes, with the scope that each needs.
func (s *vmsResource) Routes() []Route {
	return []Route{
		handle(Operation{Method: http.MethodGet, Path: "/v1/search", ID: "search", Scope: ScopeViewer,
			Summary: "Find VMs, addresses, nodes, lists, accounts and blocks by any part of their names"},
			s.search, billingInPart),
		handle(Operation{Method: http.MethodPost, Path: "/v1/search", ID: "search-text", Scope: ScopeViewer,
			Summary: "Find the VMs, accounts and addresses that a text names: a mail, a log, a column"},
			s.searchText, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/v1/overview", ID: "overview", Scope: ScopeViewer,
			Summary: "Count the VMs of each node"},
			s.overview),
		handle(Operation{Method: http.MethodGet, Path: "/v1/vms", ID: "list-vms", Scope: ScopeViewer,
			Summary: "List VMs"},
			s.listVMs, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/v1/vms/{id}", ID: "get-vm", Scope: ScopeViewer,
			Summary: "Show a VM, by id or by a name that only one has",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.getVM, billingInPart),
		handle(Operation{Method: http.MethodPut, Path: "/v1/vms/{id}", ID: "put-vm", Scope: ScopeOperator,
			Summary: "Declare a VM's name, owner and addresses",
			Codes:   []wire.Code{wire.CodeRevision, wire.CodeTooWide, wire.CodeGuardConflict, wire.CodeTooMany}},
			s.putVM, billingInPart),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/vms/{id}", ID: "forget-vm", Scope: ScopeOperator,
			Summary: "Remove a VM that does not run from the registry; blocks on it stay",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeRevision, wire.CodeGuardConflict, wire.CodeUpgrade, wire.CodeNotFound,
				wire.CodeAmbiguous}},
			s.forgetVM),
		handle(Operation{Method: http.MethodGet, Path: "/v1/accounts", ID: "list-accounts", Scope: ScopeViewer,
			Summary: "List the accounts for which something is set"},
			s.listAccounts, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/v1/accounts/{id}", ID: "get-account", Scope: ScopeViewer,
			Summary: "Show an account",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getAccount, billingInPart),
		handle(Operation{Method: http.MethodPut, Path: "/v1/accounts/{id}", ID: "put-account", Scope: ScopeOperator,
			Summary: "Set the note of an account, and the time before which it is not blocked for unpaid",
			Codes:   []wire.Code{wire.CodeRevision}},
			s.putAccount, billingInPart),
		handle(Operation{Method: http.MethodGet, Path: "/v1/restriction", ID: "get-restriction", Scope: ScopeViewer,
			Summary: "Say whether a VM, an account or an address is cut off, and by which blocks",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}},
			s.getRestriction, billingInPart),
		handle(Operation{Method: http.MethodPost, Path: "/v1/local/libvirt", ID: "libvirt-hook", Scope: scopeLocal,
			Summary: "Ask whether a VM may migrate to this node; only on the Unix socket, for libvirt's hook"},
			s.libvirtHook),
	}
}
