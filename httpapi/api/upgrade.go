package api

import (
	"cmp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// defaultFinishAfter is how long an upgrade waits before it becomes final, unless an administrator has set another time.
const defaultFinishAfter = "7d"

// UpgradeOf returns how far an upgrade of the fleet is, and when it becomes final by itself.
func UpgradeOf(v *fsm.View) wire.Upgrade {
	u := v.Upgrade()
	if v.WaitsBelowFloor() {
		u.Behind = v.BelowFloor()
	}
	out := wire.Upgrade{State: wire.UpgradeWaiting, Format: u.From, Next: u.To, Behind: []string{}}
	for _, n := range u.Behind {
		out.Behind, out.State = append(out.Behind, n.ID), wire.UpgradeRolling
	}
	if u.From == u.To {
		out.State = wire.UpgradeFinal
	}
	timer, _ := shared.Upgrades.Get(v, shared.UpgradeTimerID)
	out.FinishAfter = cmp.Or(timer.FinishAfter, defaultFinishAfter)
	ready, _ := shared.Upgrades.Get(v, shared.UpgradeReadyID)
	if after, err := wire.ParseDuration(out.FinishAfter); err == nil && out.State == wire.UpgradeWaiting && ready.Format == u.To {
		out.FinalAt = ready.Since.Add(after)
	}
	return out
}
