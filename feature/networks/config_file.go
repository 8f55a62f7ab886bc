package networks

import (
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Networks are never pruned: without its entry, a private range would count as shared, and blocks would hit other customers.
var _ = objects.Configure(objects.Section{
	Name: "networks", Order: 20, Kind: &shared.Networks.Info, Put: "set-network", NameKey: "prefix", Canonical: objects.PrefixAfter(""),
	Describe: func(_ *fsm.View, o *fsm.Object, e *objects.Entry) { e.Automatic = strings.HasPrefix(o.Actor, "node:") },
})
