package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

const howToCancel = "The fleet may still replace the data. To prevent that: palisade app volume cancel %s\n"

type volumeCancelCmd struct {
	Name string `arg:"" help:"App."`
}

func (c *volumeCancelCmd) Run(ctx context.Context, t console.Terminal) error {
	var status apitypes.AppStatus
	if err := t.Get(ctx, appPath(c.Name), nil, &status); err != nil {
		return err
	}
	if status.Volume == nil || status.Volume.Job == "" {
		return fmt.Errorf("no restore or load of %s is under way", c.Name)
	}
	return cancelJob(ctx, t, c.Name, status.Volume.Job)
}

func cancelJob(ctx context.Context, t console.Terminal, app, job string) error {
	return t.Send(ctx, http.MethodDelete, appPath(app)+"/volume/jobs/"+job, nil, nil)
}

// startError returns the error of a request for a restore or a load. Unless that is a refusal, the job may have started.
func startError(t console.Terminal, app string, err error) error {
	if p, answered := errors.AsType[*wire.Problem](err); !answered || p.Status >= http.StatusInternalServerError {
		t.Note(howToCancel, app)
	}
	return err
}

// awaitRestore is awaitJob for a restore or a load. If the user interrupts the wait, the job is cancelled.
func awaitRestore(ctx context.Context, t console.Terminal, app, job string) error {
	err := awaitJob(ctx, t, app, job)
	if err == nil || errors.As(err, new(jobFailedError)) {
		return err
	}
	if ctx.Err() != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		if err = cancelJob(cleanup, t, app, job); err == nil {
			t.Note("It was cancelled.\n") // an interrupted command prints no error
			return ctx.Err()
		}
		t.Note("It was not cancelled: %s\n", err)
	}
	t.Note(howToCancel, app)
	return err
}
