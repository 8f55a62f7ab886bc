package host

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/execstream"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

// syncExecs starts the commands that are new in the assignments, and kills those that are gone.
func (s *Service) syncExecs(ctx context.Context) {
	for id, cancel := range s.execs {
		if !slices.ContainsFunc(s.want.Execs, func(e hostapi.Exec) bool { return e.ID == id }) {
			cancel()
			delete(s.execs, id)
		}
	}
	for _, e := range s.want.Execs {
		if s.execs[e.ID] == nil && checkID(e.ID) == nil && checkID(e.Place) == nil {
			running, cancel := context.WithCancel(ctx)
			s.execs[e.ID] = cancel
			s.ended.Go(func() { s.runExec(running, e) })
		}
	}
}

// runExec runs a command while it sends the output to the fleet. If that fails, it reports the reason until the fleet has it.
func (s *Service) runExec(ctx context.Context, e hostapi.Exec) {
	send := func(run func(ctx context.Context, stdout, stderr io.Writer) execstream.Result) error {
		running, kill := context.WithCancel(ctx)
		defer kill()
		return s.upload(ctx, func(w io.Writer) error {
			return execstream.Write(w, e.ID, func(stdout, stderr io.Writer) execstream.Result { return run(running, stdout, stderr) })
		}, func(r io.Reader) error {
			defer kill()
			return s.client.SendExec(ctx, e.ID, r)
		})
	}
	err := s.markStarted(e)
	if err == nil {
		err = send(func(ctx context.Context, stdout, stderr io.Writer) execstream.Result {
			dir := placement.ContainerDir(s.dir.place(e.Place))
			command := container.Command{ID: e.Place, Dir: dir, Args: e.Command, User: e.User, Stdout: stdout, Stderr: stderr}
			if e.Input.Size > 0 {
				command.Input = func(ctx context.Context, w io.Writer) error { return s.client.Image(ctx, e.Input, w) }
			}
			code, err := command.Run(ctx)
			if err != nil {
				return execstream.Result{Reason: faultText(err)}
			}
			return execstream.Result{Exit: &code}
		})
	}
	if err == nil {
		return
	}
	failure := func(context.Context, io.Writer, io.Writer) execstream.Result {
		return execstream.Result{Reason: faultText(err)}
	}
	pause := loop.Backoff{First: firstRetry, Longest: longestRetry}
	for ctx.Err() == nil && send(failure) != nil {
		loop.Sleep(ctx, pause.Next())
	}
}

// markStarted records on disk that a command starts. It fails if an earlier run of the service has started it.
func (s *Service) markStarted(e hostapi.Exec) error {
	const keepMarks = 24 * time.Hour // far longer than a command stays assigned
	folder := filepath.Join(s.dir.place(e.Place), "execs")
	if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	marks, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(marks, func(mark os.DirEntry) bool { return mark.Name() == e.ID }) {
		return errors.New("the service on its app host was restarted")
	}
	for _, mark := range marks {
		if info, err := mark.Info(); err == nil && time.Since(info.ModTime()) > keepMarks {
			_ = os.Remove(filepath.Join(folder, mark.Name())) // the next command tries again
		}
	}
	return files.ReplaceBytes(filepath.Join(folder, e.ID), nil)
}
