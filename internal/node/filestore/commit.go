package filestore

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/internal/util/files"
)

// unsavedFor is how long a failed save stays a problem, if the feature does not try that file again.
const unsavedFor = 10 * time.Minute

// save writes a new version that a feature has made. Like all methods in this file, it needs the write lock.
func (d *Dir) save(f File, data []byte) error {
	if !d.durable() {
		return d.write(f, func(path string) error { return files.ReplaceBytes(path, data) })
	}
	f.Sum = checksum(data)
	err := d.commit(f, data)
	d.store.unsaved.set(filepath.Join(d.path, f.Name), err)
	if err == nil {
		d.store.unsaved.expire(unsavedFor)
	}
	return err
}

// commit stores a version of a durable file with its record, and deletes the old version.
//
// A crash must not look like damage. So a file that is replaced in place has the records of both versions meanwhile, and any other file
// gets its record only once it exists.
func (d *Dir) commit(f File, data []byte) error {
	old, err := d.entry(f.Name)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	path := d.pathOf(f)
	newRecord := d.recordPath(old) != d.recordPath(f)
	if old.Sum != "" && d.pathOf(old) == path {
		err = errors.Join(d.addRecord(f), d.syncRecords())
	}
	switch {
	case err != nil:
	case f.Deleted:
		err = os.WriteFile(path, nil, 0o600)
	default:
		err = files.ReplaceBytes(path, data)
	}
	if err != nil && !d.hasContent(f) { // it has if only the sync of the directory failed
		if newRecord {
			_ = d.removeRecord(f) // or else the next scan does
		}
		return err
	}
	f.Size = int64(len(data))
	d.setEntry(f)
	err = errors.Join(err, d.addRecord(f), os.Chtimes(path, time.Time{}, f.Time())) // without a record, the time is the version
	if newRecord {
		err = errors.Join(err, d.removeRecord(old))
	}
	if old.Version != 0 && d.pathOf(old) != path {
		err = errors.Join(err, removeFile(d.pathOf(old)))
	}
	d.markStrict()
	return err
}

func (d *Dir) hasContent(f File) bool {
	data, err := os.ReadFile(d.pathOf(f))
	return err == nil && f.Sum == checksum(data)
}

// setEntry updates the index of a durable Dir, and tells the Replicator.
func (d *Dir) setEntry(f File) {
	d.update(func(i *index) { i.put(f) })
	var damage error
	if f.damaged {
		damage = ErrDamaged
	}
	d.noteDamage(f, damage)
	d.store.wake()
}
