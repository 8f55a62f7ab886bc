package httpapi

import "net/http"

// auditResource answers the routes of the audit. It is safe for concurrent use.
type auditResource struct {
	*Shared
}

// newAuditResource returns the resource of a server.
func newAuditResource(shared *Shared) *auditResource {
	return &auditResource{Shared: shared}
}

// Routes returns the routes, with the scope that each needs.
func (s *auditResource) Routes() []Route {
	return []Route{
		handle(Operation{Method: http.MethodGet, Path: "/v1/audit", ID: "list-audit", Scope: ScopeAuditor,
			Summary: "List the records of the audit"},
			s.listAudit),
		s.exportRoute(),
		s.verifyRoute(),
	}
}
