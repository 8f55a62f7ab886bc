package api

import (
	"cmp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// The ids of shared.Upgrades. feature/upgrade writes them.
const (
	UpgradeTimer = "timer" // a wire.UpgradeTimer; without it, upgrades become final after finishAfter
	UpgradeReady = "ready" // since when all nodes read the next format; it exists until the upgrade is final
)

const finishAfter = "7d"

// UpgradeOf returns how far an upgrade of the fleet is, and when it becomes final by itself.
func UpgradeOf(v *fsm.View) wire.Upgrade {
	u := v.Upgrade()
	if v.HeldBelowFloor() {
		u.Behind = v.BelowFloor()
	}
	out := wire.Upgrade{State: wire.UpgradeWaiting, Format: u.From, Next: u.To, Behind: []string{}}
	for _, n := range u.Behind {
		out.Behind, out.State = append(out.Behind, n.ID), wire.UpgradeRolling
	}
	if u.From == u.To {
		out.State = wire.UpgradeFinal
	}
	timer, _ := shared.Upgrades.Get(v, UpgradeTimer)
	out.FinishAfter = cmp.Or(timer.FinishAfter, finishAfter)
	ready, _ := shared.Upgrades.Get(v, UpgradeReady)
	if after, err := wire.ParseDuration(out.FinishAfter); err == nil && out.State == wire.UpgradeWaiting && ready.Format == u.To {
		out.FinalAt = ready.Since.Add(after)
	}
	return out
}
