package api

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// IsFarBelowLimit reports whether the caller is certain to stay within the hourly limit if it blocks some targets. UseOfLimit reads all
// VMs, so ask it only if this is false.
func (s *Shared) IsFarBelowLimit(ctx context.Context, targets []fsm.Target) bool {
	//nolint:contextcheck // the index never waits for events
	return isFarBelowLimit(&s.SyncBlocks, s.Opts.Backend, CallerOf(ctx).Actor, s.Clock(), targets)
}

func isFarBelowLimit(index *syncstate.BlockIndex, source syncstate.Source, actor string, now time.Time, targets []fsm.Target) bool {
	const clockStep = 24 * time.Hour // blocks count again if the clock is set back
	v, blocks := index.Recent(source, actor, now.Add(-billingHour), now.Add(-clockStep))
	accounts := 0
	for _, b := range blocks {
		accounts += maxAccountsOf(v, b.Target)
	}
	for _, t := range targets {
		accounts += maxAccountsOf(v, t)
	}
	if rate, _ := shared.BillingRates.Get(v, BillingLimit); rate.AccountsPerHour > 0 {
		return accounts <= rate.AccountsPerHour
	}
	return accounts <= leastBillingRate || index.HasAccounts(source, accounts*billingRatePart)
}

// maxAccountsOf returns how many accounts a block counts for if each of its VMs had another owner within the hour.
func maxAccountsOf(v *fsm.View, t fsm.Target) int {
	n, vms := 1, v.VMsOf(t.Account)
	switch {
	case t.VM != "":
		return 1
	case t.Account == "":
		vms = v.Targeted(t)
	}
	for range vms {
		n++
	}
	return n
}
