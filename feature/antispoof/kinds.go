package antispoof

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

const maxAllowedMACs = 16 // of one VM

// macGrants are the MAC addresses that staff have allowed a VM, besides those of its NICs.
type macGrants struct {
	Owner string     `json:"owner,omitempty"` // the account for which they were allowed; only recorded
	MACs  []macGrant `json:"macs"`
}

type macGrant struct {
	MAC   fsm.MAC   `json:"mac"`
	Note  string    `json:"note,omitempty"`
	Actor string    `json:"actor"`
	Since time.Time `json:"since"`
}

var kindGrants = objects.Declare(objects.Spec[macGrants]{
	Name:      "allowed_macs",
	Owner:     objects.OwnerInID[macGrants],
	Lifecycle: objects.Lifecycle{FollowsReinstall: true, EndsWithVM: true, EndsOnSale: true},
	Restore: &objects.Restore[macGrants]{
		Title: func(_ string, _ *macGrants, o objects.Owner) string {
			return "the allowed MAC addresses of " + o.String()
		},
	},
})

var grantsByMAC = kindGrants.Index(func(_ string, g *macGrants) (macs []string) {
	for _, grant := range g.MACs {
		macs = append(macs, grant.MAC.String())
	}
	return macs
})
