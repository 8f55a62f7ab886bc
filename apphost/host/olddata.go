package host

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/placement"
)

// minProcessLevel is the lowest hostapi.Level of a replica's process that is kept at all. A process goes on when the service is
// upgraded, and that of a volume also outlives all updates of its app. So the service can meet an older one, and replaces it at once.
const minProcessLevel = 4

// tooOldFor reports whether a process of this level, which is negative while it is unknown, must be replaced for these orders.
func tooOldFor(level int, b *placement.Replica) bool {
	return level >= 0 && b != nil && level < max(minProcessLevel, b.Level())
}

// stopApp gives an app its stop timeout, which a process below minProcessLevel may not do.
func (u *unit) stopApp(ctx context.Context, b *placement.Replica) {
	const defaultSeconds = 30
	ctx, cancel := context.WithTimeout(ctx, time.Duration(cmp.Or(b.StopTimeout, defaultSeconds))*time.Second)
	defer cancel()
	if b.Volume != nil {
		container.Volume(u.dir).Thaw() // or the app could not save its data
	}
	container.Signal(ctx, b.ID, placement.ContainerDir(u.dir), b.Config.Stop)
}
