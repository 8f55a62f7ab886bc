package report

import (
	"context"
	"slices"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// maxPageBytes keeps the URLs of a case within fsm.MaxObjectBytes, even if JSON escapes each byte.
const maxPageBytes = 500

// addPages adds URLs to an open case while it has room for them.
func (c *cases) addPages(ctx context.Context, id string, urls []string) error {
	view := c.node.View()
	o, _ := shared.Incidents.Object(view, id)
	i, known := shared.Incidents.Decode(o)
	pages, _ := customers.KindPages.Get(view, id)
	if !known || i.Ended != nil || isUrgentCase(i.Kind) || pages.Chosen {
		return nil
	}
	before := len(pages.URLs)
	for _, url := range urls {
		if len(pages.URLs) < customers.MaxPages && len(url) <= maxPageBytes && !slices.Contains(pages.URLs, url) {
			pages.URLs = append(pages.URLs, url)
		}
	}
	if len(pages.URLs) == before {
		return nil
	}
	// Writing the case as well makes this fail if staff have just chosen its URLs.
	_, err := c.node.Commit(ctx, "node:"+c.node.ID, shared.Incidents.Put(id, i, o), customers.KindPages.Put(id, pages, nil))
	return err
}

// deleteOrphanedPages returns the ops that delete the pages of deleted cases.
func deleteOrphanedPages(view *fsm.View) (ops []fsm.Op) {
	for o := range customers.KindPages.Objects(view) {
		if _, known := shared.Incidents.Object(view, o.ID); !known {
			ops = append(ops, customers.KindPages.Delete(o.ID, o.Revision))
		}
	}
	return ops
}

// withdrawPages removes the URLs of a report from a case, except those that another of its reports in the directory names.
func (d *desk) withdrawPages(ctx context.Context, dir *filestore.Dir, r *record.WholeReport, id string) error {
	if id == "" || len(r.Pages) == 0 {
		return nil
	}
	others, err := d.store.wholes(dir, func(o *record.AbuseReport) bool {
		return o.Case == id && o.ID != r.ID && o.Result != record.Dismissed
	})
	if err != nil {
		return err
	}
	return d.removePages(ctx, id, slices.DeleteFunc(slices.Clone(r.Pages), func(url string) bool {
		return slices.ContainsFunc(others, func(o *record.WholeReport) bool { return slices.Contains(o.Pages, url) })
	}))
}

// removePages removes URLs from a case.
func (d *desk) removePages(ctx context.Context, id string, urls []string) error {
	o, known := customers.KindPages.Object(d.node.View(), id)
	if !known || len(urls) == 0 {
		return nil
	}
	pages, _ := customers.KindPages.Decode(o)
	pages.URLs = slices.DeleteFunc(pages.URLs, func(url string) bool { return slices.Contains(urls, url) })
	_, err := d.node.Commit(ctx, "node:"+d.node.ID, customers.KindPages.Put(id, pages, o))
	return err
}
