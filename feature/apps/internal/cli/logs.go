package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/when"
)

const (
	followEvery = time.Second
	// lateLines is how far a line may lag behind the lines of other copies, and still be shown while the log is followed.
	lateLines = time.Minute
)

type logsCmd struct {
	Name   string        `arg:"" help:"App."`
	Since  when.PastFlag `placeholder:"TIME" help:"Only the lines since this time: 10m (ago), yesterday or 2026-01-31 08:00."`
	Limit  int           `default:"200" help:"How many lines, 5000 at most."`
	All    bool          `help:"All lines that are kept, whatever --limit says."`
	Follow bool          `short:"f" help:"Keep printing new lines, until interrupted."`
}

func (c *logsCmd) Run(ctx context.Context, t console.Terminal) error {
	r := logReader{t: t, app: c.Name, printed: map[string]uint64{}, since: c.Since.Time}
	limit := c.Limit
	if c.All {
		limit = 0
	}
	lines, err := r.read(ctx, limit)
	if err != nil {
		return err
	}
	for _, s := range lines.Silent {
		t.Note("Lines may be missing from %s: %s\n", s.Node, s.Why)
	}
	if err := printLines(t, lines); err != nil || !c.Follow {
		return err
	}
	for loop.Sleep(ctx, followEvery) {
		if lines, err = r.read(ctx, 0); err == nil && len(lines.Items) > 0 {
			err = printLines(t, lines)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func printLines(t console.Terminal, lines apitypes.AppLines) error {
	if t.JSON() {
		return t.PrintJSON(lines)
	}
	var out strings.Builder
	for _, l := range lines.Items {
		fmt.Fprintf(&out, "%s %s %s\n", text.Time(l.Time), l.Place, l.Text)
	}
	return t.PrintText(out.String())
}

// logReader reads each line of an app once.
type logReader struct {
	t       console.Terminal
	app     string
	place   string // "": all
	since   time.Time
	printed map[string]uint64 // by place, the number of the last line
}

// read returns the newest lines that it has not returned before, at most limit of them; 0 for all.
func (r *logReader) read(ctx context.Context, limit int) (apitypes.AppLines, error) {
	page, err := r.pages(ctx, limit)
	if err != nil || len(page.Items) == 0 {
		return page, err
	}
	if page.Next != nil { // the lines that were left out must not follow later
		r.since = page.Items[0].Time
	}
	if since := page.Items[len(page.Items)-1].Time.Add(-lateLines); since.After(r.since) {
		r.since = since
	}
	page.Items = slices.DeleteFunc(page.Items, func(l apitypes.AppLine) bool { return l.Number != 0 && l.Number <= r.printed[l.Place] })
	for _, l := range page.Items {
		r.printed[l.Place] = l.Number
	}
	return page, nil
}

func (r *logReader) pages(ctx context.Context, limit int) (apitypes.AppLines, error) {
	query := url.Values{"limit": {strconv.Itoa(limit)}}
	if limit == 0 {
		query.Set("limit", strconv.Itoa(apitypes.MaxLines))
	}
	if !r.since.IsZero() {
		query.Set("since", r.since.Format(time.RFC3339Nano))
	}
	if r.place != "" {
		query.Set("place", r.place)
	}
	var later []apitypes.AppLine
	for {
		var page apitypes.AppLines
		if err := r.t.Get(ctx, appPath(r.app)+"/logs", query, &page); err != nil {
			return apitypes.AppLines{}, err
		}
		page.Items = append(page.Items, later...)
		if limit != 0 || page.Next == nil {
			return page, nil
		}
		later = page.Items
		query.Set("cursor", *page.Next)
	}
}
