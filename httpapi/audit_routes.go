package httpapi

import (
	"net/http"

	"github.com/palisade/palisade/httpapi/internal/api"
)

// auditResource answers the routes of the audit. It is safe for concurrent use.
type auditResource struct {
	*api.Shared
}

// newAuditResource returns the resource of a server.
func newAuditResource(shared *api.Shared) *auditResource {
	return &auditResource{Shared: shared}
}

// Routes returns the routes, with the scope that each needs.
func (s *auditResource) Routes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{Method: http.MethodGet, Path: "/v1/audit", ID: "list-audit", Scope: api.ScopeAuditor,
			Summary: "List the records of the audit"},
			s.listAudit),
		s.exportRoute(),
		s.verifyRoute(),
	}
}
