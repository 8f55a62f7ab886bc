package state

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// LinkKind has the links. The id of a link is its number.
var LinkKind = objects.Extend[Link](shared.Links)

// KeyKind has the public keys of nodes, by the id of the node.
var KeyKind = objects.Declare(objects.Spec[Key]{Name: "tunnel_key", Feature: "move"})

// The home of a NIC outlasts its link. These kinds have what the fleet knows beyond links, by the id of the VM. A home follows
// NICs instead of VMs: package cleanup decides when it ends, and which VM of the same customer inherits it.
var (
	NoteKind  = objects.Declare(objects.Spec[HomeNote]{Name: "home", Feature: "move", Owner: vmInID[HomeNote], Lifecycle: endsWithLife})
	OfferKind = objects.Declare(objects.Spec[Offers]{Name: "home_offer", Feature: "move", Owner: vmInID[Offers], Lifecycle: endsWithLife})

	endsWithLife = objects.Lifecycle{EndsWithLife: true}
)

func vmInID[T any](id string, _ *T) objects.Owner { return objects.Owner{VM: id} }
