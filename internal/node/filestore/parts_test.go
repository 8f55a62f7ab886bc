package filestore

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestALargeFileIsTransferredInParts(t *testing.T) {
	large := func(letter string) []byte { return []byte(`"` + strings.Repeat(letter, 2*partBytes) + `"`) }
	for _, event := range []string{"nothing", "replaced", "deleted", "damaged"} {
		f := newFleet(t, 2)
		dir, receiver := f.dirOf(f.nodes[0], "n0"), f.nodes[1]
		f.must(dir.Put("a.json", large("a")))
		name, calls := fileName{dir.shard(), "a.json"}, 0
		receiver.opts.Ask = func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
			switch calls++; {
			case calls != 2:
			case event == "replaced":
				f.must(dir.Put("a.json", large("b")))
			case event == "deleted":
				f.must(dir.Remove("a.json"))
			case event == "damaged":
				entry, _ := dir.entry("a.json")
				f.must(os.WriteFile(dir.pathOf(entry), large("c"), 0o600))
			}
			return f.ask(ctx, node, q)
		}
		got, err := receiver.fetch(t.Context(), offer{shard: name.shard, From: "n0"}, File{Name: name.Name})
		f.must(err)
		want, err := dir.content("a.json")
		f.must(err)
		if got.Version != want.Version || string(got.Data) != string(want.Data) || event == "nothing" && calls != 3 {
			t.Errorf("%s: %+v with %d bytes after %d calls, want %+v", event, got.File, len(got.Data), calls, want.File)
		}
	}
}
