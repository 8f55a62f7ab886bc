package apitypes

import (
	"net/netip"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

// HostList is the body of GET /v1/hosts.
type HostList struct {
	Items []ListedHost `json:"items" nullable:"false"`
}

// ListedHost is a machine that somebody lends to the fleet.
type ListedHost struct {
	ID      string        `json:"id"`
	Name    string        `json:"name,omitempty" doc:"As the machine calls itself"`
	Role    string        `json:"role" enum:"back,front"`
	State   string        `json:"state" enum:"invited,ready,paused,silent,leaving,gone"`
	Reason  string        `json:"reason,omitempty" doc:"Why it is paused, or what it waits for before it can leave"`
	Owner   string        `json:"owner,omitempty" doc:"Replicas of one app always run on hosts with different owners"`
	Address netip.Addr    `json:"address,omitzero" doc:"Where visitors reach an entry host"`
	Offer   hostapi.Offer `json:"offer" doc:"What its owner lends"`
	Free    hostapi.Offer `json:"free" doc:"The part of the offer that no app uses"`
	Heard   *time.Time    `json:"heard,omitempty" doc:"When the host last called the fleet"`
	Apps    []string      `json:"apps" nullable:"false"`
	Runtime string        `json:"runtime,omitempty"`
	Own     bool          `json:"own,omitempty" doc:"The machine belongs to the hoster"`

	Usage *hostapi.Usage `json:"usage,omitempty" doc:"What all apps on this host have used in this month (UTC)"`
}

// Invitation is the body of POST /v1/hosts: the role, owner and address of a new host.
type Invitation struct {
	Role    string     `json:"role" enum:"back,front" doc:"An app host runs apps. An entry host reads all that visitors send: it must be trusted"`
	Owner   string     `json:"owner,omitempty" maxLength:"64" doc:"Replicas of one app always run on hosts with different owners"`
	Address netip.Addr `json:"address,omitzero" doc:"The address at which visitors reach an entry host. By default the address from which it joins"`
}

// Invited is a token for one machine.
type Invited struct {
	ID    string    `json:"id"`
	Token string    `json:"token" doc:"For: palisade host join TOKEN"`
	Until time.Time `json:"until"`
}

// HostSettings is the body of PUT /v1/hosts/{id}.
type HostSettings struct {
	Own bool `json:"own" doc:"The machine belongs to the hoster"`
}
