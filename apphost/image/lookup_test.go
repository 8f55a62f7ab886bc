package image_test

import (
	"archive/tar"
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/palisade/palisade/apphost/image"
)

func TestLookupSeesTheTopLayer(t *testing.T) {
	lower := []file{
		{name: "./etc/conf"}, {name: "etc/hard", link: "etc/conf", kind: tar.TypeLink}, {name: "empty/"}, {name: "link", link: "etc"},
		{name: "gone"}, {name: "gone2"}, {name: "dir/gone"}, {name: "opaque/old"}, {name: "moved/conf"}, {name: "changed"}, {name: "kept/conf"},
	}
	upper := []file{
		{name: ".wh.gone"}, {name: ".wh.dir"}, {name: "opaque/new"}, {name: "opaque/.wh..wh..opq"}, {name: "moved", link: "etc"},
		{name: "changed/"}, {name: "kept/"},
	}
	want := map[string]image.Kind{
		"/etc": image.Folder, "/etc/conf": image.File, "/etc/hard": image.File, "/empty": image.Folder, "/link": image.Unknown,
		"/gone": image.Unknown, "/gone2": image.File, "/dir/gone": image.Unknown, "/opaque/old": image.Unknown, "/opaque/new": image.File,
		"/moved/conf": image.Unknown, "/changed": image.Folder, "/kept/conf": image.File, "/missing": image.Unknown,
	}
	var stored bytes.Buffer
	archive := write(t, docker(t, map[name.Tag]v1.Image{tag(t, "shop:1"): build(t, "amd64", lower, upper)}))
	if _, _, err := image.Store(t.Context(), archive, &stored, options(t)); err != nil {
		t.Fatal(err)
	}
	got, err := image.Lookup(t.Context(), &stored, slices.Collect(maps.Keys(want)))
	if err != nil {
		t.Fatal(err)
	}
	for path, kind := range want {
		if got[path] != kind {
			t.Errorf("%s has the kind %d, want %d", path, got[path], kind)
		}
	}
}
