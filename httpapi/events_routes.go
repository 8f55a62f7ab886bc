package httpapi

// eventsResource answers the routes of the stream of events. It is safe for concurrent use.
type eventsResource struct {
	*Shared
	statuses fleetStatus
}

// newEventsResource returns the resource of a server.
func newEventsResource(shared *Shared) *eventsResource {
	return &eventsResource{Shared: shared}
}

// Routes returns the routes, with the scope that each needs.
func (s *eventsResource) Routes() []Route {
	return []Route{
		s.eventsRoute(),
	}
}
