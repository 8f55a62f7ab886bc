package customermail

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

type audienceInput struct {
	VMs      []string `query:"vm,explode" maxItems:"100" doc:"Ids or names of the VMs that would be blocked"`
	Accounts []string `query:"account,explode" maxItems:"100"`
	Prefixes []string `query:"prefix,explode" maxItems:"100"`
	Reason   string   `query:"reason" maxLength:"64"`
}

// MailAudience is the body of GET /v1/customer-mail/audience.
type MailAudience struct {
	Enabled   bool     `json:"enabled" doc:"Whether the fleet mails customers now"`
	ByDefault bool     `json:"by_default" doc:"Whether a block with this reason is mailed if it has no mail_customer"`
	Reachable []string `json:"reachable" nullable:"false" doc:"The affected accounts that can be mailed"`
	Skipped   []string `json:"skipped" nullable:"false" doc:"The affected accounts that have no address, or that must not be warned"`
}

func audience(_ context.Context, f api.Fleet, in *audienceInput) (*feature.Output[MailAudience], error) {
	view, accounts := f.View(), map[string]bool{}
	for _, account := range in.Accounts {
		accounts[account] = true
	}
	for _, ref := range in.VMs {
		if vm, refused := view.ResolveVM("vm", ref); refused == nil { // otherwise its block is refused too
			accounts[vm.ConfirmedOwner()] = true
		}
	}
	for _, text := range in.Prefixes {
		prefix, refused := api.ParsePrefix("prefix", text)
		if refused != nil {
			return nil, api.RefuseField("query.prefix", text, "%s", refused.Detail)
		}
		for vm := range view.VMsWithin(prefix) {
			if vm.State != fsm.VMGone {
				accounts[vm.ConfirmedOwner()] = true
			}
		}
	}
	delete(accounts, "")
	_, on := Settings(view)
	policy := newMutePolicy(view, time.Now())
	byDefault := !policy.mutes(&fsm.Block{Reason: in.Reason}, "", "")
	out := MailAudience{Enabled: on && !view.WatchOnly(), ByDefault: byDefault, Reachable: []string{}, Skipped: []string{}}
	for _, account := range slices.Sorted(maps.Keys(accounts)) {
		if shared.ProfileOf(view, account).Email == "" || policy.secrets.SuspectsAccount(account, policy.now) {
			out.Skipped = append(out.Skipped, account)
		} else {
			out.Reachable = append(out.Reachable, account)
		}
	}
	return &feature.Output[MailAudience]{Body: out}, nil
}
