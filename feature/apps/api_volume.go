package apps

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func volumeStatus(p *live.Snapshot, a *state.App) *apitypes.AppVolume {
	if a.Volume.Path == "" {
		return nil
	}
	v, out := p.VolumeOf(a), &apitypes.AppVolume{Path: a.Volume.Path, Size: a.Volume.Size, Reused: a.Reuses != ""}
	out.Replaced = p.ReplacedVolume(a)
	out.Automatic, out.ImageFiles, out.Temporary, out.Failover = a.Policy.Automatic, a.Policy.ImageFiles, a.OnlyTemporary(), a.Policy.Failover
	if v.Job != nil {
		out.Job, out.Restoring = v.Job.ID, v.Restoring()
	}
	if v.Last.Job != "" {
		out.Last = &v.Last
	}
	if use := p.VolumeUse(a); use.Size > 0 {
		out.Used, out.Percent, out.NearlyFull = &use.Used, use.Percent, use.Percent >= state.NearlyFull
		if use.Size < a.Volume.Size {
			out.ActualSize = use.Size
		}
	}
	out.DailyCopy, out.LiveDailyCopy, out.CopyOverdue = a.CopiesDaily(), a.CopiesUnasked(), v.Copies.Overdue(p.Now)
	out.LiveCopy = a.FreezesForCopy()
	if place := p.Places[v.Place]; place != nil {
		host := p.Contacts[place.Host]
		out.LiveCopy = out.LiveCopy && !host.TooOld() && !host.Places[place.ID].Volume.NoFreeze
	}
	out.Copied, out.PreviousCopy = v.Copies.Newest.At, v.Copies.Previous.At
	if v.Copies.Job != nil {
		out.CopyJob = v.Copies.Job.ID
	}
	if v.Copies.Last.Job != "" {
		out.LastCopyJob = &v.Copies.Last
	}
	return out
}

// changeVolume applies a request's volume settings to an app. Call it after the request's other fields are applied.
func (c *volumeChange) changeVolume(ctx context.Context, a *state.App, b *apitypes.AppRequest) error {
	before, asked := *a, cmp.Or(b.Volume, &state.VolumeSpec{})
	if b.Volume != nil {
		a.Volume.Path = cmp.Or(a.Volume.Path, asked.Path)
		a.Volume.Size = cmp.Or(asked.Size, a.Volume.Size, 1<<30)
	}
	if asked.Path != "" && !a.SetFolders(append([]string{asked.Path}, b.VolumeFolders...), a.AllFolders()) {
		return api.RefuseField("body.volume", asked.Path, "would lose data: name all folders that it has (%s), and any new ones",
			strings.Join(a.AllFolders(), ", "))
	}
	if before.Volume.Path == "" && a.Volume.Path != "" {
		a.DailyCopy, a.CopyMode = true, state.CopyAuto
	}
	changeCopies(a, b)
	// A new image comes with a new disk, so an automatic folder hides nothing that would have stayed.
	hidden := slices.DeleteFunc(hiddenFolders(c.view, &before, a), func(folder string) bool {
		return slices.Contains(c.automatic, folder) && !slices.Contains(c.unlinked, folder)
	})
	switch why := a.VolumeFault(state.MaxVolumeBytes, before.AllFolders()); {
	case asked.Path == "" && len(b.VolumeFolders) > 0:
		return api.RefuseField("body.volume_folders", nil, "needs volume.path, the first folder")
	case a.Volume.Path == "" && b.Volume != nil:
		return api.RefuseField("body.volume", nil, "needs a folder; name one with --volume")
	case a.DailyCopy && a.Volume.Path == "":
		return api.RefuseField("body.daily_copy", true, "is only for an app with a volume")
	case b.StopForCopy != nil && a.Volume.Path == "":
		return api.RefuseField("body.stop_for_copy", *b.StopForCopy, "is only for an app with a volume")
	case why != "":
		return api.RefuseField("body.volume", nil, "%s", why)
	case a.Volume.Size < before.Volume.Size:
		return api.RefuseField("body.volume", nil, "has %d MiB and can't shrink; save it, and load it into a new app", before.Volume.Size>>20)
	case len(c.unsaved) > 0 && !b.DiscardFiles:
		return api.RefuseField("body.discard_files", nil, `is needed, because the present image declares VOLUME %s, which the app does not keep, `+
			`so this update deletes what it has written there. Save that first, for example with "palisade app exec %s -- tar -cf - FOLDER", `+
			`and send it back afterwards. The new image's folders are then kept, unless you give --no-volume`, pathList(c.unsaved), a.ID)
	case len(hidden) > 0 && !b.DiscardFiles:
		return api.RefuseField("body.discard_files", nil, `is needed, because the volume would hide what the app has written to %s. `+
			`Save those files first, for example with "palisade app exec %s -- tar -cf - FOLDER"`, strings.Join(hidden, ", "), a.ID)
	case before.Volume.Path == "", a.Volume == before.Volume && slices.Equal(a.Folders, before.Folders):
		return nil
	}
	return c.checkGrowth(ctx, c.view, a)
}

// hiddenFolders returns the folders that a change adds to the volume of an app whose replicas may have written there. A new folder
// begins with the image's files. The fleet does not know the files on a replica's disk, which can also change until the replica ends.
func hiddenFolders(view *fsm.View, before, after *state.App) []string {
	added := slices.DeleteFunc(after.AllFolders(), func(folder string) bool { return slices.Contains(before.AllFolders(), folder) })
	if before.Stored == nil || len(added) == 0 {
		return nil
	}
	for _, place := range state.ReadApps(view, before.ID).OfApp[before.ID] {
		if !place.Front && !before.Disowns(place) {
			return added
		}
	}
	return nil
}

// changeCopies applies a request's settings for the copies of a volume.
func changeCopies(a *state.App, b *apitypes.AppRequest) {
	if b.DailyCopy != nil {
		a.DailyCopy, a.NoDailyCopy = *b.DailyCopy, !*b.DailyCopy && a.Volume.Path != ""
	}
	switch {
	case b.StopForCopy == nil:
	case *b.StopForCopy:
		a.CopyMode, a.DailyCopy = state.CopyStopped, a.CopiesDaily() // the daily copy may stop the app, too
	default:
		a.CopyMode = state.CopyFrozen
	}
}

// checkGrowth refuses a new size or new folders that the volume's host can't provide, because no rollback takes them back.
func (s *service) checkGrowth(ctx context.Context, view *fsm.View, a *state.App) error {
	c := state.ReadApps(view, a.ID)
	v := c.VolumeOf(a)
	place := c.Places[v.Place]
	if place == nil || c.Hosts[place.Host] == nil {
		return nil // its next host is chosen to fit
	}
	p := s.contacts.Snapshot(ctx, c)
	switch free := p.OfferLeft(c.Hosts[place.Host], state.ReadHost(view, place.Host).OnHost[place.Host]).Disk; {
	case v.Job != nil:
		return errVolumeBusy(a)
	case p.Contacts[place.Host].TooOld():
		return errOldHost(a)
	case a.Volume.Size-place.Volume > max(free, 0):
		return api.Refuse(wire.CodeConflict,
			"the app host of %s has no room for a volume of this size; ask for less, or save the volume and load it into a new app", a.ID)
	}
	return nil
}

func errVolumeBusy(a *state.App) error {
	return api.Refuse(wire.CodeConflict, "the volume of %s is being copied; try again afterwards", a.ID)
}

func errOldHost(a *state.App) error {
	return api.Refuse(wire.CodeConflict, "the app host of %s runs an earlier version of Palisade, and must be upgraded for this", a.ID)
}

// idleVolume returns an app and its volume. It fails if the app has no volume, or if the volume has a job.
func (s *service) idleVolume(ctx context.Context, f api.Fleet, name string) (*state.App, state.Volume, error) {
	c, a, err := existingApp(ctx, f, name)
	if err != nil {
		return nil, state.Volume{}, err
	}
	switch v := c.VolumeOf(a); {
	case v.Place == "":
		return nil, v, api.Refuse(wire.CodeConflict, "the app %s has no volume, or no app host for it yet", a.ID)
	case v.Job != nil:
		return nil, v, errVolumeBusy(a)
	default:
		return a, v, nil
	}
}

// startJob stores a job for the volume of an app. It loads the archive in body, or saves the volume if body is nil.
func (s *service) startJob(ctx context.Context, f api.Fleet, name string, body io.Reader) (*apitypes.AppVolume, error) {
	save := body == nil
	a, _, err := s.idleVolume(ctx, f, name)
	if err != nil {
		return nil, err
	}
	if f.Customer(ctx) != "" { // archives take room on nodes, as images do
		done, err := s.admitUpload(f.View(), a.Account, save)
		if err != nil {
			return nil, err
		}
		defer done()
	}
	job := &state.VolumeJob{ID: state.NewID("j")}
	archive := hostapi.Image{Size: a.Volume.Size}
	if !save {
		archive, err = s.storeArchive(body, a.Volume.Size)
	}
	if err == nil && f.Customer(ctx) != "" {
		err = s.noteUpload(ctx, f, hostapi.Image{Digest: job.ID, Size: archive.Size}, save)
	}
	if err != nil {
		return nil, err
	}
	now, v, err := s.idleVolume(ctx, f, name) // an upload takes long
	if err != nil || now.Tenure != a.Tenure {
		return nil, cmp.Or(err, apitypes.ErrNoApp(name))
	}
	v.Job, job.Asked = job, s.node.Now()
	if !save {
		if err := checkLegalHold(ctx, f); err != nil { // it may have begun during the upload
			return nil, err
		}
		job.Archive, v.Made = archive, true
	}
	_, err = s.node.Commit(ctx, f.Caller(ctx), v.Put(a.ID))
	return &apitypes.AppVolume{Path: a.Volume.Path, Size: a.Volume.Size, Job: job.ID}, problem(err)
}

func (s *service) saveVolume(ctx context.Context, f api.Fleet, in *appInput) (*feature.Output[*apitypes.AppVolume], error) {
	out, err := s.startJob(ctx, f, in.Name, nil)
	return &feature.Output[*apitypes.AppVolume]{Body: out}, err
}

func (s *service) loadVolume(ctx context.Context, f api.Fleet, in *appInput, w http.ResponseWriter, r *http.Request) error {
	if err := checkLegalHold(ctx, f); err != nil {
		return err
	}
	out, err := s.startJob(ctx, f, in.Name, r.Body)
	if err != nil {
		return err
	}
	return write(w, out)
}

// storeArchive stores the archive of a volume beside the images, so that nodes and hosts can fetch it in the same way.
func (s *service) storeArchive(body io.Reader, volumeSize int64) (hostapi.Image, error) {
	return archiveResult(s.images.AddFile(http.MaxBytesReader(nil, io.NopCloser(body), state.ArchiveLimit(volumeSize))))
}

// archiveResult translates the outcome of storing an archive for the API.
func archiveResult(archive hostapi.Image, err error) (hostapi.Image, error) {
	switch p := api.BodyFault(err); {
	case p != nil:
		return archive, p
	case errors.Is(err, imagestore.ErrFull):
		return archive, api.Refuse(wire.CodeConflict, "there is no room for the volume on this node's disk")
	case err == nil && archive.Size == 0:
		return archive, api.Refuse(wire.CodeInvalid, "the archive is empty")
	}
	return archive, err
}

type savedInput struct {
	Name string `path:"name" maxLength:"255"`
	Job  string `path:"job" maxLength:"64" doc:"The last job of the volume, which has saved it"`
}

func (s *service) sendVolume(ctx context.Context, f api.Fleet, in *savedInput, w http.ResponseWriter, r *http.Request) error {
	a, v, err := s.idleVolume(ctx, f, in.Name)
	if err != nil {
		return err
	}
	file, err := s.images.Open(ctx, v.Saved.Digest)
	if err == nil {
		defer file.Close()
	}
	if err != nil || v.Last.Job != in.Job || v.Saved.Digest == "" {
		return api.Refuse(wire.CodeNotFound, "this copy of the volume of %s is not kept any more; save it again", a.ID)
	}
	if err := f.Record(ctx, "volume of account "+a.Account); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/gzip")
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}

type jobInput struct {
	Job string `path:"job" maxLength:"64"`
}

// takeVolume takes the archive of a volume from the host that was told to save it.
func (s *service) takeVolume(ctx context.Context, f api.Fleet, in *jobInput, w http.ResponseWriter, r *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	unlock, err := s.lockUpload(ctx, host, in.Job)
	if err != nil {
		return err
	}
	defer unlock()
	id, v, err := s.savedBy(ctx, f, host, in.Job)
	if err != nil {
		return err
	}
	a, _ := state.Apps.Get(f.View(), id)
	var archive hostapi.Image
	if v.Job == nil {
		archive, err = s.storeCopy(r.Body, &a, &v)
	} else {
		archive, err = s.storeArchive(r.Body, max(a.Volume.Size, v.Kept.Spec.Size))
	}
	if err != nil {
		return err
	}
	ctx, cancel := afterUpload(ctx)
	defer cancel()
	id, v, err = s.savedBy(ctx, f, host, in.Job)
	if err != nil {
		return err
	}
	s.noteSaved(ctx, cmp.Or(v.Kept.Account, a.Account), in.Job, archive.Size)
	switch {
	case v.Job == nil:
		v.Copies.Add(archive, s.roomForCopies(&v), s.node.Now())
	case v.Job.Move:
		v.Job.Archive = archive
	default:
		v.End(s.node.Now(), "")
		v.Saved = archive
	}
	if _, err := s.node.Commit(ctx, "host:"+host, v.Put(id)); err != nil {
		return problem(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// savedBy returns the volume that a host is to save in a job, and the id of its object. Its Job is nil if the job is for a copy.
func (s *service) savedBy(ctx context.Context, f api.Fleet, host, job string) (id string, v state.Volume, err error) {
	var view *fsm.View
	if view, err = f.ReadStrong(ctx); err != nil {
		return "", v, err
	}
	c := state.ReadHost(view, host)
	for _, p := range c.OnHost[host] {
		id, v := p.App, c.Volumes[p.App]
		if p.Kept {
			id, v = state.KeptID(p.ID), c.Kept[p.ID]
		}
		if v == nil || v.Place != p.ID {
			continue
		}
		if open := cmp.Or(v.Job, v.Copies.Job); open != nil && open.ID == job && open.Archive.Digest == "" {
			return id, *v, nil
		}
	}
	return "", v, api.Refuse(wire.CodeNotFound, "this host has no job %s", api.Echo(job))
}
