package host

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/feature/apps/container"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/tarball"
	"github.com/palisade/palisade/feature/apps/place"
	"github.com/palisade/palisade/internal/files"
	"github.com/palisade/palisade/internal/loop"
)

// loadedFile has the id of the last job that has replaced the volume of a place. A second run of that job would undo what the app has
// written since.
const loadedFile = "loaded"

// volumeJob saves or loads the volume of a place, beside the place's unit.
type volumeJob struct {
	id     string
	cancel func()
	done   chan struct{}
}

// syncVolumeJob starts and ends the jobs for the volume of a back. It returns why the app must not run now, or "".
func (s *Service) syncVolumeJob(ctx context.Context, b hostapi.Back) (idle string, _ error) {
	dir, id := s.dir.place(b.ID), cmp.Or(b.Volume.Save, b.Volume.Load)
	if b.Volume.Hold {
		idle = "its volume moves to another host"
	}
	s.endJob(b.ID, id)
	switch loaded, err := os.ReadFile(filepath.Join(dir, loadedFile)); {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return "", err
	case id == "" || id == string(loaded):
		s.state.setVolume(b.ID, hostapi.VolumeState{Exists: container.Volume(dir).Exists(), Job: id})
		return idle, nil
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	job := s.jobs[b.ID]
	if job == nil {
		job = s.startJob(ctx, b, id)
		s.jobs[b.ID] = job
	}
	select {
	case <-job.done:
		return idle, nil
	default:
		return cmp.Or(idle, "its volume is being copied"), nil
	}
}

// startJob starts a job that lasts until endJob. The caller has the lock.
func (s *Service) startJob(ctx context.Context, b hostapi.Back, id string) *volumeJob {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	job, u := &volumeJob{id: id, cancel: cancel, done: make(chan struct{})}, s.units[b.ID]
	go func() {
		state := hostapi.VolumeState{Job: id}
		if err := s.copyVolume(ctx, b); err != nil {
			s.Log.Warn("copy a volume", "place", b.ID, "err", err)
			state.Fault = hostapi.CleanLine(err.Error())
			if errors.As(err, new(*url.Error)) || errors.As(err, new(*net.OpError)) { // they have addresses of nodes, and customers see the fault
				state.Fault = "its host has lost the connection to the fleet"
			}
		}
		state.Exists = container.Volume(s.dir.place(b.ID)).Exists()
		if ctx.Err() == nil {
			s.state.setVolume(b.ID, state)
		}
		close(job.done)
		if u != nil {
			u.wake()
		}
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
	job.cancel()
	<-job.done
}

// copyVolume waits until the app has ended, and does the job.
func (s *Service) copyVolume(ctx context.Context, b hostapi.Back) error {
	dir := s.dir.place(b.ID)
	volume := container.Volume(dir)
	lock, err := volume.Lock()
	for errors.Is(err, container.ErrVolumeBusy) && loop.Sleep(ctx, 50*time.Millisecond) {
		lock, err = volume.Lock()
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	place.End(ctx, b.ID, dir)
	if b.Volume.Save != "" {
		return volume.Use(ctx, func(from string) error {
			return pipe(packing(from, "."), func(r io.Reader) error { return s.client.SaveVolume(ctx, b.Volume.Save, r) })
		})
	}
	if err := volume.Replace(ctx, b.Volume.Size, func(to string) error {
		return pipe(func(w io.Writer) error { return s.client.Image(ctx, b.Volume.Archive, w) }, unpacking(to))
	}); err != nil {
		return err
	}
	return files.ReplaceBytes(filepath.Join(dir, loadedFile), []byte(b.Volume.Load))
}

// createVolume makes the first volume of an app. As with Docker, it begins with what the image has at its path.
func (s *Service) createVolume(ctx context.Context, b *place.Back) error {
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
		if err := pipe(packing(b.Files, "."+b.Volume.Path), unpacking(to)); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	})
	s.state.setVolume(b.ID, hostapi.VolumeState{Exists: err == nil})
	return err
}

// packing returns a function that packs the folder at path, which can't lead out of top.
func packing(top, path string) func(io.Writer) error {
	return func(w io.Writer) error {
		outer, err := os.OpenRoot(top)
		if err != nil {
			return err
		}
		defer func() { _ = outer.Close() }()
		root, err := outer.OpenRoot(path)
		if err != nil {
			return err
		}
		return errors.Join(tarball.Pack(root, w, container.Shift), root.Close())
	}
}

func unpacking(to string) func(io.Reader) error {
	return func(r io.Reader) error {
		root, err := os.OpenRoot(to)
		if err != nil {
			return err
		}
		return errors.Join(tarball.Unpack(r, root, container.Shift), root.Close())
	}
}

// pipe runs both functions, the second one on what the first one writes. It fails if either does.
func pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan error)
	go func() {
		err := write(w)
		w.CloseWithError(err)
		written <- err
	}()
	err := read(r)
	_ = r.Close()
	return cmp.Or(err, <-written)
}
