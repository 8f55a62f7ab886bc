package wire

import (
	"fmt"
	"strings"
	"time"
)

// Upgrade says how far an upgrade of the fleet is. Until it is final, each node can go back to the version that it had before.
type Upgrade struct {
	State   string    `json:"state" enum:"final,rolling,waiting" doc:"final: no node can go back to a version with an older data format. rolling: some nodes have an older version than others. waiting: all nodes have the new version, and each can still go back"`
	Format  uint32    `json:"format" doc:"Command format of the fleet's log" example:"4"`
	Next    uint32    `json:"next" doc:"Command format that the log has once the upgrade is final" example:"5"`
	Behind  []string  `json:"behind" nullable:"false" doc:"The nodes that have an older version"`
	FinalAt time.Time `json:"final_at,omitzero" doc:"When the upgrade becomes final by itself; left out if it does not, or while nodes have an older version"`
	Lost    []string  `json:"lost,omitempty" doc:"What would stop working if the nodes went back. Only in the responses of /v1/upgrade"`
	Changes []string  `json:"changes,omitempty" doc:"What works differently once the upgrade is final. Only in the responses of /v1/upgrade"`
	UpgradeTimer
}

// UpgradeTimer is the body of PUT /v1/upgrade.
type UpgradeTimer struct {
	FinishAfter string `json:"finish_after" maxLength:"32" doc:"Upgrades become final by themselves once all nodes have had the new version for so long. never: they wait for POST /v1/upgrade/finish" example:"7d"`
}

// The states of an Upgrade.
const (
	UpgradeFinal   = "final"
	UpgradeRolling = "rolling"
	UpgradeWaiting = "waiting"
)

// FinishNever is the UpgradeTimer.FinishAfter with which upgrades wait for an administrator.
const FinishNever = "never"

// Text describes the state in one line, for commands.
func (u *Upgrade) Text() string {
	switch {
	case u.State == UpgradeFinal:
		return fmt.Sprintf("final: no node can go back to a version whose data format is older than %d", u.Format)
	case u.State == UpgradeRolling:
		return "not final: each node can go back; still on an older version: " + strings.Join(u.Behind, ", ")
	case u.FinalAt.IsZero():
		return `not final: nodes can go back until somebody runs "palisade upgrade finish"`
	}
	return fmt.Sprintf(`not final: nodes can go back until %s; "palisade upgrade finish" ends that now`,
		u.FinalAt.UTC().Format("2006-01-02 15:04Z"))
}
