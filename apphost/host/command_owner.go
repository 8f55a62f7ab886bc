package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"syscall"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/util/console"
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

func (c *pauseCmd) Run(_ context.Context, t console.Terminal) error {
	if m, _ := dir(c.State).membership(); m.Role == hostapi.RoleFront { // change returns the error
		// This is no error, because scripts pause all machines alike.
		t.Note("An entry host keeps serving during a pause; \"palisade host leave\" takes it out of the fleet.\n")
	}
	return c.change(func(w *ownerSettings) { w.Paused = true })
}

type resumeCmd struct{ folder }

func (c *resumeCmd) Run(context.Context, console.Terminal) error {
	return c.change(func(w *ownerSettings) { w.Paused = false })
}

type limitCmd struct {
	folder

	CPU    *float64 `name:"cpu" placeholder:"CORES" help:"Cores to lend. Apps that no longer fit stop, and move to other app hosts."`
	Memory *Size    `placeholder:"SIZE" help:"Memory to lend, such as 2GiB."`
	Disk   *Size    `placeholder:"SIZE" help:"Disk to lend, such as 10GiB."`

	Upload *Size `placeholder:"SIZE" help:"What all apps together may send in a second, such as 2MiB; 0 for no limit."`
	Month  *Size `placeholder:"SIZE" help:"What they may send and receive in a calendar month, such as 500GiB; then they stop. 0 for no limit."`
}

func (c *limitCmd) Run(_ context.Context, t console.Terminal) error {
	offer, err := c.offer()
	if err != nil {
		return err
	}
	var now ownerSettings
	if err := c.change(func(w *ownerSettings) {
		w.Offer = cmp.Or(offer, w.Offer)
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
	text := fmt.Sprintf("Sent in a second: %s. In a month, both ways: %s.\n", limitText(now.Upload), limitText(now.Month))
	if offer != (hostapi.Offer{}) {
		text += lendsText(offer)
	}
	return t.PrintText(text)
}

// offer returns the offer with the flags applied. It is zero if no flag changes it.
func (c *limitCmd) offer() (o hostapi.Offer, _ error) {
	if c.CPU == nil && c.Memory == nil && c.Disk == nil {
		return o, nil
	}
	d := dir(c.State)
	m, err := d.membership()
	if err != nil {
		return o, err
	}
	if m.Role == hostapi.RoleFront {
		return o, errors.New("--cpu, --memory and --disk are for app hosts; this machine is an entry host")
	}
	w, err := d.ownerSettings()
	if err != nil {
		return o, err
	}
	before := cmp.Or(w.Offer, m.Offer)
	o = hostapi.Offer{
		CPU: *cmp.Or(c.CPU, &before.CPU), Memory: int64(*cmp.Or(c.Memory, (*Size)(&before.Memory))),
		Disk: int64(*cmp.Or(c.Disk, (*Size)(&before.Disk))),
	}
	machine, err := capacity(d)
	if err != nil {
		return o, err
	}
	machine.Disk += d.diskUse().total()
	// The current offer stays valid, even if the machine has less memory or free disk than when it joined.
	err = checkOffer(o, hostapi.Offer{
		CPU: max(machine.CPU, before.CPU), Memory: max(machine.Memory, before.Memory), Disk: max(machine.Disk, before.Disk),
	})
	if err == nil && !o.Usable() {
		err = errors.New(`lend at least a part of a core, 32MiB of memory and 64MiB of disk; "palisade host pause" stops all apps`)
	}
	return o, err
}

func cores(n float64) string { return strconv.FormatFloat(math.Round(n*1000)/1000, 'f', -1, 64) }

func limitText(bytes int64) string {
	if bytes == 0 {
		return "no limit"
	}
	return Size(bytes).String()
}

type refuseCmd struct {
	folder

	App  string `arg:"" help:"Name of the app, as \"palisade host status\" shows it."`
	Undo bool   `help:"Let it run here again."`
}

func (c *refuseCmd) Run(context.Context, console.Terminal) error {
	return c.change(func(w *ownerSettings) {
		w.Refused = slices.DeleteFunc(w.Refused, func(a string) bool { return a == c.App })
		if !c.Undo {
			w.Refused = append(w.Refused, c.App)
		}
	})
}
