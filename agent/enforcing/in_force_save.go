package enforcing

import (
	"bufio"
	"bytes"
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
	"github.com/palisade/palisade/internal/util/loop"
)

// Files in the directory of the boot ruleset, with the times since when the kernel has contained each block.
const (
	blockTimes = "times-blocks.json"
	listTimes  = "times-lists.json"
)

// savedTimes is a JSON document in a times file. The first one is complete, and each later one has only the blocks that have changed. The
// next agent process uses them if the kernel has not changed in between, and leaves out the blocks that are forgotten by then.
type savedTimes struct {
	BootID  string             `json:"boot_id"`  // after a reboot, the kernel has none of these rules any more
	Index   uint64             `json:"index"`    // the last log index whose changes are included
	StartAt time.Time          `json:"start_at"` // holds for the blocks that are not in Since
	Since   map[string]receipt `json:"since,omitzero"`
	// First has the kernel's counters at the time when a block began, for blocks that share their target with an older block.
	First map[string][]savedCounter `json:"first,omitempty"`

	partial bool // has only changes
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
	room int           // how many more receipts may be appended before the file is rewritten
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
	documents := json.NewDecoder(bytes.NewReader(b))
	if err == nil {
		err = documents.Decode(&t)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			f.log.Warn("can't read since when blocks are in force; the times begin anew", "file", f.path, "err", err)
		}
		return savedTimes{}, false
	}
	for err == nil { // up to the end, or to a document that a crash has cut off
		err = documents.Decode(&t) // adds to the maps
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
	timesRoom   = 1_000                  // the least value of timesFile.room after a rewrite
)

// keep calls snapshot and saves the result after every change, until ctx ends.
func (f *timesFile) keep(ctx context.Context, snapshot func(all bool) savedTimes) {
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
		f.save(snapshot(f.room <= 0))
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
	var err error
	if t.partial {
		f.room -= max(1, len(t.Since))
		err = t.write(f.path, os.O_APPEND)
	} else {
		f.room = max(timesRoom, len(t.Since))
		err = t.replace(f.path)
	}
	if err != nil {
		f.room = 0
		f.log.Warn("can't save since when blocks are in force; after a restart of the agent the times begin anew", "err", err)
	}
}

// replace writes a new file.
func (t savedTimes) replace(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := t.write(path+".new", os.O_CREATE|os.O_TRUNC); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// write writes the times as JSON. It encodes the receipts one by one: json.Marshal would need 40 MB for those of 100,000 blocks.
func (t savedTimes) write(path string, flags int) error {
	since := t.Since
	t.Since = nil
	others, err := json.Marshal(t)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|flags, 0o600)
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
	_, _ = out.WriteString("}}\n")
	return errors.Join(out.Flush(), file.Close())
}

// toSave returns all times, or at least those that have changed since the last call. index is the log index that the kernel enforces. The
// caller holds mu.
func (f *inForce) toSave(index uint64, all bool) savedTimes {
	changed := f.unsaved
	f.unsaved = map[string]struct{}{}
	if all || changed == nil {
		return savedTimes{Index: index, StartAt: f.startAt, Since: maps.Clone(f.since)}
	}
	t := savedTimes{Index: index, StartAt: f.startAt, Since: map[string]receipt{}, partial: true}
	for id := range changed {
		if r, exists := f.since[id]; exists {
			t.Since[id] = r
		}
	}
	return t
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

func (e *Enforcer) timesToSave(all bool) savedTimes {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.toSave(e.enforced, all)
	t.First = map[string][]savedCounter{}
	ids := maps.Keys(e.first)
	if t.partial {
		ids = maps.Keys(t.Since)
	}
	for id := range ids {
		for el, c := range e.first[id] {
			t.First[id] = append(t.First[id], savedCounter{Element: el, Packets: c.Packets, Bytes: c.Bytes})
		}
	}
	return t
}

func (e *Lists) timesToSave(all bool) savedTimes {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.toSave(e.enforced, all)
}
