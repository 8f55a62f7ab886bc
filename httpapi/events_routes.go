package httpapi

import "github.com/palisade/palisade/httpapi/internal/api"

// eventsResource answers the routes of the stream of events. It is safe for concurrent use.
type eventsResource struct {
	*api.Shared
	statuses fleetStatus
}

// newEventsResource returns the resource of a server.
func newEventsResource(shared *api.Shared) *eventsResource {
	return &eventsResource{Shared: shared}
}

// Routes returns the routes, with the scope that each needs.
func (s *eventsResource) Routes() []api.Route {
	return []api.Route{
		s.eventsRoute(),
	}
}
