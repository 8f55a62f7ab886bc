// Package lender decides, without I/O, which assignments the owner of an app host lets run, and what the host tells the fleet about that.
package lender

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/util/text"
)

// Settings are the owner's settings for a lent machine.
type Settings struct {
	Paused  bool     `json:"paused"`
	Upload  int64    `json:"upload"`  // bytes a second that all apps together may send; 0: no limit
	Month   int64    `json:"month"`   // bytes a month that they may send and receive; 0: no limit
	Refused []string `json:"refused"` // names of apps
	// Offer replaces the offer with which the host has joined, unless it is zero.
	Offer hostapi.Offer `json:"offer,omitzero"`
}

// Terms returns what the host accepts now. joined is the offer with which it has joined, and traffic the bytes of this month.
func (s Settings) Terms(joined hostapi.Offer, traffic uint64) hostapi.Terms {
	t := hostapi.Terms{Offer: cmp.Or(s.Offer, joined), Refused: s.Refused}
	switch {
	case s.Paused:
		t.Paused = "the owner of this machine has paused it"
	case s.Month > 0 && traffic > uint64(s.Month):
		t.Paused = fmt.Sprintf("the %s that this machine may transfer in a month are used up", text.Size(s.Month, text.Binary))
	}
	return t
}

// Verdict is what the host does about one assigned container. The zero value follows the assignment.
type Verdict struct {
	Reason  string // why the owner does not let the app run; "" if it may
	Evicted bool   // see hostapi.Place
	Urgent  bool   // the app is killed within 30 seconds, whatever its stop timeout is
}

// RefusesJob reports whether the job of a volume must fail. A stopped app's data can still be saved and moved, because it may exist only
// on this machine.
func (v Verdict) RefusesJob(volume *hostapi.Volume) bool {
	return v.Reason != "" && cmp.Or(volume.Copy, volume.Load) != ""
}

// Evaluate returns the verdict for each container in the assignments, by its id.
func Evaluate(t hostapi.Terms, a hostapi.Assignments) map[string]Verdict {
	verdicts := map[string]Verdict{}
	var staying []hostapi.Back
	for _, b := range slices.SortedStableFunc(slices.Values(a.Backs), func(x, y hostapi.Back) int { return rank(x) - rank(y) }) {
		v := Verdict{Reason: t.Paused}
		switch {
		case slices.Contains(t.Refused, b.App):
			v = Verdict{Reason: "the owner of this machine does not want this app", Evicted: true}
		case !covers(t.Offer, Needs(append(staying, b))):
			v = Verdict{Reason: "with this app, the fleet would use more of this machine than its owner lends", Evicted: true}
		default:
			staying = append(staying, b)
		}
		v.Urgent = v.Reason != "" || b.Blocked || a.Leaving && handsOver(b)
		verdicts[b.ID] = v
	}
	return verdicts
}

// rank orders the containers that compete for the offer. Apps with volumes come first, because moving them takes the longest.
func rank(b hostapi.Back) int {
	switch {
	case b.Ending:
		return 2
	case b.Volume == nil:
		return 1
	}
	return 0
}

// handsOver reports whether the fleet has told the app to stop, so that another host can run it.
func handsOver(b hostapi.Back) bool {
	if b.Folders != nil {
		b.Volume = &b.Folders.Volume
	}
	return b.Ending || b.Volume != nil && b.Volume.Hold
}

func covers(offer, needs hostapi.Offer) bool {
	const cores, bytes = 0.001, 1 << 10 // for rounding errors, and for the token limits of kept volumes
	return needs.CPU <= offer.CPU+cores && needs.Memory <= offer.Memory+bytes && needs.Disk <= offer.Disk
}

// Needs returns what containers reserve. Each image counts once.
func Needs(backs []hostapi.Back) (sum hostapi.Offer) {
	images := map[string]bool{}
	for _, b := range backs {
		sum.CPU, sum.Memory, sum.Disk = sum.CPU+b.Limits.CPU, sum.Memory+b.Limits.Memory, sum.Disk+b.Limits.Disk
		if b.Volume != nil {
			sum.Disk += b.Volume.Size
		}
		if !images[b.Image.Digest] {
			sum.Disk += b.Image.Space()
			images[b.Image.Digest] = true
		}
	}
	return sum
}
