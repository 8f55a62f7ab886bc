package filestore

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// File is one version of a file.
type File struct {
	Name    string `json:"name"`
	Version int64  `json:"version"`           // when it was written, in Unix nanoseconds; the highest one wins
	Deleted bool   `json:"deleted,omitempty"` // a tombstone, which keeps copies from bringing the file back
	Size    int64  `json:"-"`
}

const (
	versionOfDamaged = 1 // so that every intact copy is newer
	tombstoneSuffix  = ".deleted"
)

// Time returns when the file was written.
func (f File) Time() time.Time { return time.Unix(0, f.Version) }

func (f File) exists() bool { return f.Version != 0 && !f.Deleted }

// versioned returns NAME@VERSION, with a suffix for a tombstone.
func (f File) versioned() string {
	name := f.Name + "@" + strconv.FormatInt(f.Version, 10)
	if f.Deleted {
		name += tombstoneSuffix
	}
	return name
}

func (f File) hash() uint64 {
	sum := sha256.Sum256([]byte(f.versioned()))
	return binary.BigEndian.Uint64(sum[:])
}

func byVersion(a, b File) int { return cmp.Compare(a.Version, b.Version) }

func validName(name string) bool {
	return name != "" && name[0] != '.' && !strings.ContainsAny(name, "/@\x00")
}

func (d *Dir) pathOf(f File) string {
	if d.isCopy || f.Deleted {
		return filepath.Join(d.path, f.versioned())
	}
	return filepath.Join(d.path, f.Name)
}

// index has the files and tombstones of a Dir.
type index struct {
	files []File // sorted by name
	unit  int64  // see Limits.Unit
	summary
}

type summary struct {
	digest     uint64 // equal on nodes that have the same versions; 0 without files
	newest     int64  // the highest version
	newestFile int64  // the highest version that is not a tombstone
	bytes      int64
}

func (i *index) find(name string) (int, bool) {
	return slices.BinarySearchFunc(i.files, name, func(f File, name string) int { return cmp.Compare(f.Name, name) })
}

func (i *index) get(name string) File {
	if at, found := i.find(name); found {
		return i.files[at]
	}
	return File{Name: name}
}

func (i *index) put(f File) {
	i.delete(f.Name)
	at, _ := i.find(f.Name)
	i.files = slices.Insert(i.files, at, f)
	i.digest ^= f.hash()
	i.bytes += roundUp(f.Size, i.unit)
	i.newest = max(i.newest, f.Version)
	if !f.Deleted {
		i.newestFile = max(i.newestFile, f.Version)
	}
}

func (i *index) delete(name string) {
	at, found := i.find(name)
	if !found {
		return
	}
	i.digest ^= i.files[at].hash()
	i.bytes -= roundUp(i.files[at].Size, i.unit)
	i.files = slices.Delete(i.files, at, at+1)
	if len(i.files) == 0 {
		i.summary = summary{}
	}
}

// withIndex calls use with the index, which it reads from the disk at the first call.
func (d *Dir) withIndex(use func(*index)) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.index == nil {
		if d.index, err = d.scan(); err != nil {
			return err
		}
	}
	use(d.index)
	return nil
}

// update changes an index that was read before, which can't fail.
func (d *Dir) update(change func(*index)) { _ = d.withIndex(change) }

// summary is zero for a directory that can't be read.
func (d *Dir) summary() (s summary) {
	d.update(func(i *index) { s = i.summary })
	return s
}

func (d *Dir) entries() (all []File, err error) {
	err = d.withIndex(func(i *index) { all = slices.Clone(i.files) })
	return all, err
}

// entry returns the version 0 if there is neither a file nor a tombstone.
func (d *Dir) entry(name string) (f File, err error) {
	if !validName(name) {
		return f, fmt.Errorf("%q is not a valid name of a file", name)
	}
	err = d.withIndex(func(i *index) { f = i.get(name) })
	return f, err
}

// scan reads the directory, and deletes what a crash has left: unfinished files, and versions that were replaced.
func (d *Dir) scan() (*index, error) {
	entries, err := os.ReadDir(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	i := &index{unit: d.limits.Unit}
	for _, e := range entries {
		info, err := e.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist), e.IsDir():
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
		replaced := f
		if other := i.get(f.Name); other.Version < f.Version {
			i.put(f)
			replaced = other
		}
		if replaced.Version != 0 {
			_ = os.Remove(d.pathOf(replaced)) // it only takes room
		}
	}
	return i, nil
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
