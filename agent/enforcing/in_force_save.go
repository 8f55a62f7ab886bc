package enforcing

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/internal/loop"
)

// Files in the directory of the boot ruleset, with the times since when the kernel has held each block.
const (
	blockTimes = "times-blocks.json"
	listTimes  = "times-lists.json"
)

// savedTimes is the content of a times file. The next agent process uses it if the kernel has not changed in between.
type savedTimes struct {
	BootID  string             `json:"boot_id"`  // after a reboot, the kernel has none of these rules any more
	Index   uint64             `json:"index"`    // the last log index whose changes are included
	StartAt time.Time          `json:"start_at"` // holds for the blocks that are not in Since
	Since   map[string]receipt `json:"since,omitzero"`
	// First has the kernel's counters at the time when a block began, for blocks that share their target with an older block.
	First map[string][]savedCounter `json:"first,omitempty"`
}

type savedCounter struct {
	Element enforce.Element `json:"element"`
	Packets uint64          `json:"packets"`
	Bytes   uint64          `json:"bytes"`
}

// timesFile writes savedTimes to a file. The file is useless after a reboot, so it is never synced to the disk.
type timesFile struct {
	log  *slog.Logger
	path string
	wake chan struct{} // signals that there is something to save
}

// readBootID returns the kernel's random id of the present boot. The packaged unit passes it in the environment, because in a container
// /proc may have the id of the host.
func readBootID() string {
	if id := os.Getenv("PALISADE_BOOT_ID"); id != "" {
		return id
	}
	b, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.ReplaceAll(strings.TrimSpace(string(b)), "-", "") // as systemd writes it
}

// read returns the saved times. ok is false if they were saved before the last reboot.
func (f *timesFile) read() (t savedTimes, ok bool) {
	b, err := os.ReadFile(f.path)
	if err == nil {
		err = json.Unmarshal(b, &t)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			f.log.Warn("can't read since when blocks are in force; the times begin anew", "file", f.path, "err", err)
		}
		return savedTimes{}, false
	}
	return t, t.BootID != "" && t.BootID == readBootID() && !t.StartAt.IsZero()
}

// openTimes loads the times that the previous agent process saved in the named file, and saves new times to it from now on. If the kernel's
// rules are not intact, it deletes the saved times instead, because blocks may have been out of force in between. If dir is empty, it does
// nothing.
func (f *inForce) openTimes(log *slog.Logger, dir, name string, intact bool) savedTimes {
	if dir == "" {
		return savedTimes{}
	}
	f.times = &timesFile{log: log, path: filepath.Join(dir, name), wake: make(chan struct{}, 1)}
	if !intact {
		dropTimes(log, dir, name)
		return savedTimes{}
	}
	t, ok := f.times.read()
	if !ok {
		return savedTimes{}
	}
	f.takeOver(t)
	return t
}

// DropTimes deletes the saved times in a directory. Call it when the kernel has lost the rules that they belong to.
func DropTimes(log *slog.Logger, dir string) { dropTimes(log, dir, blockTimes, listTimes) }

func dropTimes(log *slog.Logger, dir string, names ...string) {
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("can't remove the times since when blocks were in force", "err", err)
		}
	}
}

const (
	timesPause  = 200 * time.Millisecond // the shortest pause between two writes of the times
	timesFactor = 100                    // after a write that took t, the next one waits at least 100 t
)

// keep calls snapshot and saves the result after every change, until ctx ends.
func (f *timesFile) keep(ctx context.Context, snapshot func() savedTimes) {
	if f == nil {
		return
	}
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		begin := time.Now()
		f.save(snapshot())
		if !loop.Sleep(ctx, max(timesPause, timesFactor*time.Since(begin))) {
			return
		}
	}
}

// save writes the times to the file. Until firstMatch was called it writes nothing, because the times of the previous agent process are
// still valid.
func (f *timesFile) save(t savedTimes) {
	if f == nil || t.StartAt.IsZero() {
		return
	}
	t.BootID = readBootID()
	err := os.MkdirAll(filepath.Dir(f.path), 0o700)
	if err == nil {
		err = t.write(f.path + ".new")
	}
	if err == nil {
		err = os.Rename(f.path+".new", f.path)
	}
	if err != nil {
		f.log.Warn("can't save since when blocks are in force; after a restart of the agent the times begin anew", "err", err)
	}
}

// write writes the times as JSON. It encodes the receipts one by one: json.Marshal would need 40 MB for those of 100,000 blocks.
func (t savedTimes) write(path string) error {
	since := t.Since
	t.Since = nil
	others, err := json.Marshal(t)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file) // Flush returns the first error of any write
	_, _ = out.WriteString(strings.TrimSuffix(string(others), "}") + `,"since":{`)
	separator := ""
	for id, r := range since {
		value, err := json.Marshal(r)
		if err != nil {
			return errors.Join(err, file.Close())
		}
		_, _ = fmt.Fprintf(out, "%s%q:%s", separator, id, value) // an id has only ASCII letters and digits
		separator = ","
	}
	_, _ = out.WriteString("}}")
	return errors.Join(out.Flush(), file.Close())
}

// toSave returns the times to save. index is the log index that the kernel enforces. The caller holds mu.
func (f *inForce) toSave(index uint64) savedTimes {
	return savedTimes{Index: index, StartAt: f.startAt, Since: maps.Clone(f.since)}
}

// openTimes loads the times and counters that the previous agent process saved, and saves new ones from now on.
func (e *Enforcer) openTimes(dir string, intact bool) {
	t := e.inForce.openTimes(e.log, dir, blockTimes, intact)
	for id, list := range t.First {
		e.first[id] = make(counters, len(list))
		for _, c := range list {
			e.first[id][c.Element] = enforce.Counter{Packets: c.Packets, Bytes: c.Bytes}
		}
	}
}

func (e *Enforcer) timesToSave() savedTimes {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.toSave(e.enforced)
	t.First = make(map[string][]savedCounter, len(e.first))
	for id, first := range e.first {
		for el, c := range first {
			t.First[id] = append(t.First[id], savedCounter{Element: el, Packets: c.Packets, Bytes: c.Bytes})
		}
	}
	return t
}

func (e *Lists) timesToSave() savedTimes {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.toSave(e.enforced)
}
