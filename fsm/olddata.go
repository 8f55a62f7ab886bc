package fsm

import (
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// An entry must have the same effect whenever it is replayed, or the state hash would differ between nodes. This file names every way in
// which an entry of an older format differs from one of today. Longer code for these is in the files olddata_*.go.

// oldBehaviour is something that entries did until a format ended it. See oldBehaviourEnds for the meaning of each.
//
// Each is asked for in exactly one place, and has two logs in testdata/oldlogs.txt that fail without that place. Tests check both rules.
type oldBehaviour int

const (
	fiftyThousandObjects oldBehaviour = iota
	publicOnlyForLimits
	stopClearsHints
	noLife
	noLastMACs
	noSales
	millionObjects
	noExemptions
	addRespectsOverrides
	unblockOverrides
	resumeEndsOverrides
	undoRestoresOverride
	noUndoOnAllVMs
	doNotBlockWithoutExemption
	bansForgottenInOrder
	ipv6PrefixesSummed
	listsCountSubnets
	listRefusalHasOneReason
	forceNotRecorded
	shrunkListNotForced
	blocksUseStateTime
	rotationDropsLastCaller
	noAppearedAt
	noSoldAt
	exemptionsFollowName
	appFilesAnnounced
	historyLimitedByNumber
	filtersSkipListGuards
	feedsUsedBothWays
	noSenderPassesFilters
	anySaleEndsFilters
	thousandFilters

	oldBehaviourCount
)

// oldBehaviourEnds returns, for each old behaviour, the first format without it.
func oldBehaviourEnds() [oldBehaviourCount]uint8 {
	return [...]uint8{
		// PutObject allowed 50,000 objects of all kinds together.
		fiftyThousandObjects: 8,
		// AddBlock refused PublicOnly, except for a limit of a VM or an account.
		publicOnlyForLimits: 9,
		// The hints of a VM became its own addresses when it stopped.
		stopClearsHints: 10,
		// A new VM got no Life.
		noLife: 12,
		// A VM that was gone kept no LastMACs.
		noLastMACs: 12,
		// A change of the owner recorded no Sale or LastOwner, and left the seller's allowances in place.
		noSales: 12,
		// PutObject allowed 1,000,000 objects of all kinds together.
		millionObjects: 13,
		// Grace periods and exceptions were kept in blocks and objects. The first later entry turns them into exemptions.
		noExemptions: 13,
		// AddBlock took grace periods and exceptions from the earlier blocks that it repeated.
		addRespectsOverrides: 13,
		// Unblock for a while, or for a part of the target, changed the Override of the block and granted no exemption.
		unblockOverrides: 13,
		// ResumeBlock removed a grace period or exceptions from the Override of the block.
		resumeEndsOverrides: 13,
		// UndoUnblock put the earlier Override back as it was, without computing it from exemptions.
		undoRestoresOverride: 13,
		// UndoUnblock refused a lifted block on all VMs, because its exceptions had ended with it.
		noUndoOnAllVMs: 13,
		// DoNotBlockUntil of a VM or an account had no exemption that stood for it.
		doNotBlockWithoutExemption: 13,
		// Ended blocks were forgotten strictly by age, whether they were bans or not.
		bansForgottenInOrder: 15,
		// All declared IPv6 prefixes of a VM counted toward Settings.MaxAddresses, not only the widest.
		ipv6PrefixesSummed: 15,
		// The IPv6 entries of a list counted in /64 networks, not in /48 networks.
		listsCountSubnets: 16,
		// The refusal of a list's new content named only the first limit that it exceeded.
		listRefusalHasOneReason: 16,
		// AddBlock with Force on a list did not set Block.Forced.
		forceNotRecorded: 16,
		// The blocks of a list did not get Block.Forced when the list shrank to within the limit of addresses.
		shrunkListNotForced: 16,
		// Blocks counted from the state time even while it was ahead of the command's stamp.
		blocksUseStateTime: 16,
		// RotateToken did not note the token's last caller in the old secret.
		rotationDropsLastCaller: 16,
		// ObserveVM did not set VM.AppearedAt.
		noAppearedAt: 16,
		// A sale did not set VM.SoldAt.
		noSoldAt: 16,
		// The exemptions of a deleted VM passed to its owner's new VM of the same name, without a MoveExemptions.
		exemptionsFollowName: 16,
		// The events, results and audit records of an app's file had its whole content.
		appFilesAnnounced: 18,
		// The change feed and the remembered results had no limit in bytes.
		historyLimitedByNumber: 18,
		// The list of a filter for all VMs could have any number of the fleet's VMs, and could change between a lift and its undo.
		filtersSkipListGuards: 19,
		// One block could drop the addresses of a feed while another allowed them.
		feedsUsedBothWays: 19,
		// No address could be exempt from a filter for all VMs.
		noSenderPassesFilters: 19,
		// A sale ended a VM's filters and the blocks on its addresses even if no person had confirmed it, and a VM had no FormerOwners.
		anySaleEndsFilters: 19,
		// The fleet could have 1,000 filters.
		thousandFilters: 19,
	}
}

// before reports whether the log is still in a format that has an old behaviour.
func (s *state) before(old oldBehaviour) bool { return s.format < uint32(s.endOf[old]) }

// raiseFormat makes the format of an entry that of the log, unless the log has a higher one.
func (a *applier) raiseFormat(format uint32) {
	if format == 1 { // snapshots and the state hash have it as 0, because format 1 had no such field
		return
	}
	migrates := a.before(noExemptions) && format >= uint32(a.endOf[noExemptions])
	a.format = max(a.format, format)
	if migrates {
		a.actor, a.name, a.from, a.via = "schedule:upgrade", "", "", ""
		a.migrateExemptions()
	}
}

// objectLimit returns maxObjects, or the lower limit of an older format.
func (s *state) objectLimit() int {
	switch {
	case s.before(fiftyThousandObjects):
		return 50_000
	case s.before(millionObjects):
		return 1_000_000
	}
	return maxObjects
}

// filterLimit returns MaxFilters, or the lower limit of an older format.
func (s *state) filterLimit() int {
	if s.before(thousandFilters) {
		return 1000
	}
	return MaxFilters
}

// followReinstall passes the exemptions of deleted VMs to the customer's only other VM with the same name, if that has appeared since
// they were granted. Since format 16, the leader decides that, and proposes MoveExemptions.
func (a *applier) followReinstall(changed *VM) {
	owner := changed.ConfirmedOwner()
	if owner == "" || changed.Name == "" {
		return
	}
	var gone, present []*VM
	for vm := range table.Under(&a.names, groupKey(changed.Name)) {
		switch {
		case vm.ConfirmedOwner() != owner:
		case vm.State == VMGone:
			gone = append(gone, vm)
		default:
			present = append(present, vm)
		}
	}
	for _, vm := range gone {
		if len(present) == 1 && present[0].Life > vm.Life {
			later := func(e *Exemption) bool { return e.Index > present[0].Life }
			a.moveExemptions(slices.DeleteFunc(a.MovableExemptions(vm.ID), later), present[0].ID)
		}
	}
}
