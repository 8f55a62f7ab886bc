package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"github.com/palisade/palisade/feature"
)

// change updates the owner's settings in the file that the service watches.
func (f folder) change(c func(w *ownerSettings)) error {
	d := dir(f.State)
	if _, err := d.membership(); err != nil {
		return err
	}
	w, err := d.ownerSettings()
	if err != nil {
		return err
	}
	c(&w)
	err = d.save(ownerSettingsFile, w)
	if (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) && os.Remove(d.file(reserveFile)) == nil {
		err = d.save(ownerSettingsFile, w)
	}
	return err
}

type pauseCmd struct{ folder }

func (c *pauseCmd) Run(context.Context, feature.Terminal) error {
	return c.change(func(w *ownerSettings) { w.Paused = true })
}

type resumeCmd struct{ folder }

func (c *resumeCmd) Run(context.Context, feature.Terminal) error {
	return c.change(func(w *ownerSettings) { w.Paused = false })
}

type limitCmd struct {
	folder

	Upload *size `placeholder:"SIZE" help:"What all apps together may send in a second, such as 2MiB; 0 for no limit."`
	Month  *size `placeholder:"SIZE" help:"What they may send and receive in a calendar month, such as 500GiB; then they stop. 0 for no limit."`
}

func (c *limitCmd) Run(_ context.Context, t feature.Terminal) error {
	var now ownerSettings
	if err := c.change(func(w *ownerSettings) {
		if c.Upload != nil {
			w.Upload = int64(*c.Upload)
		}
		if c.Month != nil {
			w.Month = int64(*c.Month)
		}
		now = *w
	}); err != nil {
		return err
	}
	limit := func(n int64) string {
		if n == 0 {
			return "no limit"
		}
		return size(n).String()
	}
	return t.PrintText(fmt.Sprintf("Sent in a second: %s. In a month, both ways: %s.\n", limit(now.Upload), limit(now.Month)))
}

type refuseCmd struct {
	folder

	App  string `arg:"" help:"Name of the app, as \"palisade host status\" shows it."`
	Undo bool   `help:"Let it run here again."`
}

func (c *refuseCmd) Run(context.Context, feature.Terminal) error {
	return c.change(func(w *ownerSettings) {
		w.Refused = slices.DeleteFunc(w.Refused, func(a string) bool { return a == c.App })
		if !c.Undo {
			w.Refused = append(w.Refused, c.App)
		}
	})
}
