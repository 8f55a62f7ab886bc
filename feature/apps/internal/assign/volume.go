package assign

import (
	"math"
	"net/netip"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// assignVolume adds the volume to the assignment of a back that has one.
func assignVolume(c *state.Catalog, a *state.App, p *state.Placement, b *hostapi.Back) {
	if p.Volume == 0 {
		return
	}
	v := c.VolumeOf(a)
	b.Version, b.Volume = p.Version, &hostapi.Volume{Path: a.Volume.Path, Size: p.Volume, Create: !v.Made}
	b.Volume.Freeze, b.Volume.Merge = a.FreezesForCopy(), p.Merge
	b.Volume.Hold = p.ID != v.Place || v.Old != "" || v.Job != nil && v.Job.Move
	switch {
	case p.ID != v.Place:
	case v.Job == nil:
		if v.Copies.Job != nil {
			b.Volume.Copy = v.Copies.Job.ID
		}
	case v.Loads():
		b.Volume.Load, b.Volume.Archive = v.Job.ID, v.Job.Archive
	case v.Job.Archive.Digest == "":
		b.Volume.Save = v.Job.ID
	}
	assignFolders(p, b)
}

// assignFolders rewrites the finished assignment of a volume if it has several folders, see hostapi.VolumeFolders.
func assignFolders(p *state.Placement, b *hostapi.Back) {
	if len(p.Folders) > 0 {
		b.Folders = &hostapi.VolumeFolders{Paths: p.Folders, Volume: *b.Volume}
		b.Volume = &hostapi.Volume{Path: b.Volume.Path, Size: b.Volume.Size, Hold: true}
	}
}

// keptBack returns the assignment that makes a host keep a volume. Nothing runs there, but hosts require limits and addresses.
func keptBack(c *state.Catalog, p *state.Placement) hostapi.Back {
	v := c.Kept[p.ID]
	b := hostapi.Back{
		ID: p.ID, App: p.App, Image: p.Image, Limits: p.Limits, Version: p.Version, Worker: true,
		Addresses: []netip.Prefix{netip.PrefixFrom(p.Address, 32)}, DNS: p.Address, Fronts: []hostapi.FrontPeer{},
		Ending: true, Suspended: true, StopTimeout: v.Kept.StopTimeout, Volume: &hostapi.Volume{Path: v.Kept.Spec.Path, Size: p.Volume},
	}
	b.Limits.CPU, b.Limits.Memory = math.SmallestNonzeroFloat64, 1
	b.Blocked = c.Stopped[v.Kept.Account] != nil
	if v.Job != nil {
		b.Volume.Save = v.Job.ID
	}
	assignFolders(p, &b)
	return b
}
