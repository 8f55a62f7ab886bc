package cluster

import (
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// onTick shortens a pause so that it ends when keepCommitted wakes the process anyway. Waking up costs more than most periodic checks.
// Unlike with loop.UntilTick, not all nodes end their pauses at the same moment.
func onTick(pause time.Duration) time.Duration { //nolint:unparam // the callers' pauses are equal only by chance
	if pause < 2*committedQuiet {
		return pause
	}
	return pause - committedQuiet + loop.UntilTick(committedQuiet)
}
