package filestore

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// File is one version of a file.
type File struct {
	Name    string `json:"name"`
	Version int64  `json:"version"`           // a sequence number, see nextVersion; the highest one wins
	Deleted bool   `json:"deleted,omitempty"` // a tombstone, which keeps copies from bringing the file back
	Size    int64  `json:"-"`
	Sum     string `json:"sum,omitempty"` // SHA-256 of the content, in a Store; a file without a record gets it when it is first read
	// Lost is a later version that was damaged before another node had it, or 0. The content lacks the changes up to that version.
	Lost int64 `json:"lost,omitempty"`

	damaged bool // the disk does not have this content
}

const (
	versionOfDamaged = 1 // so that every intact copy is newer
	tombstoneSuffix  = ".deleted"
)

// Time returns when the file was written. In a Store it is later than that if the clock was set back.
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

// advertised returns the entry that other nodes see.
func (f File) advertised() File {
	if !f.damaged {
		return f
	}
	if f.Sum != "" { // otherwise the version may be the time of the damage
		f.Lost = max(f.Lost, f.Version)
	}
	return File{Name: f.Name, Version: versionOfDamaged, Lost: f.Lost}
}

// hash leaves out the checksum, which a file may not have yet. Nodes compare digests, so the input must not change.
func (f File) hash() uint64 {
	id := f.advertised().versioned()
	if f.Lost != 0 && !f.damaged {
		id += "@" + strconv.FormatInt(f.Lost, 10)
	}
	sum := sha256.Sum256([]byte(id))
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
	i.newest = max(i.newest, f.Version, f.Lost)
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
