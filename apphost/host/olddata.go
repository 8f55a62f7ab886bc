package host

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/placement"
)

// The process of a unit goes on when the service is upgraded, and that of a volume also outlives all updates of its app. So the service
// can meet a process that any release before 0.10.0 has started. unit.talk replaces it when its app needs more than it can do.

// filesLevel is the hostapi.Level from which a process mounts an app's files, and thaws the volume when it stops the app.
const filesLevel = 4

// graceLevel is the hostapi.Level from which the process of a back gives every app its stop timeout. An older process with a volume
// would outlive all updates, so the service replaces it when its app has to stop anyway.
const graceLevel = 3

// restartsWithVolume reports whether new orders stop an app that has a volume.
func restartsWithVolume(running, next *placement.Replica) bool {
	if running == nil || next == nil || running.Volume == nil {
		return false
	}
	return running.Idle != next.Idle || running.Version != next.Version
}

// stopApp gives an app its stop timeout, without the help of the unit's process.
func (u *unit) stopApp(ctx context.Context, b *placement.Replica) {
	const defaultSeconds = 30
	ctx, cancel := context.WithTimeout(ctx, time.Duration(cmp.Or(b.StopTimeout, defaultSeconds))*time.Second)
	defer cancel()
	container.Signal(ctx, b.ID, placement.ContainerDir(u.dir), b.Config.Stop)
}

// volumeLevel is the hostapi.Level from which the process of a back grows its volume and mounts several folders.
const volumeLevel = 2

// needsVolumeLevel reports whether a process from before an upgrade of the host must be replaced. That of a volume outlives all updates.
func (u *unit) needsVolumeLevel(b *placement.Replica) bool {
	if b == nil || b.Volume == nil {
		return false
	}
	use, _ := container.Volume(u.dir).Usage()
	return b.Folders != nil || use.Size < b.Volume.Size
}
