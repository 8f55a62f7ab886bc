package filestore

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scan reads the directory, and deletes what a crash has left: unfinished files, and versions that were replaced.
func (d *Dir) scan() (*index, error) {
	entries, err := os.ReadDir(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var records map[string][]File
	if d.durable() {
		if records, err = d.readRecords(); err != nil {
			return nil, err
		}
	}
	strict := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == strictMarker })
	i := &index{unit: d.limits.Unit}
	for _, e := range entries {
		info, err := e.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist), e.IsDir(), e.Name() == strictMarker:
			continue
		case err != nil:
			return nil, err
		case unfinished(info):
			_ = os.Remove(filepath.Join(d.path, e.Name())) // it only takes room
			continue
		}
		f := fileOf(info)
		if !validName(f.Name) || filepath.Base(d.pathOf(f)) != e.Name() {
			continue
		}
		if f, err = d.identify(f, records[f.Name], strict); err != nil {
			return nil, err
		}
		replaced := f
		if other := i.get(f.Name); other.Version < f.Version {
			i.put(f)
			replaced = other
		}
		if replaced.Version != 0 {
			_ = os.Remove(d.pathOf(replaced)) // it only takes room
		}
	}
	for _, versions := range records {
		d.reconcileRecords(i, versions, strict)
	}
	return i, nil
}

// identify returns the recorded version that a file on the disk is, or should be. It returns the file unchanged if it has no record.
func (d *Dir) identify(found File, records []File, strict bool) (File, error) {
	records = slices.DeleteFunc(slices.Clone(records), func(r File) bool { return d.pathOf(r) != d.pathOf(found) })
	if len(records) == 0 {
		return found, nil
	}
	slices.SortFunc(records, func(a, b File) int { return byVersion(b, a) })
	f := records[0]
	mayBeRewritten := !strict && found.Version != f.Version // see strictMarker
	if mayBeRewritten || len(records) > 1 {
		data, err := os.ReadFile(d.pathOf(found))
		if err != nil && !isDataLoss(err) {
			return f, err
		}
		if at := slices.IndexFunc(records, func(r File) bool { return r.matches(data) }); at >= 0 {
			f = records[at]
		} else if mayBeRewritten && json.Valid(data) {
			return found, nil
		}
	}
	f.Size = found.Size
	return f, nil
}

// reconcileRecords takes the records of one name. If its file has vanished, it enters the file as damaged. It deletes outdated records.
func (d *Dir) reconcileRecords(i *index, records []File, strict bool) {
	f := i.get(records[0].Name)
	if f.Version == 0 && strict {
		f = slices.MaxFunc(records, byVersion)
		f.damaged = true
		i.put(f)
		d.noteDamage(f, ErrDamaged)
	}
	for _, r := range records {
		if d.recordPath(r) != d.recordPath(f) {
			_ = d.removeRecord(r) // a read-only disk must not keep the files from being read
		}
	}
}

// unfinished reports whether a file is a temporary one of files.Replace that nobody writes any more.
func unfinished(info fs.FileInfo) bool {
	_, err := strconv.ParseUint(strings.TrimPrefix(filepath.Ext(info.Name()), "."), 10, 32)
	return err == nil && info.Name()[0] == '.' && time.Since(info.ModTime()) > time.Hour
}

func fileOf(info fs.FileInfo) File {
	name, version, versioned := strings.Cut(info.Name(), "@")
	f := File{Name: name, Size: info.Size(), Version: max(info.ModTime().UnixNano(), versionOfDamaged)}
	if versioned {
		version, f.Deleted = strings.CutSuffix(version, tombstoneSuffix)
		f.Version, _ = strconv.ParseInt(version, 10, 64) // scan ignores a name that this package has not made
	}
	return f
}
