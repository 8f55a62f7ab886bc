package image_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"reflect"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

func TestATreeHasTheFilesThatAHostUnpacks(t *testing.T) {
	lower := []file{
		{name: "./etc/conf"}, {name: "etc/hard", link: "etc/conf", kind: tar.TypeLink}, {name: "empty/"}, {name: "link", link: "etc"},
		{name: "gone"}, {name: "gone2"}, {name: "dir/gone"}, {name: "opaque/old"}, {name: "moved/conf"}, {name: "changed"}, {name: "kept/conf"},
	}
	upper := []file{
		{name: ".wh.gone"}, {name: ".wh.dir"}, {name: "opaque/new"}, {name: "opaque/.wh..wh..opq"}, {name: "moved", link: "etc"},
		{name: "changed/"}, {name: "kept/"},
	}
	lower = append(lower, file{name: "run/app/pid"}, file{name: "var/run", link: "/run"}, file{name: "loop", link: "loop"})
	upper = append(upper, file{name: "var/run/app/\xff"})
	want := map[string]image.Kind{
		"/etc": image.Folder, "/etc/conf": image.File, "/etc/hard": image.File, "/empty": image.Folder, "/link": image.Folder,
		"/gone": image.Missing, "/gone2": image.File, "/dir/gone": image.Missing, "/opaque/old": image.Missing, "/opaque/new": image.File,
		"/moved/hard": image.File, "/changed": image.Folder, "/kept/conf": image.File, "/missing": image.Missing,
		"/var/run/app": image.Folder, "/run/app/\xff": image.File, "/loop": image.Missing,
	}
	var stored bytes.Buffer
	archive := write(t, docker(t, map[name.Tag]v1.Image{tag(t, "shop:1"): build(t, "amd64", lower, upper)}))
	if _, _, err := image.Store(t.Context(), archive, &stored, options(t)); err != nil {
		t.Fatal(err)
	}
	tree, err := image.ReadTree(t.Context(), bytes.NewReader(stored.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	for path, kind := range want {
		if got := tree.Kind(path); got != kind {
			t.Errorf("%s has the kind %d, want %d", path, got, kind)
		}
	}

	testenv.NeedRoot(t)
	dir, folders := t.TempDir(), []string{"/link", "/opaque", "/var", "/var/run/app", "/run", "/missing"}
	_, unpackErr := image.Unpack(t.Context(), &stored, dir, 0, 1<<20)
	root, err := os.OpenRoot(dir)
	if err := errors.Join(unpackErr, err); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = root.Close() }()
	onNode, nodeErr := tree.List(folders)
	onHost, hostErr := filetree.List(root, folders)
	decoded, err := filetree.Decode(bytes.NewReader(onNode.Encode()))
	if err := errors.Join(nodeErr, hostErr, err); err != nil || !reflect.DeepEqual(decoded, onHost) {
		t.Errorf("a node lists %q, and a host %q (%v)", decoded, onHost, err)
	}
	if len(onHost["/var/run/app"]) != 2 || len(onHost["/run"]) != 0 {
		t.Errorf("the files are not in the innermost folder: %q", onHost)
	}
}
