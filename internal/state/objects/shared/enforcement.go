package shared

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// BlockBilling says whether the billing system may make exceptions from a block.
type BlockBilling struct {
	Allowed bool `json:"allowed" doc:"Billing may make exceptions. false ends none that it has made"`
}

// ExceptionsForSale has an object with the id of each block for which that is allowed.
var ExceptionsForSale = objects.Declare(objects.Spec[BlockBilling]{
	Name:      "exceptions_for_sale",
	Owner:     func(id string, _ *BlockBilling) objects.Owner { return objects.Owner{Block: id} },
	Lifecycle: objects.Lifecycle{EndsWithBlockRecord: true},
	Restore: &objects.Restore[BlockBilling]{
		Title: func(id string, _ *BlockBilling, _ objects.Owner) string {
			return "billing's right to make exceptions from block " + id
		},
	},
})

// Networks say which addresses are private. Read them with fsm.View.Networks.
var Networks = objects.Declare(objects.Spec[fsm.Network]{
	Name:  fsm.ObjectNetwork,
	Limit: 1000, // the list is searched for each address of a blocked VM
})

// Passive says that the fleet or a node enforces nothing.
var Passive = objects.Declare(objects.Spec[fsm.Passive]{
	Name: fsm.ObjectPassive,
})
