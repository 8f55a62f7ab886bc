package upstream

import "github.com/palisade/palisade/internal/state/objects"

// kindMark has an object with the id of each block that upstream routers must enforce, too. A mark outlives its block for as long as an
// undo can put that back.
var kindMark = objects.Declare(objects.Spec[struct{}]{Name: "upstream"})

var kindLimit = objects.Declare(objects.Spec[UpstreamLimit]{Name: "upstream_limit", Feature: "upstream"})
