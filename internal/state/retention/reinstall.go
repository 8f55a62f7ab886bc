package retention

import (
	"time"

	"github.com/palisade/palisade/fsm"
)

// Where no owner decides, a VM counts as a reinstallation if it has appeared within MaxInstallTime, and stayed unclaimed for ClaimTime.
const (
	// MaxInstallTime is how long a panel may take to create or reinstall a VM. A VM that appears later may be somebody else's.
	MaxInstallTime = time.Hour
	// ClaimTime is how long another customer's order may take to name a new VM. Panels store an order's VM only after creating it.
	ClaimTime = 10 * time.Minute
)

// ReplacedQuickly reports whether a VM has got its predecessor's id soon enough to be a reinstallation.
func ReplacedQuickly(p *fsm.Predecessor) bool { return p.Since.Sub(p.GoneAt) < MaxInstallTime }
