package apps

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// maxReplaced is how many replaced volumes a customer's restores may leave on working hosts. They do not count against the quota.
const maxReplaced = 3

// maxSparseRatio bounds an unpacked copy, as a multiple of its volume's size. An archive has the holes of sparse files as zeros.
const maxSparseRatio = 16

type volumeOutput = feature.Output[*apitypes.AppVolume]

func (s *service) roomForCopies(v *state.Volume) int64 {
	_, maxBytes := s.fleetLimits()
	return s.catalogs.Now().RoomForCopies(v, shared.CopyBudget(maxBytes))
}

// checkRoomForCopy refuses a new volume whose daily copy would fail once the volume is full. Other volumes count with their present
// copies, because most stay far below their size. A volume that has data is never refused: its app must be able to run.
func (s *service) checkRoomForCopy(a *state.App, hadVolume bool) error {
	if hadVolume || a.Reuses != "" || !a.CopiesDaily() || a.Volume.Size <= s.roomForCopies(&state.Volume{}) {
		return nil
	}
	return api.RefuseField("body.volume", nil, "is too large for its daily copy: %s. Or choose a smaller size, or --no-daily-copy",
		state.NoRoomForCopy)
}

// copyVolume starts a job that copies a volume. It replaces a job that is under way, whose data would be older than the request.
func (s *service) copyVolume(ctx context.Context, f api.Fleet, in *appInput) (*volumeOutput, error) {
	a, v, err := s.idleVolume(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	p := s.contacts.Snapshot(ctx, state.ReadApps(f.View(), a.ID))
	if place := p.Places[v.Place]; place != nil && p.Contacts[place.Host].TooOld() {
		return nil, errOldHost(a)
	}
	v.Copies.Job = &state.VolumeJob{ID: state.NewID("j"), Asked: s.node.Now()}
	if f.Customer(ctx) != "" { // a copy that was replaced stays on a node for up to an hour
		done, err := s.admitUpload(f.View(), a.Account, true)
		if err != nil {
			return nil, err
		}
		defer done()
		if err := s.noteUpload(ctx, f, hostapi.Image{Digest: v.Copies.Job.ID, Size: a.Volume.Size}, true); err != nil {
			return nil, err
		}
	}
	return s.commitVolume(ctx, f, a, &v)
}

// storeCopy stores the archive for a copy. A host can send no more than the volume could hold, and than the bound on all copies leaves.
func (s *service) storeCopy(body io.ReadCloser, a *state.App, v *state.Volume) (hostapi.Image, error) {
	limit, fault := a.Volume.Size, "the archive is larger than the volume"
	if room := s.roomForCopies(v); room < limit {
		limit, fault = room, state.NoRoomForCopy
	}
	room, err := s.images.RoomForCopy()
	if err != nil {
		return hostapi.Image{}, err
	}
	if room < limit {
		limit, fault = room, imagestore.ErrNoRoomForCopy.Error()
	}
	limited := http.MaxBytesReader(nil, body, limit)
	archive, err := archiveResult(s.images.AddChecked(limited, func(r io.Reader) error {
		if err := checkArchive(r, maxSparseRatio*a.Volume.Size); err != nil {
			return api.Refuse(wire.CodeInvalid, "its app host has sent an unusable archive: %s", err)
		}
		return nil
	}))
	if _, stopped := limited.Read(nil); errors.As(stopped, new(*http.MaxBytesError)) { // the reader repeats its error
		return archive, api.Refuse(wire.CodeConflict, "%s", fault)
	}
	return archive, err
}

// checkArchive returns an error unless r is a tar archive with gzip, with at least one entry and at most limit unpacked bytes.
func checkArchive(r io.Reader, limit int64) error {
	z, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	unpacked := &io.LimitedReader{R: z, N: limit + 1}
	archive, entries := tar.NewReader(unpacked), 0
	for _, err = archive.Next(); err == nil; _, err = archive.Next() {
		entries++
	}
	if errors.Is(err, io.EOF) && entries > 0 {
		_, err = io.Copy(io.Discard, unpacked) // gzip has its checksum at the end
	}
	if unpacked.N == 0 {
		return errors.New("its files are far larger than the volume")
	}
	return err
}

type restoreInput struct {
	Name string `path:"name" maxLength:"255"`
	Body apitypes.VolumeRestore
}

// restoreVolume starts a job that loads a copy into a new volume. The old volume is kept, even if its host is down.
func (s *service) restoreVolume(ctx context.Context, f api.Fleet, in *restoreInput) (*volumeOutput, error) {
	a, v, err := s.idleVolume(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	chosen, name := v.Copies.Newest, "copy"
	if in.Body.Previous {
		chosen, name = v.Copies.Previous, "previous copy"
	}
	if chosen.At.IsZero() {
		return nil, api.Refuse(wire.CodeConflict, `the volume of %s has no %s; "palisade app volume load" takes an archive`, a.ID, name)
	}
	p := s.contacts.Snapshot(ctx, state.ReadApps(f.View(), a.ID))
	place := p.Places[v.Place]
	hostWorks := place != nil && p.Heard(place.Host)
	if hostWorks && f.Customer(ctx) != "" && countReplaced(state.ReadAccount(f.View(), a.Account), a.Account) >= maxReplaced {
		return nil, api.Refuse(wire.CodeConflict,
			`the account keeps %d volumes from earlier restores; delete one first, see "palisade app volume ls"`, maxReplaced)
	}
	v.Job, v.Made = &state.VolumeJob{ID: state.NewID("j"), Asked: s.node.Now(), Archive: chosen.Archive, Restore: true}, true
	return s.commitVolume(ctx, f, a, &v)
}

func countReplaced(c *state.Catalog, account string) (n int) {
	for _, v := range c.Kept {
		if v.Kept.Replaced && v.Kept.Account == account {
			n++
		}
	}
	return n
}

// commitVolume stores a changed volume, and returns its status.
func (s *service) commitVolume(ctx context.Context, f api.Fleet, a *state.App, v *state.Volume) (*volumeOutput, error) {
	if _, err := s.node.Commit(ctx, f.Caller(ctx), v.Put(a.ID)); err != nil {
		return nil, problem(err)
	}
	p := &live.Snapshot{Catalog: state.ReadApps(f.View(), a.ID), Now: s.node.Now()}
	p.Volumes[a.ID] = v // the job may have ended already
	return &volumeOutput{Body: volumeStatus(p, a)}, nil
}
