package placement

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tarball"
)

// SeedFiles is a pattern for the names of all results of SeedFile.
const SeedFiles = "seed-*"

// SeedFile returns where the replica with this folder expects the file hostapi.Merge.Seed.
func SeedFile(dir string, seed hostapi.Image) string {
	return filepath.Join(dir, strings.Replace(SeedFiles, "*", url.PathEscape(seed.Digest), 1))
}

// VolumePaths returns the paths of the volume's folders in the container, beginning with the first one.
func (r *Replica) VolumePaths() []string {
	return append([]string{r.Volume.Path}, cmp.Or(r.Folders, &hostapi.VolumeFolders{}).Paths...)
}

// FillVolume prepares a mounted volume for the replica with the folder dir, and returns the value for container.Options.Folders.
func (r *Replica) FillVolume(dir string, mounted tarball.Volume) (map[string]string, error) {
	folders, err := mounted.Folders(r.Files, r.VolumePaths())
	if err != nil || r.Volume.Merge == nil {
		return folders, err
	}
	var seed filetree.Listing
	if r.Volume.Merge.Seed.Digest != "" {
		f, err := os.Open(SeedFile(dir, r.Volume.Merge.Seed))
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if seed, err = filetree.Decode(f); err != nil {
			return nil, err
		}
	}
	if err := mounted.Merge(r.Files, folders, seed); err != nil {
		return nil, fmt.Errorf("copy the image's changed files into the volume: %w", err)
	}
	return folders, nil
}

// Level returns the hostapi.Level that a process needs for the volume in these orders, beyond what all supported processes can do.
func (r *Replica) Level() int {
	if r.Volume == nil {
		return 0
	}
	return hostapi.VolumeLevel(r.VolumePaths(), r.Volume.Merge != nil)
}
