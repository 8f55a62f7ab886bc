// Package crashtest finds what a crash can leave of a directory. It traces the system calls of a real process, so it also covers libraries
// that have no seam for their file operations.
//
// It assumes only that a sector is written atomically, that fsync of a file saves its content, and that fsync of a directory saves the
// names in it.
package crashtest

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

const sectorBytes = 512

// Image is the content of a directory tree by relative path. The paths of directories end with a slash.
type Image map[string]string

// Restore replaces dir by the image.
func (im Image) Restore(t testing.TB, dir string) {
	t.Helper()
	check(t, os.RemoveAll(dir))
	for _, name := range slices.Sorted(maps.Keys(im)) {
		if strings.HasSuffix(name, "/") {
			check(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		} else {
			check(t, os.WriteFile(filepath.Join(dir, name), []byte(im[name]), 0o600))
		}
	}
}

// Disk tracks which part of a directory tree is synced.
type Disk struct {
	t      testing.TB
	dir    string
	root   *inode
	inodes map[uint64]*inode
}

type inode struct {
	isDir          bool
	cached, synced content
}

type content struct {
	data     string
	children map[string]*inode
}

// NewDisk starts to track a directory. Its present content counts as synced.
func NewDisk(t testing.TB, dir string) *Disk {
	d := &Disk{t: t, dir: dir, inodes: map[uint64]*inode{}}
	d.root, _ = d.scan(dir)
	for _, n := range d.inodes {
		n.synced = n.cached
	}
	return d
}

// scan reads a file or a tree, and reports whether it has changed since the last scan.
func (d *Disk) scan(path string) (n *inode, changed bool) {
	var st syscall.Stat_t
	check(d.t, syscall.Stat(path, &st))
	if n = d.inodes[st.Ino]; n == nil {
		f, err := os.Open(path) // keeps the inode's number from being reused
		check(d.t, err)
		d.t.Cleanup(func() { _ = f.Close() })
		n = &inode{isDir: st.Mode&syscall.S_IFMT == syscall.S_IFDIR}
		d.inodes[st.Ino] = n
	}
	if !n.isDir {
		data, err := os.ReadFile(path)
		check(d.t, err)
		if changed = string(data) != n.cached.data; changed {
			n.cached.data = string(data)
		}
		return n, changed
	}
	entries, err := os.ReadDir(path)
	check(d.t, err)
	children := map[string]*inode{}
	for _, e := range entries {
		child, childChanged := d.scan(filepath.Join(path, e.Name()))
		children[e.Name()], changed = child, changed || childChanged
	}
	changed = changed || !maps.Equal(children, n.cached.children)
	n.cached.children = children
	return n, changed
}

// Crash is one possible outcome of a crash.
type Crash struct {
	Kind  string
	Image Image
}

// Crashes returns what a kill would leave now, and what several power cuts would. Some of the images may be equal.
func (d *Disk) Crashes() []Crash {
	cached, synced := func(n *inode) content { return n.cached }, func(n *inode) content { return n.synced }
	torn := func(lost func(i, count int) bool) Image {
		return d.image(cached, func(n *inode) content { return n.tear(lost) })
	}
	return []Crash{
		{"a kill", d.image(cached, cached)},
		{"the loss of everything unsynced", d.image(synced, synced)},
		{"the loss of unsynced data", d.image(cached, synced)},
		{"the loss of unsynced names", d.image(synced, cached)},
		{"the loss of the first sector", torn(func(i, _ int) bool { return i == 0 })},
		{"the loss of a middle sector", torn(func(i, count int) bool { return i == count/2 })},
		{"the loss of the last sector", torn(func(i, count int) bool { return i == count-1 })},
	}
}

func (d *Disk) image(directories, files func(*inode) content) Image {
	im := Image{}
	var add func(path string, n *inode)
	add = func(path string, n *inode) {
		if !n.isDir {
			im[path] = files(n).data
			return
		}
		im[path+"/"] = ""
		for name, child := range directories(n).children {
			add(path+"/"+name, child)
		}
	}
	add(".", d.root)
	return im
}

// tear returns a file's content if some of its unsynced sectors are lost.
func (n *inode) tear(lost func(i, count int) bool) content {
	if n.cached.data == n.synced.data {
		return n.cached
	}
	data := make([]byte, len(n.cached.data))
	copy(data, n.synced.data)
	sector := func(offset int) []byte { return data[offset:min(offset+sectorBytes, len(data))] }
	var dirty []int
	for offset := 0; offset < len(data); offset += sectorBytes {
		if !strings.HasPrefix(n.cached.data[offset:], string(sector(offset))) {
			dirty = append(dirty, offset)
		}
	}
	for i, offset := range dirty {
		if !lost(i, len(dirty)) {
			copy(sector(offset), n.cached.data[offset:])
		}
	}
	return content{data: string(data)}
}

func check(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
