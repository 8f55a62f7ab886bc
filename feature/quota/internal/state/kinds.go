package state

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// KindQuota is the kind of the objects that hold quotas.
var KindQuota = objects.Extend[Quota](shared.Quotas)

// quotasByOrigin finds the few quotas that also count the traffic of other VMs than their own, by these VMs.
var quotasByOrigin = KindQuota.Index(func(id string, q *Quota) (keys []string) {
	for _, vm := range q.VMs {
		if objects.OfVM+vm != id {
			keys = append(keys, objects.OfVM+vm)
		}
	}
	return keys
})

const maxJournalParts = 200_000

// KindJournal has no owner and no lifecycle, because a journal outlives its quota and its VM.
var KindJournal = objects.Declare(objects.Spec[journalPart]{Name: "quota_journal", Feature: "quota", Limit: maxJournalParts})

// journalsBySubject finds journals by the accounts that had the quota, and by the other VMs whose traffic it has taken on.
var journalsBySubject = KindJournal.Index(func(_ string, part *journalPart) (keys []string) {
	for _, e := range part.Entries {
		if e.Event == eventBegin {
			keys = append(keys, OfAccount+e.Account)
		}
		for _, s := range e.Sources {
			if objects.OfVM+s.VM != part.Quota {
				keys = append(keys, objects.OfVM+s.VM)
			}
		}
	}
	return keys
})

// KindProgress has one object, which says how far the journals are written.
var KindProgress = objects.Declare(objects.Spec[progress]{Name: "quota_journal_progress", Feature: "quota"})

var kindWaiver = objects.Declare(objects.Spec[TrafficWaiver]{
	Name: "traffic_waiver", Feature: "quota",
	Restore: &objects.Restore[TrafficWaiver]{
		Title: func(string, *TrafficWaiver, objects.Owner) string { return "the setting for waived traffic" },
	},
})

var _ = objects.Configure(objects.Section{
	Name: "traffic_waiver", Order: 1, Kind: &kindWaiver.Info, Only: waiverID, Put: "put-traffic-waiver",
})
