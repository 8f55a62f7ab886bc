package hostapi

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/filetree"
)

// Volume is a folder of a container that stays as long as its place.
type Volume struct {
	Path string `json:"path"` // in the container
	Size int64  `json:"size"` // bytes
	// Create is true until the fleet knows that the volume exists. Afterwards the app must not start without it.
	Create bool `json:"create,omitempty"`
	// Save is the id of a job: the host stops the app for a local copy of the volume, and sends that with Client.SaveVolume.
	Save string `json:"save,omitempty"`
	// Copy is like Save, but the job fails if the host has no room for the local copy. Save would keep the app stopped instead.
	Copy string `json:"copy,omitempty"`
	// Freeze is true if Save and Copy freeze the file system for the local copy, instead of stopping the app.
	Freeze bool `json:"freeze,omitempty"`
	// Load is the id of a job: the host stops the app, and replaces the volume by the files in Archive, which it gets like an image.
	Load    string `json:"load,omitempty"`
	Archive Image  `json:"archive,omitzero"`
	// Hold is true while the volume moves to another host. The app must not run on either.
	Hold bool `json:"hold,omitempty"`
	// Merge is set if the host copies the image's changed files into the volume before each start.
	Merge *Merge `json:"merge,omitempty"`
}

// Merge has what a host needs to tell which files of an image have changed.
type Merge struct {
	// Seed is a filetree.Listing of the files with which the folders began, and is fetched like an image. A folder that it lacks began with
	// those of the present image. From the first merge on, the volume has a listing of its own.
	Seed Image `json:"seed,omitzero"`
}

// VolumeLevel returns the Level that a volume with these folders needs, or 0 if every supported host can run it.
func VolumeLevel(folders []string, merge bool) int {
	hasInner := func(outer string) bool {
		return slices.ContainsFunc(folders, func(inner string) bool { return inner != outer && filetree.Within(inner, outer) })
	}
	if merge && len(folders) > 0 || slices.ContainsFunc(folders, hasInner) { // earlier hosts mount folders in any order
		return 6
	}
	return 0
}

// LiveJobPrefix begins the id of a Copy job that must fail rather than stop the app, whatever Freeze says.
const LiveJobPrefix = "live-"

// LiveOnly reports whether the requested copy must fail if it can't be made while the app runs.
func (v *Volume) LiveOnly() bool { return strings.HasPrefix(v.Copy, LiveJobPrefix) }

// VolumeFolders describes a volume with several folders. It has the real assignment, and Back.Volume only says to hold the volume. So a
// host that was downgraded to a release without folders can't run the app or save the volume with only the first folder.
type VolumeFolders struct {
	Paths  []string `json:"paths"` // in the container, besides Volume.Path
	Volume Volume   `json:"volume"`
}

// VolumeUse says how full a volume is. It is zero if that is unknown.
type VolumeUse struct {
	Size    int64 `json:"size"`    // bytes; less than Volume.Size if it could not grow
	Used    int64 `json:"used"`    // bytes
	Percent int   `json:"percent"` // of the space or of the inodes, whichever is higher
	// Empty is true if none of its folders has a file.
	Empty bool `json:"empty,omitempty"`
}

// VolumeState is what a host says about the volume of a place.
type VolumeState struct {
	Exists bool   `json:"exists,omitempty"`
	Job    string `json:"job,omitempty"`   // the last one that has ended
	Fault  string `json:"fault,omitempty"` // why it has failed
	// NoFreeze is true if the app is stopped for copies, because they take longer than its volume may stay frozen.
	NoFreeze bool `json:"no_freeze,omitempty"`
}

// SaveVolume sends the archive of a volume to the node that has answered last. It does not try again.
func (c *Client) SaveVolume(ctx context.Context, job string, archive io.Reader) error {
	return c.upload(ctx, "/v1/host/volumes/"+url.PathEscape(job), archive)
}

func (c *Client) upload(ctx context.Context, path string, body io.Reader) error {
	c.lock.Lock()
	node, token := c.access.Nodes[0], c.access.Token
	c.lock.Unlock()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+node+path, body)
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/octet-stream"}}
	res, err := c.http.Do(req)
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusNoContent {
		return problem(res)
	}
	return res.Body.Close()
}
