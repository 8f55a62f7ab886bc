package hostapi

import (
	"context"
	"io"
	"net/url"
)

// Exec is a command for the running container of a back. The host starts it at most once, and kills it when it is no longer assigned.
type Exec struct {
	ID      string   `json:"id"`
	Place   string   `json:"place"`
	Command []string `json:"command"`
	User    string   `json:"user,omitempty"` // as an image names it; empty for the app's user
	Input   Image    `json:"input,omitzero"` // the standard input, which the host gets like an image
}

// SendExec sends the output and the result of a command to the node that has answered last. It does not try again.
func (c *Client) SendExec(ctx context.Context, id string, body io.Reader) error {
	return c.upload(ctx, "/v1/host/execs/"+url.PathEscape(id), body)
}
