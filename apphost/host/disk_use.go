package host

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/palisade/palisade/apphost/placement"
)

// diskUse is how many bytes of this machine's disk are allocated. The disks and volumes of apps take their whole size, also while empty.
type diskUse struct {
	Apps    int64            `json:"apps"`
	Volumes int64            `json:"volumes"` // including their local copies
	Images  int64            `json:"images"`
	Places  map[string]int64 `json:"places"` // the disk and the volume of each place
}

func (u diskUse) total() int64 { return u.Apps + u.Volumes + u.Images }

// diskUse skips what it can't read, because the service adds and deletes files meanwhile.
func (d dir) diskUse() diskUse {
	u := diskUse{Places: map[string]int64{}}
	places, _ := os.ReadDir(d.file("places"))
	for _, p := range places {
		folder := d.place(p.Name())
		for _, sub := range entries(folder) {
			for _, file := range entries(filepath.Join(folder, sub.Name())) { // the apps' file systems are mounted deeper
				bytes := allocated(file)
				u.Places[p.Name()] += bytes
				if filepath.Join(folder, sub.Name()) == placement.ContainerDir(folder) {
					u.Apps += bytes
				} else {
					u.Volumes += bytes
				}
			}
		}
	}
	seen := map[uint64]bool{} // inodes, because images such as BusyBox have hundreds of hard links to one file
	_ = filepath.WalkDir(d.file("images"), func(_ string, file fs.DirEntry, _ error) error {
		if stat := statOf(file); !seen[stat.Ino] {
			seen[stat.Ino] = true
			u.Images += stat.Blocks * 512
		}
		return nil
	})
	return u
}

func entries(folder string) []fs.DirEntry {
	all, _ := os.ReadDir(folder)
	return all
}

func allocated(file fs.DirEntry) int64 { return statOf(file).Blocks * 512 }

// statOf returns zeros for anything but a regular file.
func statOf(file fs.DirEntry) *syscall.Stat_t {
	if file != nil && file.Type().IsRegular() {
		if info, err := file.Info(); err == nil {
			if stat, ok := info.Sys().(*syscall.Stat_t); ok {
				return stat
			}
		}
	}
	return &syscall.Stat_t{}
}
