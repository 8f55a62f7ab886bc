// Package quota computes what the apps of an account count against its quota.
package quota

import (
	"fmt"
	"slices"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Taken returns what an account with these apps counts against its quota.
func Taken(c *state.Catalog, account string, apps []*state.App) (sum state.AppQuota) {
	sum.Disk = keptBytes(c, account, apps)
	for _, a := range apps {
		most := takenByCopies(c, a)
		sum.Apps, sum.CPU, sum.Memory, sum.Disk = sum.Apps+1, sum.CPU+most.CPU, sum.Memory+most.Memory, sum.Disk+most.Disk+a.Volume.Size
	}
	return sum
}

// takenByCopies returns the largest of three amounts: what an app asks for; the same with its last release, to which it may go back; and
// what the existing copies of any one version have, which stay while a command before a new version has not succeeded.
func takenByCopies(c *state.Catalog, a *state.App) (most state.AppQuota) {
	count := func(l hostapi.Limits, image hostapi.Image, copies int) {
		most.CPU, most.Memory = max(most.CPU, l.CPU*float64(copies)), max(most.Memory, l.Memory*int64(copies))
		most.Disk = max(most.Disk, (l.Disk+image.Space())*int64(copies))
	}
	count(a.Limits, a.Image, a.Backs)
	if a.Stored == nil { // what is left with its name belongs to an earlier app
		return most
	}
	if r := c.Releases[a.ID]; r != nil && r.Version >= a.First {
		count(r.Limits, r.Image, a.Backs)
	}
	copies := map[int]int{} // by version
	for _, p := range c.OfApp[a.ID] {
		if !p.Front && !a.Disowns(p) {
			copies[p.Version]++
			count(p.Limits, p.Image, copies[p.Version])
		}
	}
	return most
}

// keptBytes returns what the volumes of an account's stopped apps count against its quota, if it runs these apps.
func keptBytes(c *state.Catalog, account string, apps []*state.App) (sum int64) {
	for _, v := range c.Kept {
		reused := slices.ContainsFunc(apps, func(a *state.App) bool { return a.Reuses == v.Place })
		if v.Kept.Account == account && !v.Kept.Replaced && !reused {
			sum += v.Kept.Spec.Size
		}
	}
	return sum
}

// rounding is larger than the error of adding up cores.
const rounding = 1e-9

// Check refuses a new or changed app that takes its account beyond the quota. An account that is beyond it already may still make
// changes that take no more.
func Check(c *state.Catalog, limit state.AppQuota, a *state.App) error {
	apps := c.OfAccount[a.Account]
	others := slices.DeleteFunc(slices.Clone(apps), func(other *state.App) bool { return other.ID == a.ID })
	before, after := Taken(c, a.Account, apps), Taken(c, a.Account, append(others, a))
	var what string
	switch {
	case after.Apps > max(limit.Apps, before.Apps):
		what = fmt.Sprintf("%d apps, and its quota is %d", after.Apps, limit.Apps)
	case after.CPU > max(limit.CPU, before.CPU)+rounding:
		what = fmt.Sprintf("%.4g cores, and its quota is %.4g", after.CPU, limit.CPU)
	case after.Memory > max(limit.Memory, before.Memory):
		what = fmt.Sprintf("%s of memory, and its quota is %s", host.Size(after.Memory), host.Size(limit.Memory))
	case after.Disk > max(limit.Disk, before.Disk):
		what = fmt.Sprintf("%s of disk, and its quota is %s", host.Size(after.Disk), host.Size(limit.Disk))
		if keptBytes(c, a.Account, apps) > 0 {
			what += `; the volumes of stopped apps count, see "palisade app volume ls"`
		}
	default:
		return nil
	}
	return api.Refuse(wire.CodeConflict, "the account would have %s", what)
}

// CheckEndingCopies refuses an app with a long stop timeout while its account's ending copies alone exceed the quota. Otherwise, a customer
// could fill all hosts by restarting an app that does not end.
func CheckEndingCopies(c *state.Catalog, limit state.AppQuota, a *state.App) error {
	if a.StopTimeout <= state.DefaultStopTimeout {
		return nil
	}
	var sum state.AppQuota
	for _, place := range c.Places {
		owner := c.AppOrEnded(place.App)
		if owner == nil || owner.Account != a.Account || place.Front {
			continue
		}
		stopped := !owner.Ended.IsZero() && len(c.OfApp[owner.ID]) > 0 // its fronts stay until its copies have ended
		if stopped || !place.Stop.IsZero() {
			sum.CPU, sum.Memory = sum.CPU+place.Limits.CPU, sum.Memory+place.Limits.Memory
		}
	}
	if sum.CPU > limit.CPU+rounding || sum.Memory > limit.Memory {
		return api.Refuse(wire.CodeConflict, "the account's replicas that are still ending exceed its quota; wait, or use --stop-timeout 30s")
	}
	return nil
}
