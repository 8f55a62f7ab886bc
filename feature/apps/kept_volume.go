package apps

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// keepVolumeFor is how long a volume stays after its app has stopped using it.
const keepVolumeFor = 7 * 24 * time.Hour

// keptVolume describes a volume that no app uses. Its data does not change, so one archive in volume.Saved serves all who ask.
type keptVolume struct {
	App     string     `json:"app"`
	Account string     `json:"account,omitempty"`
	Spec    volumeSpec `json:"spec"`
	Since   time.Time  `json:"since"`
	Until   time.Time  `json:"until,omitzero"` // zero until its host is heard from
	// Replaced is true if the app has gone on with an archive while the host of this volume was lost.
	Replaced    bool `json:"replaced,omitempty"`
	StopTimeout int  `json:"stop_timeout,omitempty"` // of the app, which may still be ending
}

// keptID returns the id of the object for the kept volume in a place. Names of apps have no dot.
func keptID(place string) string { return "kept." + place }

func (v *volume) isKept() bool { return v.Kept.App != "" }

// keep returns the record that keeps the data of an app's volume where it is now.
func (v *volume) keep(a *App, now time.Time) *volume {
	kept := &volume{Tenure: v.Tenure, Place: cmp.Or(v.Old, v.Place), Made: v.Made,
		Kept: keptVolume{App: a.ID, Account: a.Account, Spec: a.Volume, Since: now, StopTimeout: a.StopTimeout}}
	if v.Job != nil && v.Job.Move && v.Job.Archive.Digest != "" { // the app has not run since, and its host may be off by now
		kept.Saved, kept.Last.At = v.Job.Archive, now
	}
	return kept
}

// keptOf returns the kept volumes of an account's apps with this name, the newest first.
func (c *catalog) keptOf(app, account string) (all []*volume) {
	for _, v := range c.kept {
		if v.Kept.App == app && v.Kept.Account == account {
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(x, y *volume) int { return y.Kept.Since.Compare(x.Kept.Since) })
	return all
}

// keptBytes returns what the volumes of an account's stopped apps count against its quota, if it runs these apps.
func (c *catalog) keptBytes(account string, apps []*App) (sum int64) {
	for _, v := range c.kept {
		reused := slices.ContainsFunc(apps, func(a *App) bool { return a.Reuses == v.Place })
		if v.Kept.Account == account && !v.Kept.Replaced && !reused {
			sum += v.Kept.Spec.Size
		}
	}
	return sum
}

// deleteKept returns the ops that delete a kept volume with its data.
func (c *catalog) deleteKept(v *volume) []fsm.Op {
	ops := []fsm.Op{fsm.DeleteObject{Kind: kindVolume, ID: keptID(v.Place), IfRevision: v.revision}}
	if c.places[v.Place] != nil {
		ops = append(ops, fsm.DeleteObject{Kind: kindPlace, ID: v.Place})
	}
	return ops
}

// keptBack returns the assignment that makes a host keep a volume. Nothing runs there, but hosts require limits and addresses.
func keptBack(p *Place, v *volume) hostapi.Back {
	b := hostapi.Back{
		ID: p.ID, App: p.App, Image: p.Image, Limits: p.Limits, Version: p.Version, Worker: true,
		Addresses: []netip.Prefix{netip.PrefixFrom(p.Address, 32)}, DNS: p.Address, Fronts: []hostapi.FrontPeer{},
		Ending: true, Suspended: true, StopTimeout: v.Kept.StopTimeout, Volume: &hostapi.Volume{Path: v.Kept.Spec.Path, Size: p.Volume},
	}
	b.Limits.CPU, b.Limits.Memory = math.SmallestNonzeroFloat64, 1
	if v.Job != nil {
		b.Volume.Save = v.Job.ID
	}
	return b
}

// reconcileKept deletes a kept volume when its time is over. Before, it moves the data to the nodes if it can't stay on its host.
func (p *plan) reconcileKept(stored *volume) {
	v, id, place := *stored, keptID(stored.Place), p.places[stored.Place]
	a := p.apps[v.Kept.App]
	awaited := a != nil && p.awaitedBy(a) == stored
	expired := !v.Kept.Until.IsZero() && p.now.After(v.Kept.Until) && v.Job == nil && !awaited && !p.legalHold[v.Kept.Account]
	onHost, archived := place != nil && p.hosts[place.Host] != nil, v.Saved.Digest != ""
	if expired || !onHost && !archived {
		p.ops[id] = p.deleteKept(stored)
		return
	}
	if archived || p.contacts[place.Host].Heard.After(v.Kept.Since) {
		v.Kept.Until = cmp.Or(v.Kept.Until, p.now.Add(keepVolumeFor))
	}
	if onHost {
		p.followKept(&v, place, p.hosts[place.Host].State != ready || awaited && !p.fitsAgain(a, place))
	}
	if v != *stored {
		p.ops[id] = append(p.ops[id], v.put(id))
	}
}

// followKept ends a save that has failed. If the volume must leave its host, it has it saved, and then removes its place.
func (p *plan) followKept(v *volume, place *Place, mustLeave bool) {
	report := p.lastReport(place)
	v.Made = v.Made || report.Volume.Exists
	switch {
	case v.Job != nil && report.Volume.Job == v.Job.ID && report.Volume.Fault != "":
		v.end(p.now, report.Volume.Fault)
	case v.Job != nil && (p.lost(place.Host) || p.now.Sub(v.Job.Asked) > jobTime):
		v.end(p.now, "its host is lost, or has taken too long")
	case v.Job != nil || !mustLeave:
	case v.Saved.Digest != "" && p.now.Sub(v.Last.At) < silentAfter: // other nodes are still fetching the archive
	case v.Saved.Digest != "", !v.Made && report.State == hostapi.Paused:
		p.remove(keptID(place.ID), place)
	case p.heard(place.Host) && p.now.Sub(v.Last.At) > failsFor:
		v.Job = &volumeJob{ID: newID("j"), Asked: p.now}
	}
}

// keepReplaced keeps the volume on a lost host after another host has loaded an archive in its stead. It may have newer data.
func (p *plan) keepReplaced(a *App, before, now *volume) {
	old := p.places[before.Old]
	if old == nil || old.kept || !p.keepsVolumes {
		return
	}
	if loaded := now.Job == nil && now.Place != old.ID; !loaded || before.Job.Move {
		return
	}
	kept := before.keep(a, p.now)
	kept.Kept.Replaced = true
	p.ops[a.ID] = append(p.ops[a.ID], kept.put(keptID(old.ID)))
	p.ofApp[a.ID] = without(p.ofApp[a.ID], old)
}

// replacedVolume returns the id of the newest volume that an app has left on a lost host, or "".
func (c *catalog) replacedVolume(a *App) string {
	for _, v := range c.keptOf(a.ID, a.Account) {
		if v.Kept.Replaced {
			return v.Place
		}
	}
	return ""
}
