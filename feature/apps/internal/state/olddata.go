package state

import (
	"cmp"

	"github.com/palisade/palisade/apphost/hostapi"
)

// HealthCheck returns App.Health. That is empty in apps that were stored before there were health checks, until they get another image.
func (a *App) HealthCheck() string { return cmp.Or(a.Health, hostapi.HealthPort) }

// ChecksWithOrigins reports whether the health check of a version asks with the visitors' host name. Versions that were stored before
// App.OriginsSince existed have only shown that they work with localhost.
func (a *App) ChecksWithOrigins(version int) bool {
	return a.OriginsSince != 0 && version >= a.OriginsSince
}
