package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// outageAfter is how long an app has no healthy replica before its customer is mailed. Restarts and failovers take less.
const outageAfter = 5 * time.Minute

// recordOutages records the apps that have worked before and are down. It takes and returns since when each app has been down.
func (p *plan) recordOutages(view *fsm.View, before map[string]time.Time) map[string]time.Time {
	since := map[string]time.Time{}
	for _, a := range p.Apps {
		expected := p.Releases[a.ID] != nil && p.Stopped[a.Account] == nil && p.VolumeOf(a).Job == nil
		if shared.CustomerMails.Count(view) == 0 || !expected || p.isUp(a) {
			continue
		}
		since[a.ID] = cmp.Or(before[a.ID], p.Now)
		if _, recorded := shared.AppOutages.Object(view, a.ID); !recorded && p.Now.Sub(since[a.ID]) >= outageAfter {
			outage := shared.AppOutage{Account: a.Account, Since: since[a.ID].UTC()}
			p.ops[a.ID] = append(p.ops[a.ID], shared.AppOutages.Put(a.ID, outage, nil))
		}
	}
	for o := range shared.AppOutages.Objects(view) {
		if since[o.ID].IsZero() {
			p.ops[o.ID] = append(p.ops[o.ID], shared.AppOutages.Delete(o.ID, 0))
		}
	}
	return since
}

// isUp reports whether an app has a healthy replica. That of a volume runs its previous version while the host downloads the next one.
func (p *plan) isUp(a *state.App) bool {
	runsPrevious := func(place *state.Placement) bool {
		report := p.Contacts[place.Host].Places[place.ID]
		previous := place.Volume > 0 && report.Version != 0 && report.Version != place.Version
		return previous && p.Heard(place.Host) && !report.Sick && (report.State == hostapi.Running || report.State == hostapi.Fetching)
	}
	return slices.ContainsFunc(p.serving(a), p.Works) || slices.ContainsFunc(p.OfApp[a.ID], runsPrevious)
}
