package links

import (
	"maps"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/node/links"
)

// maxRouteInterval is the longest time between two searches for the routes of an interface that has none so far.
const maxRouteInterval = time.Minute

// routeCache knows to which interfaces the node routes packets. It searches only while an interface has neither a master nor a route, and
// less often the longer that lasts. An interface stays routed until it gets a master or is deleted, because a hypervisor removes the
// routes of a departing VM before its tap.
type routeCache struct {
	mu      sync.Mutex
	routed  map[int]bool // by the index of each standalone interface
	changed time.Time    // when an interface last became standalone
	listed  time.Time
}

// lookup returns for the index of each standalone interface whether it is routed. listRoutes has the result of routedLinks.
func (c *routeCache) lookup(all []links.Link, listRoutes func() (map[int]bool, error)) (map[int]bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, routed, undecided := time.Now(), map[int]bool{}, false
	for _, l := range all {
		if !standalone(l) {
			continue
		}
		hasRoute, known := c.routed[l.Index]
		if !known {
			c.changed = now
		}
		routed[l.Index] = hasRoute
		undecided = undecided || !hasRoute && (!known || l.Kind != "") // an unused physical NIC is no reason to search again
	}
	if undecided && now.Sub(c.listed) >= min(now.Sub(c.changed)/4, maxRouteInterval) {
		found, err := listRoutes()
		if err != nil {
			return nil, err
		}
		c.listed = now
		for index := range routed {
			routed[index] = routed[index] || found[index]
		}
	}
	c.routed = routed
	return maps.Clone(routed), nil
}

// routedLinks returns the indexes of the interfaces that routes of any table lead to. Without a tracker, it reads all routes.
func routedLinks(tracker *routes.Tracker) (map[int]bool, error) {
	if tracker == nil {
		tracker = new(routes.Tracker)
		defer func() { _ = tracker.Close() }()
	}
	summary, err := tracker.Summary()
	routed := make(map[int]bool)
	for hop := range summary.Hops {
		routed[hop.Link] = true
	}
	return routed, err
}
