// Package static reads the inventory of a node from a directory of small JSON files, one for each VM. It is for hypervisors without a
// driver of their own, where a hook or a cron job writes the files, and for the simulated VMs of the demo fleet.
package static

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/text"
)

// Limits of a directory and of its files.
const (
	MaxFiles     = 10_000
	MaxFileBytes = 64 << 10
)

// Config is the section [inventory.static] of the config file.
type Config struct {
	Dir string `toml:"dir"` // has one JSON file for each VM
}

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	if c.Dir == "" {
		return nil, errors.New("inventory.static.dir is missing; name the directory with one JSON file per VM")
	}
	return New(Options{Dir: c.Dir, Logger: n.Logger}), nil
}

// Options of a Driver.
type Options struct {
	// Dir has the files, "*.json". Other names and dotfiles are ignored. Write a file under a name such as "*.tmp" and rename it then: a
	// file that is read half written counts as bad until it is complete.
	Dir string
	// Rescan is how often the whole directory is read again in case a notification was lost. Default 5 s. A directory with
	// hundreds of files is read up to six times less often while no file is added, renamed or removed.
	Rescan time.Duration
	Logger *slog.Logger // default slog.Default
}

// Driver watches one directory. It implements inventory.Driver. Run may be called once.
type Driver struct {
	inventory.Health
	dir    string
	rescan time.Duration
	log    *slog.Logger

	files    map[string]file // by name, bad ones included
	unknown  []string        // names of the files that were never good; judge removes outdated ones
	overfull bool            // it was logged that there are more than MaxFiles
	changed  bool            // a VM may have changed since the last call of publish
	scanned  stamp           // of the directory before the last scan; zero if it can't be trusted
	reported []inventory.VM
	begun    bool // the first report was given
}

var _ inventory.Driver = (*Driver)(nil)

// file is what is known of one file. If its content is bad, the last good content stays in force: a typing error must not make a VM
// disappear.
type file struct {
	stamp   stamp
	vm      inventory.VM // its ID is empty if the file was never good
	problem string       // "" if the last content was good; logged when it changes
	doubled string       // the other file with the same id, "" if there is none
}

// stamp tells whether a file may have changed since it was read.
type stamp struct {
	modified time.Time
	size     int64
	inode    uint64
}

func stampOf(info fs.FileInfo) stamp {
	s := stamp{modified: info.ModTime(), size: info.Size()}
	if sys, ok := info.Sys().(*syscall.Stat_t); ok {
		s.inode = sys.Ino
	}
	return s
}

// New returns a driver that is not started.
func New(o Options) *Driver {
	return &Driver{
		dir: filepath.Clean(o.Dir), rescan: cmp.Or(o.Rescan, 5*time.Second), log: cmp.Or(o.Logger, slog.Default()), files: map[string]file{},
	}
}

// Run implements inventory.Driver. While the directory does not exist, it waits and reports nothing, because the VMs may still run.
func (d *Driver) Run(ctx context.Context, report func(inventory.Report)) error {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("static inventory: watch %s: %w", d.dir, err)
	}
	defer func() { _ = watcher.Close() }()

	ticker := time.NewTicker(d.rescan)
	defer ticker.Stop()
	absent := false
	for {
		// Watch the directory again in each round, because it may have been replaced. If it was not, this costs nothing. The watch begins before
		// the scan, so that each change after the scan causes a notification.
		d.scanned = stamp{}
		err := watcher.Add(d.dir)
		if err == nil {
			err = d.scan()
		}
		d.judge(err)
		switch {
		case err == nil:
			absent = false
			d.publish(report)
		case !absent:
			absent = true
			d.log.Warn("the static inventory can't be read; its last content stays in force", "dir", d.dir, "error", err)
		}
		if goOn := d.follow(ctx, watcher, ticker.C, report); !goOn {
			return nil
		}
	}
}

// follow applies notifications until the whole directory must be read again (true) or ctx ends.
func (d *Driver) follow(ctx context.Context, w *fsnotify.Watcher, tick <-chan time.Time, report func(inventory.Report)) bool {
	for ticks := 0; ; {
		select {
		case <-ctx.Done():
			return false
		case <-tick:
			if ticks++; d.rescanDue(ticks) {
				return true
			}
		case _, ok := <-w.Errors: // among them a queue that overflowed
			return ok
		case e, ok := <-w.Events:
			if !ok {
				return false
			}
			if filepath.Clean(e.Name) == d.dir {
				return true // the directory itself was removed or renamed
			}
			for more := true; more; {
				d.look(filepath.Base(e.Name))
				select {
				case e, more = <-w.Events:
				default:
					more = false
				}
			}
			d.judge(nil)
			if d.begun {
				d.publish(report)
			}
		}
	}
}

// rescanDue reports whether to read the directory again, some ticks after the last scan. While its stamp is the same, a scan can only find
// files that were edited in place without a notification.
func (d *Driver) rescanDue(ticks int) bool {
	const filesPerTick, mostTicks = 250, 6
	return ticks >= mostTicks || ticks*filesPerTick >= len(d.files) || !unchanged(d.dir, d.scanned)
}

// judge updates the driver's Health by whether all VMs are known. err is the error of reading the directory. A bad file whose earlier
// content was good is not a failure, because its VM is known.
func (d *Driver) judge(err error) {
	if err != nil {
		err = fmt.Errorf("%s: %w", d.dir, err)
	}
	d.unknown = slices.DeleteFunc(d.unknown, func(name string) bool {
		f, exists := d.files[name]
		return !exists || f.vm.ID != ""
	})
	if err == nil && len(d.unknown) > 0 {
		bad := slices.Min(d.unknown)
		err = fmt.Errorf("%s: %s", filepath.Join(d.dir, bad), d.files[bad].problem)
	}
	if err != nil {
		d.Failed(err)
		return
	}
	d.Read()
}

// publish reports the VMs of the files if they differ from the last report.
func (d *Driver) publish(report func(inventory.Report)) {
	if d.begun && !d.changed {
		return
	}
	d.changed = false
	vms := make([]inventory.VM, 0, len(d.files))
	holder := make(map[string]string, len(d.files)) // VM id to file name
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		f := d.files[name]
		if f.vm.ID == "" {
			continue
		}
		other, taken := holder[f.vm.ID]
		if f.doubled != other {
			f.doubled = other
			d.files[name] = f
			if taken {
				d.log.Error("a file in the static inventory is ignored, because another file has the same id",
					"dir", d.dir, "file", name, "field", "id", "id", f.vm.ID, "other", other)
			}
		}
		if taken {
			continue
		}
		holder[f.vm.ID] = name
		vms = append(vms, f.vm)
	}
	inventory.Sort(vms)
	if d.begun && inventory.Equal(d.reported, vms) {
		return
	}
	arrived := inventory.Arrivals(d.reported, vms)
	d.reported, d.begun = vms, true
	report(inventory.Report{VMs: vms, Arrived: arrived})
}

// scan reads the whole directory.
func (d *Driver) scan() error {
	info, statErr := os.Stat(d.dir)
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		return err
	}
	if statErr == nil && time.Since(info.ModTime()) > racy {
		d.scanned = stampOf(info)
	}
	present := make(map[string]bool, len(entries))
	for _, e := range entries {
		if relevant(e.Name()) {
			present[e.Name()] = true
		}
	}
	for name := range d.files {
		if !present[name] {
			delete(d.files, name)
			d.changed = true
		}
	}
	d.overfull = d.overfull && len(present) > MaxFiles
	for _, e := range entries {
		d.look(e.Name())
	}
	return nil
}

// relevant reports whether a file with this name describes a VM.
func relevant(name string) bool {
	return strings.EqualFold(filepath.Ext(name), ".json") && !strings.HasPrefix(name, ".")
}

// look reads one file again.
func (d *Driver) look(name string) {
	if !relevant(name) {
		return
	}
	before, known := d.files[name]
	if !known && len(d.files) >= MaxFiles {
		if !d.overfull {
			d.overfull = true
			d.log.Error("the static inventory has too many files; the rest is ignored", "dir", d.dir, "max", MaxFiles, "first_ignored", name)
		}
		return
	}
	data, st, err := read(filepath.Join(d.dir, name), before.stamp)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		delete(d.files, name)
		d.changed = d.changed || known
		return
	case errors.Is(err, errUnchanged):
		return
	}
	if err == nil {
		var vm inventory.VM
		if vm, err = inventory.Parse(data); err == nil {
			d.files[name] = file{stamp: st, vm: vm, doubled: before.doubled}
			d.changed = true
			return
		}
	}
	if !known {
		d.unknown = append(d.unknown, name)
	}
	before.stamp = st
	d.files[name] = before
	d.complain(name, err.Error())
}

// complain logs the problem of a bad file, unless it was the last one logged for this file.
func (d *Driver) complain(name, problem string) {
	f := d.files[name]
	if f.problem == problem {
		return
	}
	f.problem = problem
	d.files[name] = f
	d.log.Error("a file in the static inventory can't be read; its last good content stays in force",
		"dir", d.dir, "file", name, "error", problem)
}

var errUnchanged = errors.New("unchanged")

// racy is how old a file must be before its stamp can be trusted. Two writes within one tick of the file system's clock can leave the same
// stamp.
const racy = 2 * time.Second

func unchanged(path string, before stamp) bool {
	info, err := os.Stat(path)
	return err == nil && stampOf(info) == before && time.Since(before.modified) > racy
}

// read returns the content of a regular file of at most MaxFileBytes, or errUnchanged if its stamp is still the given one.
func read(path string, before stamp) ([]byte, stamp, error) {
	if unchanged(path, before) {
		return nil, before, errUnchanged
	}
	// Without O_NONBLOCK a FIFO of this name would stop the driver.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, stamp{}, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, stamp{}, err
	}
	if !info.Mode().IsRegular() {
		return nil, stamp{}, errors.New("not a regular file")
	}
	now := stampOf(info)
	data, err := io.ReadAll(text.NewLenientReader(io.LimitReader(f, MaxFileBytes+1)))
	if err != nil {
		return nil, stamp{}, err
	}
	if len(data) > MaxFileBytes {
		return nil, now, fmt.Errorf("larger than %d bytes", MaxFileBytes)
	}
	return data, now, nil
}
