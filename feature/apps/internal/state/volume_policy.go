package state

import (
	"path"
	"slices"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
)

// FormatVolumePolicy is the first format with VolumePolicy, App.Hidden, Placement.Merge, Volume.CopiedFor, and a folder of a volume
// inside another one.
const FormatVolumePolicy = 20

// The values of VolumePolicy.ImageFiles.
const (
	ImageFilesCopy = "copy" // each update copies the image's changed files into the volume
	ImageFilesKeep = "keep" // the volume's files stay, and each such update warns
)

// VolumePolicy says how the volume of an app relates to its images. It stays with the data, and no rollback changes it.
type VolumePolicy struct {
	// Recorded is false for a volume from before FormatVolumePolicy. Automatic and Seed are then inferred from its images.
	Recorded  bool     `json:"recorded,omitempty"`
	Automatic []string `json:"automatic,omitempty"` // the folders that an image has declared, and that nobody had named
	NoVolume  bool     `json:"no_volume,omitempty"` // the app gets no more automatic folders
	// Seed is a filetree.Listing of the files with which the folders began. A folder that it lacks has those of the present image.
	Seed hostapi.Image `json:"seed,omitzero"`
	// Merged lists the files that hosts had copied into the volume when ImageFilesCopy last ended. Seed stays, for older archives.
	Merged     hostapi.Image `json:"merged,omitzero"`
	ImageFiles string        `json:"image_files,omitempty"` // "" until the customer has chosen
	// CopyRequest is a random id for the last change that replaces files. The volume is copied first; see Volume.CopiedFor.
	CopyRequest string `json:"copy_request,omitempty"`
	Failover    bool   `json:"failover,omitempty"` // the customer agrees to lose temporary files when their host is away
}

// HiddenFiles describes the files that differ between an image and the volume that hides them.
type HiddenFiles struct {
	Count int      `json:"count"` // 0 if the image could not be compared
	First []string `json:"first,omitempty"`
}

// MergesImageFiles reports whether hosts copy the image's changed files into the app's volume.
func (a *App) MergesImageFiles() bool { return a.Policy.ImageFiles == ImageFilesCopy }

// VolumeLevel returns the hostapi.Level that a host needs for the app's volume. Unlike Level, it does not apply to a running process,
// which its host replaces when it gets such orders.
func (a *App) VolumeLevel() int { return hostapi.VolumeLevel(a.AllFolders(), a.MergesImageFiles()) }

// Temporary reports whether a folder is for files that an app can do without.
func Temporary(folder string) bool {
	return folder == "/var/cache" || filetree.Innermost([]string{"/tmp", "/run", "/var/run", "/var/tmp"}, folder) != ""
}

// OnlyTemporary reports whether the app has a volume, all of whose folders are temporary.
func (a *App) OnlyTemporary() bool {
	return a.Volume.Path != "" && !slices.ContainsFunc(a.AllFolders(), func(folder string) bool { return !Temporary(folder) })
}

// DataFolders returns the paths of an image's VOLUME instructions that are worth a volume, sorted. It skips temporary folders, and those
// that no volume can have. resolve follows the image's links.
func DataFolders(declared []string, resolve func(string) string) (folders []string) {
	isData := func(folder string) bool { return validFolder(folder) && !Temporary(folder) }
	for _, folder := range declared {
		if folder = path.Join("/", folder); isData(folder) && isData(resolve(folder)) {
			folders = append(folders, folder)
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}
