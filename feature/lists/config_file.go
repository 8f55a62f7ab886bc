package lists

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/when"
)

var (
	// The file has no addresses of lists, so pruning never deletes a list. Pruning a feed keeps its last content.
	_ = objects.Configure(objects.Section{
		Name: "lists", Order: 30, Put: "patch-list", Ignored: []string{"add", "remove"}, Entries: listEntriesOfFile,
		Merges: true, Defaults: map[string]string{"owner": "", "note": ""},
		Create: func(name string) fsm.Op { return fsm.DescribeList{Name: name} },
	})
	_ = objects.Configure(objects.Section{
		Name: "feeds", Order: 31, Put: "put-list-source", Delete: "delete-list-source", Entries: feedEntries,
		Explicit: map[string]any{"outside_only": false},
	})
)

func listEntriesOfFile(view *fsm.View) map[string]objects.Entry {
	entries := map[string]objects.Entry{}
	for l := range view.Lists("") {
		madeByFeed := l.Source != fsm.ListSource{} && l.Owner == "" && l.Note == ""
		entries[l.Name] = objects.Entry{Value: wire.ListPatchRequest{Owner: &l.Owner, Note: &l.Note}, Automatic: madeByFeed}
	}
	return entries
}

func feedEntries(view *fsm.View) map[string]objects.Entry {
	entries := map[string]objects.Entry{}
	for l := range view.Lists("") {
		if source := api.ShowList(view, l).Source; source != nil {
			source.Interval = when.Shortest(source.Interval)
			entries[l.Name] = objects.Entry{Value: source, Sealed: l.Source.Sealed + l.Source.SealedHeader}
		}
	}
	return entries
}
