package fleet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Down ends all processes of the fleet in dir, and removes its namespaces and files. It touches only what Up has made, also if Up failed.
// The error ErrNotUp means that there is no fleet.
func Down(ctx context.Context, dir string, progress func(string)) error {
	f, err := load(dir)
	if err != nil {
		return err
	}
	if progress != nil {
		f.progress = progress
	}
	return f.Down(ctx)
}

// Down does the same as the function Down, for this fleet.
func (f *Fleet) Down(ctx context.Context) error {
	if err := f.reload(); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w in %s", ErrNotUp, f.dir)
	} else if err != nil {
		return err
	}
	s := f.snapshot()
	var errs []error
	if s.Boot == bootID() {
		if len(s.Lent) > 0 {
			f.progress("ending apps")
			if err := f.endLent(ctx, s.Lent); err != nil {
				return err
			}
		}
		f.progress("ending agents and guests")
		var processes []Process
		for _, n := range s.Nodes {
			processes = append(processes, n.Agent, n.Libvirtd, n.Holder)
		}
		for _, p := range processes {
			if err := p.signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) && p.PID > 0 {
				errs = append(errs, err)
			}
		}
		for _, ns := range s.Namespaces {
			errs = append(errs, f.empty(ctx, ns, syscall.SIGTERM))
		}
		for _, p := range processes {
			errs = append(errs, f.end(ctx, p, 3*time.Second))
		}
		errs = append(errs, f.end(ctx, s.Database, 10*time.Second))
		f.progress("removing namespaces")
		for _, ns := range s.Namespaces {
			errs = append(errs, f.remove(ctx, ns))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err // fleet.json stays, so that Down can be repeated
	}
	return f.erase(s)
}

// reload reads fleet.json again, which another process may have changed.
func (f *Fleet) reload() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.read()
}

// empty sends a signal to all processes in a namespace, except those whose process ids are in spared.
func (f *Fleet) empty(ctx context.Context, ns string, sig syscall.Signal, spared ...int) error {
	pids, err := f.inNamespace(ctx, ns)
	for _, pid := range pids {
		if slices.Contains(spared, pid) {
			continue
		}
		if pid == os.Getpid() {
			return fmt.Errorf("this command itself runs in %s", ns)
		}
		if e := syscall.Kill(pid, sig); e != nil && !errors.Is(e, syscall.ESRCH) {
			err = errors.Join(err, fmt.Errorf("end process %d in %s: %w", pid, ns, e))
		}
	}
	return err
}

func (f *Fleet) inNamespace(ctx context.Context, ns string) ([]int, error) {
	if _, err := os.Stat(nsPath(ns)); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	out, err := tool(ctx, "", "ip", "netns", "pids", ns)
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, field := range strings.Fields(string(out)) {
		pid, err := strconv.Atoi(field)
		if err != nil {
			return nil, fmt.Errorf("ip netns pids %s: %w", ns, err)
		}
		pids = append(pids, pid)
	}
	return pids, nil
}

// remove kills all processes in a namespace, and deletes it.
func (f *Fleet) remove(ctx context.Context, ns string) error {
	if _, err := os.Stat(nsPath(ns)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := Until(ctx, 10*time.Second, 20*time.Millisecond, func() error {
		pids, err := f.inNamespace(ctx, ns)
		if err != nil || len(pids) == 0 {
			return err
		}
		if err := f.empty(ctx, ns, syscall.SIGKILL); err != nil {
			return err
		}
		return fmt.Errorf("processes %v in %s do not end", pids, ns)
	})
	if err != nil {
		return err
	}
	_, err = tool(ctx, "", "ip", "netns", "del", ns)
	return err
}

// erase removes the files of the fleet, and its directory if nothing else is in it.
func (f *Fleet) erase(s state) error {
	for _, n := range s.Nodes {
		if err := os.RemoveAll(n.Dir); err != nil {
			return err
		}
	}
	// Nodes that were planned but not recorded have directories, too.
	more, _ := filepath.Glob(filepath.Join(f.dir, "node-*"))
	logs, _ := filepath.Glob(filepath.Join(f.dir, "forward-*.log"))
	more = append(more, logs...)
	more = append(more, filepath.Join(f.dir, guestsDir), filepath.Join(f.dir, databaseDir), filepath.Join(f.dir, lentDir))
	for _, path := range more {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	for _, name := range []string{stateName, lockName} {
		if err := os.Remove(filepath.Join(f.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := os.Remove(f.dir); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTEMPTY) &&
		!errors.Is(err, syscall.EBUSY) {
		return err
	}
	return nil
}
