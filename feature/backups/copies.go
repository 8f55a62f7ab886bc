package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/util/files"
)

// listSuffix follows the name of a backup in that of the file that lists its copies. A node may be unable to decrypt its backups.
const listSuffix = ".list"

// volumeCopies stores the copies of apps' volumes for one job. Each is written once, into a folder beside the series of backups.
type volumeCopies struct {
	job    *job
	series series
	folder string
	limit  int64 // bytes
	to     backup.Recipients
	name   func(path string) string // of the file for a blob

	stored filestore.Separate // nil if no volume has a copy
}

// storeCopies writes the copies that the folder lacks. One that fails makes the backup partial, because the state matters more.
func (j *job) storeCopies(ctx context.Context, own series, to backup.Recipients) *volumeCopies {
	view := j.node.View()
	c := &volumeCopies{job: j, series: own, limit: copyBudget(view), to: to, name: backup.CopyNames(to)}
	c.folder = filepath.Join(own.folder, backup.CopiesFolder(own.fleet, own.node, own.epoch))
	wanted := shared.AppVolumeCopies(view)
	if len(wanted) == 0 {
		return c
	}
	c.stored = filestore.Separate{}
	var lacking int64
	for _, blob := range wanted {
		c.stored[blob.Path] = nil
		if !c.has(blob.Path) {
			lacking += blob.Size
		}
	}
	limit := c.limit - lacking
	if c.checkRoom(lacking) != nil {
		limit = 0
	}
	_ = c.prune(limit) // the call after the backup reports an error that lasts
	for _, blob := range wanted {
		if !c.has(blob.Path) {
			c.stored[blob.Path] = c.write(ctx, blob)
		}
	}
	return c
}

// lacking describes the copies that storeCopies could not write, or returns "".
func (c *volumeCopies) lacking() string {
	var failures []error
	for _, path := range slices.Sorted(maps.Keys(c.stored)) {
		if err := c.stored[path]; err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) == 0 {
		return ""
	}
	return fmt.Sprintf("it has the state, but lacks %d of %d copies of volumes: %s", len(failures), len(c.stored), explain(failures[0]))
}

func copyBudget(view *fsm.View) int64 {
	text, _ := sharedconfig.Lookup(view, shared.MaxCopyBytesKey, nil)
	maxBytes, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		maxBytes = shared.DefaultMaxCopyBytes
	}
	return shared.CopyBudget(maxBytes)
}

func (c *volumeCopies) has(path string) bool {
	_, err := os.Stat(filepath.Join(c.folder, c.name(path)))
	return err == nil
}

// checkRoom leaves twice the space that a backup does, so that copies never keep the state from being backed up.
func (c *volumeCopies) checkRoom(size int64) error {
	free, total, err := c.job.space(c.series.folder)
	if err == nil && total > 0 && free < uint64(size)+2*min(reservedBytes, total/10) {
		return fmt.Errorf("%s has no room for this copy of a volume", c.series.folder)
	}
	return err
}

func (c *volumeCopies) write(ctx context.Context, blob shared.BlobSize) error {
	if err := cmp.Or(ctx.Err(), c.checkRoom(blob.Size)); err != nil {
		return err
	}
	if err := os.Mkdir(c.folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	file, err := os.CreateTemp(c.folder, ".*"+extension) // prune deletes what a crash leaves
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }() // the file is gone after a success
	out := &guardedFile{job: c.job, file: file}
	err = backup.WriteCopy(out, c.to, func(w io.Writer) error {
		return feature.Find[feature.Backups](c.job.node.Extras).Blobs.ExportBlob(ctx, blob.Path, w)
	})
	c.job.progress()
	if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return cmp.Or(os.Rename(file.Name(), filepath.Join(c.folder, c.name(blob.Path))), files.SyncDir(c.folder))
}

// backup returns a function that writes a backup. Copies that storeCopies has handled are only listed in it; newer ones are included.
func (c *volumeCopies) backup(recipients []string) (func(io.Writer) error, error) {
	source := feature.Find[feature.Backups](c.job.node.Extras)
	if c.stored == nil {
		return source.Backup(recipients)
	}
	return source.Blobs.BackupWithout(recipients, c.stored)
}

// list records which copies the backup with this path needs.
func (c *volumeCopies) list(path string, content *backup.Content) error {
	if content.Files == nil || len(content.Files.Separate) == 0 {
		return nil
	}
	var names []string
	for _, blob := range content.Files.Separate {
		names = append(names, c.name(blob))
	}
	return files.ReplaceBytes(filepath.Join(c.folder, filepath.Base(path)+listSuffix), []byte(strings.Join(names, "\n")))
}

// prune deletes the copies that no backup needs. While the rest takes more than limit bytes, it also deletes those of the oldest backups.
// It never deletes those of the present state, of the newest backup, or of the newest complete one.
func (c *volumeCopies) prune(limit int64) error {
	entries, err := os.ReadDir(c.folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	kept, older, err := c.needed()
	if err != nil {
		return err
	}
	sizes := map[string]int64{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			sizes[e.Name()] = info.Size()
		}
	}
	for name := range kept {
		limit -= sizes[name]
	}
	for _, name := range older {
		if !kept[name] {
			limit -= sizes[name]
			kept[name] = limit >= 0
		}
	}
	for _, e := range entries {
		ours := strings.HasSuffix(e.Name(), extension) || strings.HasSuffix(e.Name(), listSuffix)
		if ours && !kept[e.Name()] {
			err = cmp.Or(err, os.Remove(filepath.Join(c.folder, e.Name())))
		}
	}
	return err
}

// needed returns the names of the files that must stay, and those of the copies of the other backups, from the newest backup on.
func (c *volumeCopies) needed() (kept map[string]bool, older []string, _ error) {
	entries, err := os.ReadDir(c.series.folder)
	if err != nil {
		return nil, nil, err
	}
	var all []backupFile
	for _, e := range entries {
		if f, ok := c.series.parse(e.Name()); ok {
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b backupFile) int { return cmp.Or(cmp.Compare(b.index, a.index), b.at.Compare(a.at)) })
	complete := slices.IndexFunc(all, func(f backupFile) bool { return !f.partial })
	kept = map[string]bool{}
	for path := range c.stored {
		kept[c.name(path)] = true
	}
	for i, f := range all {
		list := filepath.Base(c.series.path(f)) + listSuffix
		text, err := os.ReadFile(filepath.Join(c.folder, list))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
		kept[list] = true
		for name := range strings.FieldsSeq(string(text)) {
			if i == 0 || i == complete {
				kept[name] = true
			} else {
				older = append(older, name)
			}
		}
	}
	return kept, older, nil
}
