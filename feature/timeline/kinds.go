package timeline

import "github.com/palisade/palisade/internal/state/objects"

// What is wrong with nodes is not in the replicated state, and so would not be in the audit. The leader writes it into these objects.
var (
	kindTrouble    = objects.Declare(objects.Spec[trouble]{Name: "node_trouble", Feature: "timeline"}) // by node
	kindLeaderless = objects.Declare(objects.Spec[outage]{Name: "leaderless", Feature: "timeline"})
)

var kindSeen = objects.Declare(objects.Spec[seenMark]{Name: "seen", Feature: "timeline"})
