package shared

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// QuotaTerms are what the customer has bought.
type QuotaTerms struct {
	Bytes  uint64 `json:"bytes" minimum:"1" maximum:"1000000000000000000" doc:"In each period"`
	Counts string `json:"counts,omitempty" enum:"out,in,both,larger" doc:"out is from the VMs; both if empty"`
	Day    int    `json:"day,omitempty" minimum:"1" maximum:"31" doc:"A period begins on this day of each month, or on the last day of a shorter month; 1 if absent"`
	Zone   string `json:"zone,omitempty" maxLength:"64" example:"Europe/Berlin" doc:"Days begin at midnight there; UTC if empty"`
	Then   string `json:"then,omitempty" enum:"bill,limit,block" doc:"What follows when it is used up. bill, or empty: only a notification"`
	Rate   uint64 `json:"bits_per_second,omitempty" doc:"For limit: the rate of public traffic, for each interface and direction"`
}

// Addition is traffic that was bought for one period.
type Addition struct {
	At        time.Time `json:"at"`
	Bytes     uint64    `json:"bytes"`
	Owner     string    `json:"owner,omitempty"`
	Reference string    `json:"reference,omitempty"`
}

// Equal reports whether both are the same purchase.
func (a Addition) Equal(b Addition) bool {
	return a.At.Equal(b.At) && a.Bytes == b.Bytes && a.Reference == b.Reference
}

// Quota is the traffic quota of a VM or an account.
type Quota struct {
	QuotaTerms
	Account   string      `json:"account,omitempty"`
	Resets    []time.Time `json:"resets,omitempty"` // each begins a period; the oldest first
	Additions []Addition  `json:"additions,omitempty"`
}

// Quotas are written by feature/quota. The id of an account's quota has only a hash of the account.
var Quotas = objects.Declare(objects.Spec[Quota]{
	Name:   fsm.ObjectQuota,
	Limit:  40_000,
	Access: objects.Access{BillingWrites: true},
	Owner: func(id string, q *Quota) objects.Owner {
		return objects.Owner{VM: objects.OwnerInID(id, q).VM, Account: q.Account}
	},
	Lifecycle: objects.Lifecycle{FollowsReinstall: true, EndsWithVM: true},
	Restore: &objects.Restore[Quota]{
		Title:   func(_ string, _ *Quota, o objects.Owner) string { return "the traffic quota of " + o.String() },
		Changes: quotaChanges,
		// "reached" records the leader's block and incident, so it has to match the restored ones. With the newer value, the leader would
		// not lift the restored block of a customer who has bought traffic since.
		Rules: objects.RestoreRules{Ignored: []string{"vms", "tag", "past", "journaled"}, FromBackup: []string{"reached"}},
	},
})

// quotaChanges describes the terms, bought traffic and resets that a backup lacks.
func quotaChanges(latest, backup *Quota, fields []string) (changes []string) {
	if slices.ContainsFunc(fields, func(name string) bool { return name != "additions" && name != "resets" }) {
		changes = append(changes, fmt.Sprintf("new terms with %d bytes a period", latest.Bytes))
	}
	for _, a := range latest.Additions {
		if slices.ContainsFunc(backup.Additions, a.Equal) {
			continue
		}
		text := fmt.Sprintf("%d bytes of bought traffic", a.Bytes)
		if a.Reference != "" {
			text += " (" + a.Reference + ")"
		}
		changes = append(changes, text)
	}
	for _, at := range latest.Resets {
		if !slices.ContainsFunc(backup.Resets, at.Equal) {
			changes = append(changes, "a reset at "+at.UTC().Format(time.DateTime+"Z"))
		}
	}
	return changes
}

// Counting is a setting of the fleet.
type Counting struct {
	Always bool `json:"always" doc:"Nodes count public traffic also while there is no quota"`
}

// CountingSetting has one object.
var CountingSetting = objects.Declare(objects.Spec[Counting]{
	Name: "traffic_counting",
	Restore: &objects.Restore[Counting]{
		Title: func(string, *Counting, objects.Owner) string {
			return "the setting that counts traffic without a quota"
		},
	},
})

// CountingBegun has one object from the first quota or ceiling on, until an admin switches counting off.
var CountingBegun = objects.Declare(objects.Spec[struct{}]{Name: "traffic_counting_begun"})
