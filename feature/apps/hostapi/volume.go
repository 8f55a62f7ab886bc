package hostapi

import (
	"context"
	"io"
	"net/http"
	"net/url"
)

// Volume is a folder of a container that stays as long as its place.
type Volume struct {
	Path string `json:"path"` // in the container
	Size int64  `json:"size"` // bytes
	// Create is true until the fleet knows that the volume exists. Afterwards the app must not start without it.
	Create bool `json:"create,omitempty"`
	// Save is the id of a job: the host stops the app, and sends the volume with Client.SaveVolume.
	Save string `json:"save,omitempty"`
	// Load is the id of a job: the host stops the app, and replaces the volume by the files in Archive, which it gets like an image.
	Load    string `json:"load,omitempty"`
	Archive Image  `json:"archive,omitzero"`
	// Hold is true while the volume moves to another host. The app must not run on either.
	Hold bool `json:"hold,omitempty"`
}

// VolumeState is what a host says about the volume of a place.
type VolumeState struct {
	Exists bool   `json:"exists,omitempty"`
	Job    string `json:"job,omitempty"`   // the last one that has ended
	Fault  string `json:"fault,omitempty"` // why it has failed
}

// SaveVolume sends the archive of a volume to the node that has answered last. It does not try again.
func (c *Client) SaveVolume(ctx context.Context, job string, archive io.Reader) error {
	c.lock.Lock()
	node, token := c.access.Nodes[0], c.access.Token
	c.lock.Unlock()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+node+"/v1/host/volumes/"+url.PathEscape(job), archive)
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
