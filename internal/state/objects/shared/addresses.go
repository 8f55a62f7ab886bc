package shared

import (
	"iter"
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// AccountAddress is an address that an account holds without a VM: that of a router with NAT, or a floating address that is not in use.
type AccountAddress struct {
	Prefix     netip.Prefix `json:"prefix"`
	Translated bool         `json:"translated,omitempty"` // a router's or a floating address
}

// AccountAssignments are the addresses that a source has assigned to an account.
type AccountAssignments struct {
	Account   string           `json:"account"`
	Source    string           `json:"source"`
	Addresses []AccountAddress `json:"addresses"`
}

// Change describes the addresses for the history.
func (a *AccountAssignments) Change() tenancy.Change {
	holder := fsm.VM{ID: "@" + a.Account, Owner: a.Account} // no VM's id has an @
	for _, one := range a.Addresses {
		use := fsm.UseOnNIC
		if one.Translated {
			use = fsm.UseTranslated
		}
		holder.Assignments = append(holder.Assignments, fsm.Assignment{Prefix: one.Prefix, Source: a.Source, Use: use})
	}
	c := tenancy.Of(&holder)
	c.Account = true
	return c
}

// AccountAddresses has one object for each account with such addresses.
var AccountAddresses = objects.Declare(objects.Spec[AccountAssignments]{Name: "account-addresses", Limit: 20_000})

var accountsByAddress = AccountAddresses.Index(func(_ string, a *AccountAssignments) (keys []string) {
	for _, one := range a.Addresses {
		keys = append(keys, one.Prefix.Addr().String())
	}
	return keys
})

// AccountsWith iterates over the accounts that hold an address without a VM.
func AccountsWith(view *fsm.View, address netip.Addr) iter.Seq2[*fsm.Object, AccountAssignments] {
	return AccountAddresses.Each(accountsByAddress.Objects(view, address.String()))
}

// PlatformPrefix is one of the hoster's own networks, as a platform reports it.
type PlatformPrefix struct {
	Prefix netip.Prefix `json:"prefix"`
	Source string       `json:"source"`
	// Pools are the parts from which the platform allocates addresses by itself.
	Pools []netip.Prefix `json:"pools,omitempty"`
}

// PlatformPrefixes has one object for each network.
var PlatformPrefixes = objects.Declare(objects.Spec[PlatformPrefix]{Name: "platform-prefix"})

// OwnPrefixes returns the hoster's own networks: those of platforms, and those that an admin has set.
func OwnPrefixes(view *fsm.View) (all []netip.Prefix) {
	for _, n := range view.Networks() {
		if n.Ours {
			all = append(all, n.Prefix)
		}
	}
	for _, p := range PlatformPrefixes.All(view) {
		all = append(all, p.Prefix)
	}
	return all
}

// Coverage says how closely the history of addresses has followed a source.
type Coverage struct {
	// Delay is the longest time that a reassignment may have taken to reach the history, outside the gaps.
	Delay time.Duration `json:"delay"`
	// Gaps are the times in which the source was not read, the oldest first.
	Gaps []CoverageGap `json:"gaps,omitempty"`
}

// CoverageGap is a time in which addresses may have changed hands unnoticed.
type CoverageGap struct {
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"` // zero while it lasts
}

// SourceCoverage has one object for each source that is polled. Its id is the name of the source.
var SourceCoverage = objects.Declare(objects.Spec[Coverage]{Name: "source-coverage"})

// SourceProgress says how far the leader has read the polled source. It is not in the state, because an unchanged round writes nothing.
type SourceProgress struct {
	ReadAt time.Time // the start of the last complete round; zero if this leader has had none
	Index  uint64    // the log index at which the state has the result of that round
	Error  string    // why the last round has failed
}

// AskSourceProgress asks the leader. Unless the source is failing, the answer waits some seconds for a round that starts after the time
// in the question.
const AskSourceProgress fsm.Question[time.Time, SourceProgress] = "source_progress"
