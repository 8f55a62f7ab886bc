package apitypes

import (
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// UsageList is the body of GET /v1/app-usage.
type UsageList struct {
	Month string      `json:"month"`
	Items []UsedThere `json:"items" nullable:"false" doc:"What each app has used on each host, including apps and hosts that were removed since"`
}

// UsedThere is what an app of an account has used on a host.
type UsedThere struct {
	App      string `json:"app"`
	Account  string `json:"account,omitempty"`
	Host     string `json:"host"`
	HostName string `json:"host_name,omitempty"`
	Owner    string `json:"owner,omitempty" doc:"Owner of the host"`
	hostapi.Usage
}

// AppQuotaStatus is the body of GET /v1/app-quota.
type AppQuotaStatus struct {
	Account string         `json:"account"`
	Limit   state.AppQuota `json:"limit" doc:"What the account may run with its own token. Staff may give it more"`
	Taken   state.AppQuota `json:"taken"`
}
