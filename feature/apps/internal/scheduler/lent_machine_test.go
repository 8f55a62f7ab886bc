package scheduler

import (
	"cmp"
	"maps"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// lentMachine is an app host that makes the decisions of a real one. Its containers and transfers only take time.
type lentMachine struct {
	settings  lender.Settings
	traffic   uint64
	stubborn  bool // its apps ignore their stop signal
	deadlines lender.Deadlines
	replicas  map[string]*replica
}

type replica struct {
	report          hostapi.Place
	running         bool
	startsAt, endAt time.Time
	job             string
	jobEnds         time.Time
	busy            bool // it copies or loads its volume
	wasCreated      bool // its volume began empty
}

const (
	downloadTime = 5 * time.Second
	transferTime = 40 * time.Second // longer than a pause may take
)

func (w *world) lend(id string, memory int64) *lentMachine {
	w.host(id, state.AppHost, func(h *state.Host) { h.Name, h.Offer.CPU, h.Offer.Memory = id+"-pc", 2, memory })
	w.lent[id] = &lentMachine{deadlines: lender.Deadlines{}, replicas: map[string]*replica{}}
	return w.lent[id]
}

// follow carries out the assignments for one moment, and returns the report.
func (m *lentMachine) follow(w *world, c *state.Catalog, id string) (hostapi.Terms, map[string]hostapi.Place) {
	assigned, terms := assign.ForHost(c, id), m.settings.Terms(c.Hosts[id].Offer, m.traffic)
	verdicts := lender.Evaluate(terms, assigned)
	runs := func(id string) bool { return m.replicas[id] != nil && m.replicas[id].running }
	for _, place := range m.deadlines.Overdue(w.now, verdicts, runs) {
		m.replicas[place].running = false
	}
	maps.DeleteFunc(m.replicas, func(id string, _ *replica) bool { _, assigned := verdicts[id]; return !assigned })
	reports := map[string]hostapi.Place{}
	for _, b := range assigned.Backs {
		r := cmp.Or(m.replicas[b.ID], &replica{report: hostapi.Place{ID: b.ID, Level: hostapi.Level}})
		held := b.Volume != nil && r.followJob(w, b.Volume, verdicts[b.ID])
		r.followApp(w.now, b, held || verdicts[b.ID].Reason != "", m.stubborn)
		r.report.Evicted = verdicts[b.ID].Evicted
		m.replicas[b.ID], reports[b.ID] = r, r.report
	}
	return terms, reports
}

func (r *replica) followApp(now time.Time, b hostapi.Back, idle, stubborn bool) {
	if r.running && (idle || b.Suspended || b.Version != r.report.Version) {
		r.endAt = cmp.Or(r.endAt, now.Add(time.Duration(b.StopTimeout)*time.Second))
		r.running = stubborn && now.Before(r.endAt)
	}
	if r.running {
		return
	}
	r.endAt, r.startsAt = time.Time{}, cmp.Or(r.startsAt, now.Add(downloadTime))
	r.report.Version, r.report.Suspended = b.Version, b.Suspended && !idle
	switch {
	case idle || b.Suspended:
		r.report.State = hostapi.Paused
	case now.Before(r.startsAt):
		r.report.State = hostapi.Fetching
	case b.Volume == nil || r.report.Volume.Exists:
		r.running, r.report.State = true, hostapi.Running
	case b.Volume.Create:
		r.wasCreated, r.report.Volume.Exists, r.report.State = true, true, hostapi.Starting
	default:
		r.report.State = hostapi.Failed
	}
}

// followJob works on the job of a volume, and reports whether the app must not run.
func (r *replica) followJob(w *world, v *hostapi.Volume, verdict lender.Verdict) (held bool) {
	job := cmp.Or(v.Load, v.Save, v.Copy)
	r.busy = false
	switch {
	case job == "" || job == r.report.Volume.Job:
		return v.Hold
	case verdict.RefusesJob(v):
		r.report.Volume.Job, r.report.Volume.Fault = job, verdict.Reason
		return v.Hold
	case job != r.job || r.running && (v.Hold || v.Load != ""):
		r.job, r.jobEnds = job, w.now.Add(transferTime)
	case !w.now.Before(r.jobEnds):
		r.report.Volume = hostapi.VolumeState{Exists: true, Job: job}
		if v.Load == "" {
			w.receive(job)
		}
	}
	r.busy = v.Save == ""
	return v.Hold || v.Load != ""
}

// receive does what a node does with the archive of a job.
func (w *world) receive(job string) {
	c, archive := state.ReadAll(w.View()), hostapi.Image{Digest: "sha256:" + job, Size: 1}
	all := maps.Clone(c.Volumes)
	for place, v := range c.Kept {
		all[state.KeptID(place)] = v
	}
	for id, v := range all {
		switch open := cmp.Or(v.Job, v.Copies.Job); {
		case open == nil || open.ID != job:
			continue
		case v.Job == nil:
			v.Copies.Add(archive, 100, w.now)
		case v.Job.Move:
			v.Job.Archive = archive
		default:
			v.End(w.now, "")
			v.Saved = archive
		}
		w.Apply(v.Put(id))
	}
}
