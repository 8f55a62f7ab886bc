package apicmd

import (
	"context"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// defaultFeedBytes is what the API stores if a request has no max_bytes.
const defaultFeedBytes = 32 << 20

// save sets or edits the feed, and prints the list.
func (c *ListSourceCmd) save(ctx context.Context, t console.Terminal, api *client.Client, request client.ListSourceRequest) error {
	var list client.List
	w := c.write()
	leftToAPI := c.OutsideOnly == nil && !edit.Partial(t) // which keeps the setting of an existing feed
	// feedOf writes defaults as the request does, so that they do not look like changes.
	feedOf := func(s *wire.ListSource) client.ListSourceRequest {
		feed := client.ListSourceRequest{
			URL: s.URL, Interval: s.Interval, MaxBytes: s.MaxBytes, Column: s.Column, Header: s.Header,
			AllowShrink: s.AllowShrink, OutsideOnly: s.OutsideOnly,
		}
		if interval, err := wire.ParseDuration(c.Interval); err == nil && interval.String() == s.Interval {
			feed.Interval = c.Interval
		}
		if c.MaxBytes == 0 && s.MaxBytes == defaultFeedBytes {
			feed.MaxBytes = 0
		}
		return feed
	}
	err := edit.Save(ctx, t, edit.Object[client.ListSourceRequest]{
		Name: "the feed of list " + c.Name, BackgroundWrites: true,
		Read: func() (*edit.Stored[client.ListSourceRequest], error) {
			stored, err := api.List(ctx, c.Name)
			if err != nil || stored.Source == nil {
				return nil, err
			}
			old := &edit.Stored[client.ListSourceRequest]{Value: feedOf(stored.Source), Revision: stored.Revision}
			if leftToAPI {
				old.Synonyms = map[string]string{"outside_only": "true"}
			}
			return old, nil
		},
		Write: func(feed client.ListSourceRequest, revision uint64) (saved client.ListSourceRequest, err error) {
			if edit.Partial(t) || w.Key == "" { // a repeated set with the same key must be the same request
				w.IfMatch = revision
			}
			feed.IncludeInside = !feed.OutsideOnly
			if leftToAPI {
				feed.OutsideOnly = false
			}
			list, err = api.PutListSource(ctx, c.Name, feed, w)
			if list.Source != nil {
				saved = feedOf(list.Source)
			}
			return saved, err
		},
	}, request)
	return printOutcome(t, w, err, func() error { return printOneList(t, &list) })
}
