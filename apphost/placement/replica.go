package placement

import (
	"cmp"
	"context"
	"crypto/ecdh"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tarball"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	device = "wg0" // the only one of a container, besides lo

	defaultGrace = 30 * time.Second // for an app that is asked to end
	firstPause   = time.Second      // before an app that has ended is started again; doubled each time
	longestPause = time.Minute
	// crashTime is how long a crash counts.
	crashTime = 10 * time.Minute
	// lookEvery is how often the disk and the memory of a running app are looked at.
	lookEvery = 5 * time.Second
)

// replica keeps one app running.
type replica struct {
	dir     string
	log     *slog.Logger
	changed func()
	wake    chan struct{}
	lines   lines

	lock    sync.Mutex
	want    *Replica
	place   hostapi.Place
	earlier hostapi.Used // what earlier containers of this unit have used
	now     *container.Container
	link    *tunnel.Tunnel // stays open after the app has ended, see tunnel.Tunnel
	sign    *notReadySign  // exists while link does
	crashes []time.Time
}

func newReplica(dir string, log *slog.Logger, changed func()) *replica {
	return &replica{dir: dir, log: log, changed: changed, wake: make(chan struct{}, 1), place: hostapi.Place{State: hostapi.Starting}}
}

func (b *replica) set(o Orders) {
	b.lock.Lock()
	defer b.lock.Unlock()
	b.want = o.Back
	b.place.ID = o.Back.ID
	loop.Wake(b.wake)
}

func (b *replica) wanted() *Replica {
	b.lock.Lock()
	defer b.lock.Unlock()
	return b.want
}

func (b *replica) report(s hostapi.State, reason string) {
	b.reportHealth(health{state: s, reason: reason})
}

func (b *replica) reportHealth(h health) {
	b.lock.Lock()
	defer b.lock.Unlock()
	if b.sign != nil {
		b.sign.show(h.state != hostapi.Running || h.sick)
	}
	p, reason, suspended := &b.place, hostapi.CleanLine(h.reason), h.state == hostapi.Paused && b.want.Suspended
	if p.State != h.state || p.Reason != reason || p.Sick != h.sick || p.Suspended != suspended {
		p.State, p.Reason, p.Sick, p.Suspended = h.state, reason, h.sick, suspended
		b.changed()
	}
}

// note adds a line of this program to the app's output.
func (b *replica) note(text string) {
	b.lines.add(logPrefix + text)
	b.changed()
}

// crashed records why the app has ended, or could not start.
func (b *replica) crashed(err error) {
	b.lock.Lock()
	b.crashes, b.place.Crash = append(b.crashes, time.Now()), hostapi.CleanLine(err.Error())
	b.lock.Unlock()
	b.note(err.Error())
	b.report(hostapi.Failed, err.Error())
}

func (b *replica) places(after uint64) []hostapi.Place {
	b.lock.Lock()
	defer b.lock.Unlock()
	b.crashes = slices.DeleteFunc(b.crashes, func(at time.Time) bool { return time.Since(at) > crashTime })
	p := b.place
	p.Log, p.Used, p.Crashes = b.lines.after(after), b.used(), len(b.crashes)
	return []hostapi.Place{p}
}

// used adds up what all containers of this unit have used. The caller has the lock.
func (b *replica) used() hostapi.Used {
	u := b.earlier
	if b.now != nil {
		now := b.now.Used()
		u.CPU, u.Memory, u.Disk = u.CPU+now.CPU, now.Memory, now.Disk
	}
	if b.link != nil {
		for _, p := range b.link.Peers() {
			u.Sent, u.Received = u.Sent+p.Sent, u.Received+p.Received
		}
	}
	return u
}

func (b *replica) run(ctx context.Context) {
	defer b.unlink()
	if b.wanted().Once {
		b.runTask(ctx)
		return
	}
	pause := loop.Backoff{First: firstPause, Longest: longestPause}
	for ctx.Err() == nil {
		begin := time.Now()
		err := b.start(ctx, b.wanted())
		if err == nil || ctx.Err() != nil { // there are new orders, or ctx has ended
			pause.Reset()
			continue
		}
		b.crashed(err)
		if time.Since(begin) > longestPause {
			pause.Reset()
		}
		select {
		case <-time.After(pause.Next()):
		case <-b.wake:
			pause.Reset()
		case <-ctx.Done():
		}
	}
}

// unlink closes the tunnel and remembers what went through it.
func (b *replica) unlink() {
	b.lock.Lock()
	defer b.lock.Unlock()
	if b.link != nil {
		b.earlier = b.used()
		b.sign.show(false)
		b.link.Close()
		b.link, b.sign = nil, nil
	}
}

func (b *replica) box() string { return filepath.Join(b.dir, box) }

const box = "box"

// Remove deletes what a back has left in its folder. Its unit must have ended.
func Remove(ctx context.Context, id, dir string) error {
	return errors.Join(container.Remove(ctx, id, filepath.Join(dir, box)), container.Volume(dir).Unmount(), os.RemoveAll(dir))
}

// ContainerDir returns container.Options.Dir for the back with this folder.
func ContainerDir(dir string) string { return filepath.Join(dir, box) }

// End kills the container that a crashed unit with this folder has left.
func End(ctx context.Context, id, dir string) { container.End(ctx, id, filepath.Join(dir, box)) }

// start runs the app until it ends, which is an error, or until the orders need another container.
func (b *replica) start(ctx context.Context, want *Replica) error {
	b.lock.Lock()
	if b.place.Version != want.Version { // what is known so far is of another version
		b.place.Version, b.place.State, b.place.Crash, b.crashes = want.Version, hostapi.Starting, "", nil
	}
	b.lock.Unlock()
	if want.Idle != "" {
		container.End(ctx, want.ID, b.box()) // an earlier process may have crashed and left the app running, with its tunnel
		b.report(hostapi.Paused, want.Idle)
		select {
		case <-b.wake:
		case <-ctx.Done():
		}
		return nil
	}
	b.report(hostapi.Starting, "")
	b.unlink()
	if want.Volume == nil {
		return b.runContainer(ctx, want, nil)
	}
	volume := container.Volume(b.dir)
	lock, err := volume.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	End(ctx, want.ID, b.dir)
	if err := volume.Grow(ctx, want.Volume.Size); err != nil {
		b.note("the volume keeps its old size until the next start: " + err.Error())
	}
	return volume.Use(ctx, func(first string) error {
		folders, err := want.FillVolume(b.dir, tarball.Volume{First: first, Shift: container.Shift})
		if err != nil {
			return err
		}
		return b.runContainer(ctx, want, folders)
	})
}

func (b *replica) runContainer(ctx context.Context, want *Replica, folders map[string]string) error {
	if err := b.keepDisk(ctx, want); err != nil {
		return err
	}
	o := container.Options{
		ID: want.ID, Dir: b.box(), Image: want.Files, Limits: want.Limits, DNS: want.DNS.String(),
		Address: want.Addresses[0].Addr(), Names: want.Names, Folders: folders, Volume: container.Volume(b.dir), Files: want.Contents,
		Output: func(s string) { b.lines.add(s); b.changed() },
		Program: container.Program{Args: want.Config.Args, Env: want.Config.Env, Dir: want.Config.Dir, User: want.Config.User,
			Stop: want.Config.Stop},
	}
	if len(want.Command) > 0 {
		o.Args = want.Command
	}
	o.Env = slices.Clip(o.Env)
	if want.Port != 0 {
		o.Env = append(o.Env, fmt.Sprintf("PORT=%d", want.Port)) // many apps read their port from this variable
	}
	for name, value := range want.Secrets {
		o.Env = append(o.Env, name+"="+value)
	}
	c, err := container.Create(ctx, o)
	if err != nil {
		return err
	}
	b.lock.Lock()
	b.now = c
	b.lock.Unlock()
	defer func() { //nolint:contextcheck // it is deleted although ctx may have ended
		b.lock.Lock()
		u := c.Used()
		b.earlier.CPU, b.earlier.Disk = b.earlier.CPU+u.CPU, u.Disk
		b.now = nil
		b.lock.Unlock()
		if err := c.Delete(); err != nil {
			b.log.Warn("remove a container", "place", want.ID, "err", err)
		}
	}()
	key, err := ecdh.X25519().NewPrivateKey(want.Key)
	if err != nil {
		return err
	}
	link, err := tunnel.Open(tunnel.Options{Name: device, Namespace: c.Namespace(), Key: key, Addresses: want.Addresses, Gateway: true,
		Log: b.log})
	if err != nil {
		return err
	}
	b.lock.Lock()
	b.link, b.sign = link, &notReadySign{link: link, address: netip.AddrPortFrom(o.Address, hostapi.NotReadyPort), log: b.log}
	b.sign.show(true) // before fronts can reach the container
	b.lock.Unlock()
	w := &ways{link: link, log: b.log}
	if err := errors.Join(w.set(want.Fronts), link.SetRate(want.Upload)); err != nil {
		return err
	}
	if want.Once {
		if err := b.beginTask(ctx, w); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait() // before the tunnel is closed
	defer cancel()
	watching.Go(func() { w.watch(ctx) })
	if err := c.Start(ctx); err != nil {
		return err
	}
	return b.follow(ctx, want, c, w)
}

// versionFile has the image and the size for which a back's disk was made.
const versionFile = "version"

// ImageOf returns the digest of the image that the back with this folder runs or has run, "" if there is none.
func ImageOf(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, versionFile))
	digest, _, _ := strings.Cut(string(text), " ")
	return digest
}

// keepDisk deletes the app's disk unless it was made for the same image and the same size. So the app finds its files again after a
// restart, but not after an update.
func (b *replica) keepDisk(ctx context.Context, want *Replica) error {
	file, version := filepath.Join(b.dir, versionFile), fmt.Sprintf("%s %d", want.Image.Digest, want.Limits.Disk)
	if old, err := os.ReadFile(file); err == nil && string(old) == version {
		return nil
	}
	if err := container.Remove(ctx, want.ID, b.box()); err != nil {
		return err
	}
	return files.ReplaceBytes(file, []byte(version))
}

// follow watches a running app and returns when it has ended. The error is nil if ctx has ended or if new orders need another container.
func (b *replica) follow(ctx context.Context, want *Replica, c *container.Container, w *ways) error {
	checking, stop := context.WithCancel(ctx)
	results, incurable := make(chan health), make(chan error, 1)
	var checks sync.WaitGroup
	checks.Go(func() { incurable <- newChecker(b.wanted, c, w.link).run(checking, results) })
	defer checks.Wait()
	defer stop()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	var kills int64
	for now := (health{state: hostapi.Starting}); ; {
		select {
		case <-ctx.Done():
			b.stop(ctx, c)
			return nil
		case <-c.Done():
			return exitError{c.Err(), c.ExitCode()}
		case err := <-incurable:
			if err != nil {
				b.lock.Lock()
				b.place.Crash = hostapi.CleanLine(err.Error()) // tells the leader that the app has failed, and not the host
				b.lock.Unlock()
				b.report(hostapi.Failed, err.Error())
				b.stop(ctx, c)
				return err
			}
		case <-b.wake:
			next := b.wanted()
			if !sameApp(next, want) {
				b.stop(ctx, c)
				return nil
			}
			if err := errors.Join(w.set(next.Fronts), w.link.SetRate(next.Upload), c.SetNames(next.Names)); err != nil {
				return err
			}
		case next := <-results:
			if next.sick && !now.sick {
				b.note(next.reason)
			}
			now = next
		case <-look.C:
			if err := c.DiskFault(); err != nil {
				return err
			}
			if n := c.MemoryKills(); n > kills {
				b.note(fmt.Sprintf("a process was killed, because the app needed more than its %d MiB of memory", want.Limits.Memory>>20))
				kills = n
			}
		}
		shown := now
		if now.state == hostapi.Running && !now.sick {
			shown.reason = w.problem() //nolint:contextcheck // a goroutine of its own looks for the reason
		}
		b.reportHealth(shown)
	}
}

// stop asks the app to end, and waits until it has. The tunnel stays open meanwhile. The app is killed at most defaultGrace after ctx
// has ended, because the fleet may then give its CPU and memory to other apps.
func (b *replica) stop(ctx context.Context, c *container.Container) {
	const killed = 128 + 9 // the exit code after SIGKILL
	grace, began := cmp.Or(time.Duration(b.wanted().StopTimeout)*time.Second, defaultGrace), time.Now()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-c.Done():
		case <-time.After(defaultGrace):
			c.Stop(0)
		}
	})()
	c.Stop(grace)
	if c.ExitCode() == killed && time.Since(began) >= grace {
		b.note(fmt.Sprintf("the app was killed, because it had not ended %v after its stop signal; see --stop-timeout", grace))
	}
}

// sameApp reports whether the container can stay when the orders change from one to the other.
func sameApp(a, b *Replica) bool {
	x, y := *a, *b
	for _, o := range []*Replica{&x, &y} {
		o.Fronts, o.Names, o.Upload, o.Health, o.Timeout = nil, nil, 0, "", 0
		o.StopTimeout, o.HealthOrigins, o.SickAlone = 0, nil, false
		o.Image.Unpacked = 0 // an estimate; the digest identifies the image
		o.Environment = nil  // each encryption of the same content gives other bytes
	}
	return reflect.DeepEqual(x, y)
}
