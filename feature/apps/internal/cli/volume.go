package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

type volumeCmd struct {
	Copy    volumeCopyCmd    `cmd:"" several:"" help:"Make the daily copy now. See app show for whether the app restarts."`
	Restore volumeRestoreCmd `cmd:"" help:"Go back to the daily copy, also if the app host is lost. The present data is kept for 7 days."`
	Save    volumeSaveCmd    `cmd:"" help:"Copy the volume into a file. See app show for whether the app restarts."`
	Load    volumeLoadCmd    `cmd:"" help:"Replace all files of the volume by those of an archive. If its app host is lost, another one takes over."`
	Cancel  volumeCancelCmd  `cmd:"" several:"" help:"Cancel a restore or a load."`
	Ls      volumeLsCmd      `cmd:"" aliases:"list" list:"since" help:"List the volumes of stopped apps and those that were replaced."`
	Rm      volumeRmCmd      `cmd:"" aliases:"remove" several:"" help:"Delete a kept volume permanently."`
}

type volumeSaveCmd struct {
	Name string `arg:"" help:"App, running or stopped, or the id of a kept volume."`
	File string `arg:"" help:"The archive to write, such as data.tar.gz."`

	Replace bool `help:"Replace the file if it exists. It stays until the new archive is complete."`
}

func (c *volumeSaveCmd) Run(ctx context.Context, t console.Terminal) error {
	if _, err := os.Lstat(c.File); err == nil && !c.Replace {
		return fmt.Errorf("%s exists; choose another name, or add --replace", c.File)
	}
	f, err := os.CreateTemp(filepath.Dir(c.File), filepath.Base(c.File)+".*") // an earlier copy stays until this one is whole
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // unless it was renamed
	defer f.Close()
	path, err := saveOnNode(ctx, t, c.Name)
	if err != nil {
		return err
	}
	if err := errors.Join(t.Download(ctx, path, f), f.Sync()); err != nil {
		return err
	}
	return os.Rename(f.Name(), c.File)
}

// saveOnNode has a volume copied to a node, and returns the path of the archive in the API.
func saveOnNode(ctx context.Context, t console.Terminal, name string) (path string, err error) {
	var v apitypes.AppVolume
	err = t.Send(ctx, http.MethodPost, appPath(name)+"/volume/save", nil, &v)
	if refusal, ok := errors.AsType[*wire.Problem](err); ok && refusal.Code == wire.CodeNotFound {
		return saveKeptOnNode(ctx, t, name)
	}
	if err != nil {
		return "", err
	}
	if err := awaitJob(ctx, t, name, v.Job); err != nil {
		return "", fmt.Errorf("the volume was not saved: %w", err)
	}
	return appPath(name) + "/volume/saved/" + v.Job, nil
}

type volumeLoadCmd struct {
	Name string `arg:"" help:"App."`
	File string `arg:"" help:"A tar archive, also with gzip."`
}

func (c *volumeLoadCmd) Run(ctx context.Context, t console.Terminal) error {
	f, err := os.Open(c.File)
	if err != nil {
		return err
	}
	defer f.Close()
	var v apitypes.AppVolume
	if err := t.Upload(ctx, appPath(c.Name)+"/volume/load", f, &v); err != nil {
		return startError(t, c.Name, err)
	}
	if err := awaitRestore(ctx, t, c.Name, v.Job); err != nil {
		if ctx.Err() != nil {
			t.Note("If the app host was about to finish, it has replaced the data all the same. Check the app's data.\n")
		}
		return fmt.Errorf("load the volume: %w", err)
	}
	return nil
}

type volumeCopyCmd struct {
	Name string `arg:"" help:"App."`
}

func (c *volumeCopyCmd) Run(ctx context.Context, t console.Terminal) error {
	var v apitypes.AppVolume
	if err := t.Send(ctx, http.MethodPost, appPath(c.Name)+"/volume/copy", nil, &v); err != nil {
		return err
	}
	if err := awaitJob(ctx, t, c.Name, v.CopyJob); err != nil {
		return fmt.Errorf("copy the volume: %w", err)
	}
	return nil
}

type volumeRestoreCmd struct {
	Name     string        `arg:"" help:"App."`
	Previous bool          `help:"Take the copy before the newest one."`
	Wait     time.Duration `default:"10m" help:"How long to wait until it answers, once the data is restored; 0 does not wait."`
}

func (c *volumeRestoreCmd) Run(ctx context.Context, t console.Terminal) error {
	var v apitypes.AppVolume
	if err := t.Send(ctx, http.MethodPost, appPath(c.Name)+"/volume/restore", apitypes.VolumeRestore{Previous: c.Previous}, &v); err != nil {
		return startError(t, c.Name, err)
	}
	if err := awaitRestore(ctx, t, c.Name, v.Job); err != nil {
		return fmt.Errorf("restore the volume: %w", err)
	}
	copied := v.Copied
	if c.Previous {
		copied = v.PreviousCopy
	}
	t.Note("The volume has the data of %s. For the data that it replaces, see palisade app volume ls.\n", text.Time(copied))
	var status apitypes.AppStatus
	if err := t.Get(ctx, appPath(c.Name), nil, &status); err != nil {
		return err
	}
	return await(ctx, t, &status, c.Wait)
}

// jobFailedError is the fault of a job that has ended.
type jobFailedError struct{ error }

func jobError(result *state.VolumeResult) error {
	if result.Fault != "" {
		return jobFailedError{errors.New(result.Fault)}
	}
	return nil
}

// awaitJob waits until a job for the volume of an app has ended. Meanwhile it prints what the app waits for.
func awaitJob(ctx context.Context, t console.Terminal, app, job string) error {
	for shown, seen := "", false; loop.Sleep(ctx, askEvery); {
		var status apitypes.AppStatus
		if err := t.Get(ctx, appPath(app), nil, &status); err != nil {
			return err
		}
		switch v := status.Volume; {
		case v != nil && v.Last != nil && v.Last.Job == job:
			return jobError(v.Last)
		case v != nil && v.LastCopyJob != nil && v.LastCopyJob.Job == job:
			return jobError(v.LastCopyJob)
		case v == nil || seen && v.Job != job && v.CopyJob != job:
			return errors.New("the app has changed meanwhile, so the outcome is unknown")
		case status.Reason != shown && status.Reason != "":
			shown = status.Reason
			t.Note("%s\n", shown)
		default:
			seen = seen || v.Job == job || v.CopyJob == job
		}
	}
	return ctx.Err()
}
