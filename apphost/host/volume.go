package host

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/apphost/tarball"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

// loadedFile has the id of the last job that has replaced the volume of a place. A second run of that job would undo what the app has
// written since.
const loadedFile = "loaded"

// volumeJob saves or loads the volume of a place, beside the place's unit.
type volumeJob struct {
	id       string
	cancel   context.CancelCauseFunc
	done     chan struct{}
	unit     *unit // nil if the place is being removed
	stopsApp atomic.Bool
}

// errRefused ends a job that the owner of this machine does not allow now. Customers read it, so it leaves out the owner's limits.
var errRefused = errors.New(`the owner of its app host has stopped the app; "palisade app volume save" still works`)

func (j *volumeJob) setStopsApp(stops bool) {
	j.stopsApp.Store(stops)
	if j.unit != nil {
		j.unit.wake()
	}
}

// syncVolumeJob starts and ends the jobs for the volume of a back. It returns why the app must not run now, or "".
func (s *Service) syncVolumeJob(ctx context.Context, b hostapi.Back, verdict lender.Verdict) (idle string, _ error) {
	dir, id := s.dir.place(b.ID), cmp.Or(b.Volume.Load, b.Volume.Save, b.Volume.Copy)
	if b.Volume.Hold {
		idle = "its volume moves to another app host"
	}
	s.endJob(b.ID, id)
	switch loaded, err := os.ReadFile(filepath.Join(dir, loadedFile)); {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return "", err
	case id == "" || id == string(loaded):
		s.removeSnapshot(b.ID) // a crash may have left one
		s.reportVolume(b.ID, hostapi.VolumeState{Exists: container.Volume(dir).Exists(), Job: id})
		return idle, nil
	case b.Volume.Hold && b.Volume.Save != "" && s.tooSlowToMove(b.ID):
		const fault = "the upload limit of its app host is too low to send it in time; the owner can raise it with palisade host limit"
		s.reportVolume(b.ID, hostapi.VolumeState{Exists: true, Job: id, Fault: fault})
		return "", nil
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	refused := verdict.RefusesJob(b.Volume)
	job := s.jobs[b.ID]
	if job == nil {
		job = s.startJob(ctx, b, id, refused)
		s.jobs[b.ID] = job
	}
	if refused {
		job.cancel(errRefused)
		return idle, nil
	}
	if job.stopsApp.Load() {
		return cmp.Or(idle, "its volume is being copied"), nil
	}
	return idle, nil
}

func (s *Service) reportVolume(id string, state hostapi.VolumeState) {
	state.NoFreeze = tooSlowToFreeze(s.dir.place(id))
	s.state.setVolume(id, state)
}

// tooSlowToMove reports whether a move would stop a running app only to time out. It is false once the upload has begun, because the app
// must not write after that.
func (s *Service) tooSlowToMove(id string) bool {
	const uploadSeconds = 11 * 3600 // of the 12 hours that the fleet allows for a move
	use, mounted := container.Volume(s.dir.place(id)).Usage()
	settings, _ := s.dir.ownerSettings() // watchSettings logs an error
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.jobs[id] == nil && mounted && settings.Upload > 0 && 2*use.Used/settings.Upload > uploadSeconds
}

// startJob starts to save, copy or load a volume in the background; endJob cancels that. If the machine's owner does not allow the job
// now, it fails with errRefused and does no work. The caller must hold s.lock.
func (s *Service) startJob(ctx context.Context, b hostapi.Back, id string, refused bool) *volumeJob {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	job, run := &volumeJob{id: id, cancel: cancel, done: make(chan struct{}), unit: s.units[b.ID]}, s.saveVolume
	if b.Volume.Load != "" {
		run = s.loadVolume
	}
	job.stopsApp.Store(b.Volume.Load != "" && !refused) // a save or a copy sets this later, if it must stop the app
	go func() {
		state, err := hostapi.VolumeState{Job: id}, errRefused
		if !refused {
			err = run(ctx, b, job)
		}
		cause := context.Cause(ctx)
		if err != nil && errors.Is(cause, errRefused) {
			err = cause
		}
		if err != nil {
			s.Log.Warn("copy a volume", "place", b.ID, "err", err)
			state.Fault = faultText(err)
		}
		state.Exists = container.Volume(s.dir.place(b.ID)).Exists()
		if cause == nil || errors.Is(cause, errRefused) {
			s.reportVolume(b.ID, state)
		}
		close(job.done)
	}()
	return job
}

// endJob ends the job of a place and waits for it, unless it has the id keep.
func (s *Service) endJob(place, keep string) {
	s.lock.Lock()
	job := s.jobs[place]
	if job == nil || job.id == keep {
		s.lock.Unlock()
		return
	}
	delete(s.jobs, place)
	s.lock.Unlock()
	job.cancel(nil)
	<-job.done
}

// withAppStopped stops the app, calls f with the volume's lock, and lets the app start again.
func (s *Service) withAppStopped(ctx context.Context, id string, job *volumeJob, f func() error) error {
	job.setStopsApp(true)
	defer job.setStopsApp(false)
	volume := container.Volume(s.dir.place(id))
	lock, err := volume.Lock()
	for errors.Is(err, container.ErrVolumeBusy) && loop.Sleep(ctx, 50*time.Millisecond) {
		lock, err = volume.Lock()
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	placement.End(ctx, id, s.dir.place(id))
	return f()
}

func (s *Service) loadVolume(ctx context.Context, b hostapi.Back, job *volumeJob) error {
	dir := s.dir.place(b.ID)
	return s.withAppStopped(ctx, b.ID, job, func() error {
		if err := container.Volume(dir).Replace(ctx, b.Volume.Size, func(to string) error {
			return tarball.Pipe(func(w io.Writer) error { return s.client.Image(ctx, b.Volume.Archive, w) }, filesOf(to).Unpack)
		}); err != nil {
			return err
		}
		return files.ReplaceBytes(filepath.Join(dir, loadedFile), []byte(job.id))
	})
}

// saveVolume sends a volume to the fleet. If possible, it sends a local copy while the app runs.
func (s *Service) saveVolume(ctx context.Context, b hostapi.Back, job *volumeJob) error {
	volume := container.Volume(s.dir.place(b.ID))
	s.removeSnapshot(b.ID)
	switch noSnapshot := cmp.Or(container.CheckCopyTool(), volume.RoomForSnapshot()); {
	case noSnapshot != nil && b.Volume.Copy != "":
		return noSnapshot
	case noSnapshot != nil, b.Volume.Hold, b.Ending:
		return s.withAppStopped(ctx, b.ID, job, func() error { return s.sendVolume(ctx, job.id, volume) })
	}
	defer s.removeSnapshot(b.ID)
	snapshot, err := s.snapshot(ctx, b, job)
	if err != nil {
		return err
	}
	const attempts = 3
	err = s.sendVolume(ctx, job.id, snapshot)
	for n := 1; n < attempts && connectionLost(err) && loop.Sleep(ctx, longestRetry); n++ {
		err = s.sendVolume(ctx, job.id, snapshot)
	}
	return err
}

func (s *Service) sendVolume(ctx context.Context, job string, volume container.Volume) error {
	return volume.Use(ctx, func(from string) error {
		return s.upload(ctx, filesOf(from).Pack, func(r io.Reader) error { return s.client.SaveVolume(ctx, job, r) })
	})
}

func (s *Service) removeSnapshot(id string) {
	if err := container.Volume(s.dir.place(id)).RemoveSnapshot(); err != nil {
		s.Log.Warn("remove the local copy of a volume", "place", id, "err", err)
	}
}

// createVolume makes the first volume of an app. As with Docker, it begins with what the image has at its path.
func (s *Service) createVolume(ctx context.Context, b *placement.Replica) error {
	volume := container.Volume(s.dir.place(b.ID))
	if !b.Volume.Create || volume.Exists() {
		return nil
	}
	lock, err := volume.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	err = volume.Replace(ctx, b.Volume.Size, func(to string) error {
		return filesOf(to).Seed(b.Files, b.Volume.Path)
	})
	s.state.setVolume(b.ID, hostapi.VolumeState{Exists: err == nil})
	return err
}

func filesOf(folder string) tarball.Volume {
	return tarball.Volume{First: folder, Shift: container.Shift}
}
