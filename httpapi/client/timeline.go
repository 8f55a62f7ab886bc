package client

import (
	"context"
	"net/url"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

// History returns what has happened since a time to a VM, an account, an address or a prefix, the latest first. That includes when its
// addresses entered and left the lists in use. Incomplete and ListGaps say for which times the fleet does not know.
func (c *Client) History(ctx context.Context, subject string, since time.Time) (wire.Timeline, error) {
	query := url.Values{"search": {subject}, "since": {since.UTC().Format(time.RFC3339)}, "limit": {"1000"}}
	all, err := get[wire.Timeline](ctx, c, "/v1/timeline", query)
	for err == nil && all.Next != nil {
		query.Set("cursor", *all.Next)
		var page wire.Timeline
		if page, err = get[wire.Timeline](ctx, c, "/v1/timeline", query); err == nil {
			all.Append(page)
		}
	}
	return all, err
}
