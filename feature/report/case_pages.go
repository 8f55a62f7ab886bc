package report

import (
	"context"
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/fsm"
)

// maxPageBytes keeps the URLs of a case within fsm.MaxObjectBytes, even if JSON escapes each byte.
const maxPageBytes = 500

// addPages adds URLs to an open case while it has room for them.
func (c *cases) addPages(ctx context.Context, id string, urls []string) error {
	view := c.node.View()
	i, known := feature.GetObject[incident.Incident](view, incident.Object, id)
	if !known || i.Ended != nil || i.Kind == kindOfCase(string(parse.ChildAbuse)) {
		return nil
	}
	pages, _ := feature.GetObject[customers.Pages](view, customers.KindPages, id)
	before := len(pages.URLs)
	for _, url := range urls {
		if len(pages.URLs) < customers.MaxPages && len(url) <= maxPageBytes && !slices.Contains(pages.URLs, url) {
			pages.URLs = append(pages.URLs, url)
		}
	}
	if len(pages.URLs) == before {
		return nil
	}
	_, err := c.node.Commit(ctx, "node:"+c.node.ID, feature.PutObject(customers.KindPages, id, pages, 0))
	return err
}

// deleteOrphanedPages returns the ops that delete the pages of deleted cases.
func deleteOrphanedPages(view *fsm.View) (ops []fsm.Op) {
	for o := range view.Objects(customers.KindPages) {
		if _, known := view.Object(incident.Object, o.ID); !known {
			ops = append(ops, fsm.DeleteObject{Kind: customers.KindPages, ID: o.ID, IfRevision: o.Revision})
		}
	}
	return ops
}
