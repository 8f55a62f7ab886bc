package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/memory"
)

// Commands are the subcommands of "palisade host" for the owner of a lent machine.
type Commands struct {
	Join   joinCmd      `cmd:"" help:"Lend this machine to a fleet."`
	Status statusCmd    `cmd:"" help:"Show what runs on this machine, and what it uses."`
	Pause  pauseCmd     `cmd:"" help:"Stop all apps on this machine until \"host resume\"; the fleet runs them elsewhere."`
	Resume resumeCmd    `cmd:"" help:"Let apps run on this machine again."`
	Limit  limitCmd     `cmd:"" help:"Change how much of this machine you lend, and what its apps may transfer."`
	Refuse refuseCmd    `cmd:"" several:"" help:"Do not run an app on this machine."`
	Leave  leaveCmd     `cmd:"" help:"Take this machine back: its apps move to other app hosts first."`
	Run    runCmd       `cmd:"" help:"Run what the fleet assigns to this machine, as the service palisade-host does."`
	Place  placementCmd `cmd:"" hidden:"" help:"Run one app."`
}

type folder struct {
	State string `default:"/var/lib/palisade-host" placeholder:"DIR" help:"Folder where this machine keeps its apps and keys."`
}

type joinCmd struct {
	folder

	Token  string  `arg:"" help:"The token that \"palisade host invite\" has printed."`
	CPU    float64 `name:"cpu" placeholder:"CORES" help:"Cores to lend; half of them by default."`
	Memory Size    `placeholder:"SIZE" help:"Memory to lend, such as 2GiB; half of it by default."`
	Disk   Size    `placeholder:"SIZE" help:"Disk to lend, such as 10GiB; half of what is free by default."`
}

func (c *joinCmd) Run(ctx context.Context, t console.Terminal) error {
	lent, err := Join(ctx, c.State, c.Token, hostapi.Offer{CPU: c.CPU, Memory: int64(c.Memory), Disk: int64(c.Disk)})
	if err != nil {
		return err
	}
	text := lent.text()
	if err := install(ctx, dir(c.State)); err != nil {
		text += fmt.Sprintf("Its service does not run yet (%v). Make sure that this command runs, now and after each boot:\n"+
			"palisade host run --state %s\n", err, c.State)
	}
	return t.PrintText(text)
}

// text tells the owner what was measured, and what to do about it.
func (j *Joined) text() string {
	text := "Ready. " + lendsText(j.Offer)
	switch w := j.Way; {
	case j.NoWay != nil:
		return fmt.Sprintf("This machine has joined, but visitors don't reach apps here yet: %v\n", j.NoWay)
	case w.Front.IsValid():
		text += fmt.Sprintf("The entry host at %s answers after %s and takes packets of up to %d bytes.\n", w.Front,
			w.RoundTrip.Round(100*time.Microsecond), w.Largest)
		if w.Largest < tunnel.Packet {
			text += fmt.Sprintf("Tunnels send packets of %d bytes, so large responses will hang: raise the MTU of this line or VPN.\n", tunnel.Packet)
		}
	}
	return text
}

func lendsText(o hostapi.Offer) string {
	return fmt.Sprintf("This machine lends %s cores, %s of memory and %s of disk.\n", cores(o.CPU), Size(o.Memory), Size(o.Disk))
}

type runCmd struct{ folder }

func (c *runCmd) Run(ctx context.Context, _ console.Terminal) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	go memory.TuneSmall(ctx)
	s := &Service{Dir: c.State, Command: []string{self, "host", "place"}, Log: logger()}
	return s.Run(ctx)
}

func logger() *slog.Logger { return slog.New(slog.NewTextHandler(os.Stderr, nil)) }

type placementCmd struct {
	Dir string `arg:""`
}

// tunnelMemory is the memory limit above which the garbage collector works harder. Without it, a tunnel would keep 100 MB after a fast
// download. Package tunnel raises the limit for the buffers of devices.
const tunnelMemory = 40 << 20

func (c *placementCmd) Run(ctx context.Context, _ console.Terminal) error {
	debug.SetMemoryLimit(tunnelMemory)
	go memory.TuneSmall(ctx)
	go placement.TuneCores(ctx)
	return placement.Serve(ctx, c.Dir, logger())
}

type leaveCmd struct{ folder }

func (c *leaveCmd) Run(ctx context.Context, t console.Terminal) error {
	d := dir(c.State)
	m, err := d.membership()
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	s := &Service{Dir: c.State, Command: []string{self, "host", "place"}, Log: logger()}
	if err := hostapi.New(m.Access).Leave(ctx); hostapi.Refused(err) {
		s.Refused = time.Second
		t.Note("The fleet has removed this machine already; its containers and keys are deleted within some minutes.\n")
	} else if err != nil {
		return fmt.Errorf("inform the fleet: %w", err)
	} else {
		t.Note("This machine's apps now move to other app hosts. Afterwards, its containers and keys are deleted.\n")
	}
	waiting, stop := context.WithCancel(ctx)
	var notes sync.WaitGroup
	notes.Go(func() { noteDeparture(waiting, hostapi.New(m.Access).Departure, t.Note) })
	err = s.Run(ctx)
	switch {
	case errors.Is(err, errRuns):
		err = d.awaitRemoval(ctx)
	case errors.Is(err, errNoHost): // the service was quicker, and has removed everything
		err = nil
	}
	stop()
	notes.Wait()
	if err != nil || ctx.Err() != nil {
		return err // the service goes on with the removal
	}
	return errors.Join(uninstall(ctx, d), t.PrintText("This machine has left the fleet, and runs no apps any more.\n"))
}

// noteDeparture tells the owner what this machine waits for, whenever that changes, until ctx ends.
func noteDeparture(ctx context.Context, ask func(context.Context) (hostapi.Departure, error), note func(string, ...any)) {
	hint := "You can interrupt this command: the machine still leaves. \"palisade host pause\" stops its apps meanwhile.\n"
	for last := ""; loop.Sleep(ctx, 3*time.Second); {
		departure, _ := ask(ctx) // without an answer, there is nothing new to say
		if text := waitingText(departure.WaitsFor); text != "" && text != last {
			note("%s%s", text, hint)
			last, hint = text, ""
		}
	}
}

func waitingText(reasons []string) string {
	var text strings.Builder
	for _, reason := range reasons {
		fmt.Fprintf(&text, "Waiting: %s.\n", hostapi.CleanLine(reason))
	}
	return text.String()
}
